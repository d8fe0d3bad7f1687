{{- if include "steadwatch.createsRBAC" . }}
# What the controller may do in the namespaces that it reconciles.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: steadwatch
  {{- include "steadwatch.labels" (list $) | nindent 2 }}
rules:
- apiGroups: [platform.tejo.dev, networking.tejo.dev]
  resources: [webapps, applicationroutes]
  verbs: [get, list, watch]
# To add and remove the finalizer. The controller never writes a spec.
- apiGroups: [platform.tejo.dev]
  resources: [webapps]
  verbs: [patch]
- apiGroups: [platform.tejo.dev, networking.tejo.dev]
  resources: [webapps/status, applicationroutes/status]
  verbs: [update, patch]
# To own children, where the admission plugin OwnerReferencesPermissionEnforcement is on, as on OpenShift.
- apiGroups: [platform.tejo.dev, networking.tejo.dev]
  resources: [webapps/finalizers, applicationroutes/finalizers]
  verbs: [update]
# The children. The controller deletes only the ListenerSet of a route that no longer has a tlsSecret. But adopting an
# orphan changes its owner references, and for that the same admission plugin requires the permission to delete it.
- apiGroups: ["", apps, gateway.networking.k8s.io]
  resources: [services, deployments, httproutes, listenersets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [configmaps]
  verbs: [list, watch]
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
# To say why a pod does not run, and to see a drain end on Kubernetes 1.33. Pods are not watched.
- apiGroups: [""]
  resources: [pods]
  verbs: [list]
{{- if .Values.rbac.tlsSecrets }}
# To report a missing tlsSecret. The controller requests only metadata, but RBAC cannot restrict it to that.
- apiGroups: [""]
  resources: [secrets]
  verbs: [list, watch]
{{- end }}
{{- if .Values.namespaces }}
{{- range $namespace := .Values.namespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: steadwatch
  namespace: {{ $namespace | quote }}
  {{- include "steadwatch.labels" (list $) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: steadwatch
subjects:
{{ include "steadwatch.subject" $ }}
{{- end }}
{{- else }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: steadwatch
  {{- include "steadwatch.labels" (list $) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: steadwatch
subjects:
{{ include "steadwatch.subject" . }}
{{- end }}
---
# Cluster-wide also with --namespaces: a shared Gateway is in a namespace of its own, and a GatewayClass in none.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: steadwatch-gateways
  {{- include "steadwatch.labels" (list $) | nindent 2 }}
rules:
- apiGroups: [gateway.networking.k8s.io]
  resources: [gateways, gatewayclasses, listenersets]
  verbs: [list, watch]
- apiGroups: [""]
  resources: [namespaces]
  verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: steadwatch-gateways
  {{- include "steadwatch.labels" (list $) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: steadwatch-gateways
subjects:
{{ include "steadwatch.subject" . }}
{{- end }}
