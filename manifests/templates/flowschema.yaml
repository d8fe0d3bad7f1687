{{- if .Values.flowSchema.enabled }}
{{ .Files.Get "components/flow-schema/flowschema.yaml" | replace "steadwatch-system" (quote .Release.Namespace) }}
{{- end }}
