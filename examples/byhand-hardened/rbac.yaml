# The permissions of byhand-hardened. Its end-to-end test runs with exactly these.
apiVersion: v1
kind: ServiceAccount
metadata: {name: foo-controller, namespace: default}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: foo-controller}
rules:
- {apiGroups: [example.com], resources: [foos], verbs: [list, watch]}
- {apiGroups: [example.com], resources: [foos/finalizers], verbs: [update]} # for owner references, on OpenShift
- {apiGroups: [apps], resources: [deployments], verbs: [list, watch, create, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: foo-controller}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: foo-controller}
subjects: [{kind: ServiceAccount, name: foo-controller, namespace: default}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: foo-controller, namespace: default}
rules:
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]} # cannot be restricted by name
- {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [foo-controller], verbs: [get, update]}
- {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [foo-controller-canary], verbs: [get, list, watch, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: foo-controller, namespace: default}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: foo-controller}
subjects: [{kind: ServiceAccount, name: foo-controller, namespace: default}]
