# The namespace and the permissions. scenario_test.go runs the controllers with exactly these.
apiVersion: v1
kind: Namespace
metadata: {name: platform}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: platform, namespace: platform}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: platform}
rules:
# Informers list and watch. /debug/explain gets the live object.
- apiGroups: [example.com]
  resources: [foos, cronjobs, backups, tenants]
  verbs: [get, list, watch]
# status.Update
- apiGroups: [example.com]
  resources: [foos/status, cronjobs/status, backups/status, tenants/status]
  verbs: [update]
# finalizer.Add, finalizer.Remove and status.ReportUndecodable
- apiGroups: [example.com]
  resources: [tenants, tenants/status]
  verbs: [patch]
# job.Once records that a Job has started.
- apiGroups: [example.com]
  resources: [backups]
  verbs: [patch]
# Owner references, where the admission plugin OwnerReferencesPermissionEnforcement is on, as on OpenShift.
- apiGroups: [example.com]
  resources: [foos/finalizers, cronjobs/finalizers, backups/finalizers, tenants/finalizers]
  verbs: [update]
# child.Set's Apply and Prune
- apiGroups: [apps, ""]
  resources: [deployments, resourcequotas]
  verbs: [get, list, watch, create, patch, delete]
# child.Set's Create and Delete, and job.Once
- apiGroups: [batch]
  resources: [jobs]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: platform}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: platform}
subjects:
- {kind: ServiceAccount, name: platform, namespace: platform}
---
# Leader election and the canary. Both Leases are named after the manager.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: platform, namespace: platform}
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create, get] # create cannot be restricted by name, and explain reads the Leases of other shards
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [platform, platform-canary]
  verbs: [update]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [platform-canary]
  verbs: [list, watch]
# The token for the billing system
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [billing]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: platform, namespace: platform}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: platform}
subjects:
- {kind: ServiceAccount, name: platform, namespace: platform}
