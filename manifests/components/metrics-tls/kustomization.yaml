# Serves the metrics over TLS, with the certificate in the Secret steadwatch-metrics-tls. List manifests/monitoring in the
# resources of the same kustomization, so that its PodMonitor is patched too. See docs/guides/encrypt-metrics.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- target:
    kind: Deployment
  patch: |
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --metrics-cert-path=/etc/steadwatch/metrics-tls
- target:
    kind: Deployment
  patch: |
    apiVersion: apps/v1
    kind: Deployment
    metadata:
      name: any
    spec:
      template:
        spec:
          containers:
          - name: controller
            volumeMounts:
            - {name: metrics-tls, mountPath: /etc/steadwatch/metrics-tls, readOnly: true}
          volumes:
          - name: metrics-tls
            secret: {secretName: steadwatch-metrics-tls}
- target:
    kind: PodMonitor
  patch: |
    - op: add
      path: /spec/podMetricsEndpoints/0/scheme
      value: https
    - op: add
      path: /spec/podMetricsEndpoints/0/tlsConfig
      value:
        serverName: steadwatch-metrics # Prometheus connects to the address of a pod, which no certificate names
        ca:
          secret: {name: steadwatch-metrics-tls, key: ca.crt}
