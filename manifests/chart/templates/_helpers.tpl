{{/*
The name of a Deployment, of its PodDisruptionBudget and of its leader election Lease. The argument is the name of a
shard, or "" for the Deployment that reconciles the objects without a shard label.
*/}}
{{- define "steadwatch.name" -}}
steadwatch{{ if . }}-shard-{{ . }}{{ end }}
{{- end }}

{{/* The quoted name of the controller's ServiceAccount. */}}
{{- define "steadwatch.serviceAccountName" -}}
{{ .Values.serviceAccount.name | default "steadwatch" | quote }}
{{- end }}

{{/* "true" if the chart creates roles and bindings, and nothing otherwise. cert-manager's chart has this switch under global. */}}
{{- define "steadwatch.createsRBAC" -}}
{{ if and .Values.rbac.create (dig "rbac" "create" true (.Values.global | default dict)) }}true{{ end }}
{{- end }}

{{/* The controller's ServiceAccount, as the subject of a RoleBinding or ClusterRoleBinding. */}}
{{- define "steadwatch.subject" -}}
- kind: ServiceAccount
  name: {{ include "steadwatch.serviceAccountName" . }}
  namespace: {{ .Release.Namespace | quote }}
{{- end }}

{{/*
The field "labels" of an object, or nothing if the object has no labels. The argument is a list of the root context and any number
of dicts with the object's own labels. Later dicts take precedence, and all take precedence over the value commonLabels.
*/}}
{{- define "steadwatch.labels" -}}
{{- $labels := dict }}
{{- range prepend (rest .) (first .).Values.commonLabels }}
  {{- range $key, $value := . }}
    {{- $_ := set $labels $key $value }}
  {{- end }}
{{- end }}
{{- with $labels }}labels: {{ toJson . }}{{ end }}
{{- end }}
