# Admits only scrapes from namespaces labeled metrics=enabled. Kubelet probes and port forwarding are not subject to
# NetworkPolicies. Egress is not restricted, because the API server's address differs between clusters.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: steadwatch
  namespace: steadwatch-system
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/part-of: steadwatch
  policyTypes: [Ingress]
  ingress:
  - from:
    - namespaceSelector:
        matchLabels:
          metrics: enabled
    ports:
    - port: metrics
      protocol: TCP # the default; without it, a server-side apply conflicts
