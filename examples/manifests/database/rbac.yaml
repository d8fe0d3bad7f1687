# The additional permissions for --cloud-url, which starts the controller for Databases.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: platform-database}
rules:
- apiGroups: [example.com]
  resources: [databases]
  verbs: [get, list, watch, patch]
- apiGroups: [example.com]
  resources: [databases/status, databases/finalizers]
  verbs: [update, patch]
# child.Set's Create, and external.EnsurePassword
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, list, watch, create, update, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: platform-database}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: platform-database}
subjects:
- {kind: ServiceAccount, name: platform, namespace: platform}
