{{- if include "steadwatch.createsRBAC" . }}
# Kubernetes adds these to its own ClusterRoles view, edit and admin.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: steadwatch-view
  {{- include "steadwatch.labels" (list $ (dict "rbac.authorization.k8s.io/aggregate-to-view" "true")) | nindent 2 }}
rules:
- apiGroups: [platform.tejo.dev, networking.tejo.dev]
  resources: [webapps, webapps/scale, applicationroutes]
  verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: steadwatch-edit
  {{- include "steadwatch.labels" (list $ (dict "rbac.authorization.k8s.io/aggregate-to-edit" "true")) | nindent 2 }}
rules:
- apiGroups: [platform.tejo.dev] # ApplicationRoutes are opt-in: see the value rbac.routeEditors
  resources: [webapps, webapps/scale]
  verbs: [create, update, patch, delete, deletecollection]
{{- if .Values.rbac.routeEditors }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: steadwatch-edit-routes
  {{- include "steadwatch.labels" (list $ (dict "rbac.authorization.k8s.io/aggregate-to-edit" "true")) | nindent 2 }}
rules:
- apiGroups: [networking.tejo.dev]
  resources: [applicationroutes]
  verbs: [create, update, patch, delete, deletecollection]
{{- end }}
{{- end }}
