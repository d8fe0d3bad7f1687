{{- if include "steadwatch.createsRBAC" . }}
# The Leases for leader election and for the watch canary.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: steadwatch-leases
  namespace: {{ .Release.Namespace | quote }}
  {{- include "steadwatch.labels" (list $) | nindent 2 }}
rules:
# /debug/explain gets the Lease of whichever shard an object names, to say whether that shard is running.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [get, create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [steadwatch, steadwatch-canary]
  verbs: [update]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [steadwatch-canary]
  verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: steadwatch-leases
  namespace: {{ .Release.Namespace | quote }}
  {{- include "steadwatch.labels" (list $) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: steadwatch-leases
subjects:
{{ include "steadwatch.subject" . }}
{{- range $shard := .Values.shards }}
{{- $name := include "steadwatch.name" $shard }}
---
# Each shard has two Leases of its own. The Role steadwatch-leases already allows get and create.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  {{- include "steadwatch.labels" (list $ (dict "app.kubernetes.io/name" $name)) | nindent 2 }}
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [{{ $name }}, {{ $name }}-canary]
  verbs: [update]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [{{ $name }}-canary]
  verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  {{- include "steadwatch.labels" (list $ (dict "app.kubernetes.io/name" $name)) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
{{ include "steadwatch.subject" $ }}
{{- end }}
{{- end }}
