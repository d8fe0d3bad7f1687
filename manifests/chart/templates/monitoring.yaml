{{- if .Values.monitoring.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: steadwatch
  namespace: {{ .Release.Namespace | quote }}
  {{- include "steadwatch.labels" (list $ .Values.monitoring.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/part-of: steadwatch
  podMetricsEndpoints:
  - port: metrics
    {{- $tls := .Values.metrics.tls }}
    {{- if $tls.secretName }}
    scheme: https
    tlsConfig:
      serverName: {{ $tls.serverName | quote }}
      ca:
        secret: {name: {{ $tls.secretName | quote }}, key: ca.crt}
      {{- with $tls.clientSecretName }}
      cert:
        secret: {name: {{ . | quote }}, key: tls.crt}
      keySecret: {name: {{ . | quote }}, key: tls.key}
      {{- end }}
    {{- end }}
---
{{- $alerts := .Files.Get "generated/prometheusrule.yaml" | fromYaml }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: steadwatch
  namespace: {{ .Release.Namespace | quote }}
  {{- include "steadwatch.labels" (list $ .Values.monitoring.labels) | nindent 2 }}
spec:
  {{- toYaml $alerts.spec | nindent 2 }}
---
{{- /* Grafana's sidecar looks for the label grafana_dashboard. monitoring.labels can give it another value. */}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: steadwatch-dashboard
  namespace: {{ .Release.Namespace | quote }}
  {{- include "steadwatch.labels" (list $ (dict "grafana_dashboard" "1") .Values.monitoring.labels) | nindent 2 }}
data:
  steadwatch.json: {{ .Files.Get "generated/dashboard.json" | toJson }}
{{- end }}
