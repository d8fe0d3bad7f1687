{{- /* One for each Deployment. */}}
{{- range $shard := prepend (.Values.shards | default list) "" }}
{{- $name := include "steadwatch.name" $shard }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  {{- include "steadwatch.labels" (list $ (dict "app.kubernetes.io/name" $name)) | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow # a replica that is not ready must not block a node drain
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ $name }}
{{- end }}
