apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: steadwatch
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: steadwatch
subjects:
- kind: ServiceAccount
  name: steadwatch
  namespace: steadwatch-system
