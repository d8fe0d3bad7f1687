# These objects use the fields that the released samples leave out.
apiVersion: platform.tejo.dev/v1alpha1
kind: WebApp
metadata: {name: minimal}
spec: {image: "web:1"}
---
apiVersion: platform.tejo.dev/v1alpha1
kind: WebApp
metadata: {name: public}
spec:
  image: web:1
  replicas: 2
  port: 9000
  configRef: payments-config
  commonLabels: {team: shop}
  service: {type: NodePort, labels: {tier: front}, annotations: {example.com/note: public}}
  strategy: {rollingUpdate: {maxSurge: 50%, maxUnavailable: 0}}
  minReadySeconds: 5
  progressDeadlineSeconds: 300
---
apiVersion: platform.tejo.dev/v1alpha1
kind: WebApp
metadata: {name: dns}
spec:
  image: dns:1
  port: 5353
  ports:
  - {name: tcp, port: 53, targetPort: 5353}
  - {name: udp, port: 53, targetPort: 5353, protocol: UDP}
  strategy: {type: Recreate}
---
# This route has the name of a WebApp, and no ListenerSet.
apiVersion: networking.tejo.dev/v1alpha1
kind: ApplicationRoute
metadata: {name: public}
spec:
  hostnames: [shop.example.com, "*.shop.example.com"]
  backends: [{service: checkout, port: 8080}]
  commonLabels: {team: shop}
---
apiVersion: v1
kind: Secret
metadata: {name: checkout-tls}
