{{/*
The name of a Deployment, of its PodDisruptionBudget and of its leader election Lease. The argument is the name of a
shard, or "" for the Deployment that reconciles the objects without a shard label.
*/}}
{{- define "steadwatch.name" -}}
steadwatch{{ if . }}-shard-{{ . }}{{ end }}
{{- end }}

{{/* The controller's ServiceAccount, as the subject of a RoleBinding or ClusterRoleBinding. */}}
{{- define "steadwatch.subject" -}}
- kind: ServiceAccount
  name: steadwatch
  namespace: {{ .Release.Namespace | quote }}
{{- end }}
