{{- if .Values.networkPolicy.enabled }}
# Admits only scrapes from namespaces labeled metrics=enabled. Kubelet probes and port forwarding are not subject to
# NetworkPolicies. Egress is not restricted, because the API server's address differs between clusters.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: steadwatch
  namespace: {{ .Release.Namespace | quote }}
  {{- include "steadwatch.labels" (list $) | nindent 2 }}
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
{{- end }}
