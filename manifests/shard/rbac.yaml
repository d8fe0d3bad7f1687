# Access to the shard's leader election and canary Leases. The base installation already allows get and create.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: steadwatch
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [steadwatch-shard-blue, steadwatch-shard-blue-canary]
  verbs: [update]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [steadwatch-shard-blue-canary]
  verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: steadwatch
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: steadwatch
subjects:
- kind: ServiceAccount
  name: steadwatch
  namespace: steadwatch-system
