{{- if .Values.monitoring.enabled }}
{{- range list "monitoring/podmonitor.yaml" "monitoring/prometheusrule.yaml" }}
{{- $object := $.Files.Get . | fromYaml }}
{{- $_ := set $object.metadata "namespace" $.Release.Namespace }}
{{- with $.Values.monitoring.labels }}
{{- $_ := set $object.metadata "labels" . }}
{{- end }}
---
{{ toYaml $object }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: steadwatch-dashboard
  namespace: {{ quote .Release.Namespace }}
  labels: {{ merge (dict) (default (dict) .Values.monitoring.labels) (dict "grafana_dashboard" "1") | toJson }}
data:
  steadwatch.json: {{ .Files.Get "monitoring/dashboard.json" | toJson }}
{{- end }}
