apiVersion: v1
kind: ServiceAccount
metadata:
  name: steadwatch
  namespace: {{ .Release.Namespace | quote }}
  {{- include "steadwatch.labels" (list $) | nindent 2 }}
