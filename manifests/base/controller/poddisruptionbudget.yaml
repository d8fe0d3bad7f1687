apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: steadwatch
  namespace: steadwatch-system
  labels:
    app.kubernetes.io/name: steadwatch
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow # a replica that is not ready must not block a node drain
  selector:
    matchLabels:
      app.kubernetes.io/name: steadwatch
