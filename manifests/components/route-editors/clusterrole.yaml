apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: steadwatch-edit-routes
  labels:
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
- apiGroups: [networking.tejo.dev]
  resources: [applicationroutes]
  verbs: [create, update, patch, delete, deletecollection]
