# The permissions of the example embedded. Its end-to-end test runs with exactly these.
apiVersion: v1
kind: ServiceAccount
metadata: {name: platform, namespace: default}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: platform}
rules:
- {apiGroups: [example.com], resources: [foos], verbs: [get, list, watch]}
- {apiGroups: [example.com], resources: [foos/finalizers], verbs: [update]} # for owner references, on OpenShift
- {apiGroups: [apps], resources: [deployments], verbs: [get, list, watch, create, patch]}
- {apiGroups: [""], resources: [events], verbs: [create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: platform}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: platform}
subjects: [{kind: ServiceAccount, name: platform, namespace: default}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: platform, namespace: default}
rules:
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]} # cannot be restricted by name
- {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [platform], verbs: [get, update]}
- {apiGroups: [""], resources: [configmaps], resourceNames: [platform-heartbeat], verbs: [create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: platform, namespace: default}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: platform}
subjects: [{kind: ServiceAccount, name: platform, namespace: default}]
