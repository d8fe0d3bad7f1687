# Its pods start as soon as the ConfigMap payments-config is there, in whatever order you apply the two.
apiVersion: platform.tejo.dev/v1alpha1
kind: WebApp
metadata:
  name: payments
  namespace: prod
spec:
  image: nginxinc/nginx-unprivileged:stable # listens on 8080, the default of spec.port; a pod is ready once it does
  replicas: 3 # leave this out where an autoscaler decides
  configRef: payments-config
