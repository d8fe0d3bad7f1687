{{- if .Values.networkPolicy.enabled }}
{{ .Files.Get "components/network-policy/networkpolicy.yaml" | replace "steadwatch-system" (quote .Release.Namespace) }}
{{- end }}
