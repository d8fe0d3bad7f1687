apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: steadwatch
spec:
  selector:
    matchLabels:
      app.kubernetes.io/part-of: steadwatch
  podMetricsEndpoints:
  - port: metrics
