apiVersion: v1
kind: ServiceAccount
metadata:
  name: steadwatch
  namespace: {{ .Release.Namespace | quote }}
