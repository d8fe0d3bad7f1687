# Deleting a CRD deletes all of its objects, and with them every application. This policy refuses to delete the objects
# that have the label steadwatch.tejo.dev/keep. The Namespace has the label too, because nothing can be installed into a
# Terminating namespace. The chart needs no policy, because Helm deletes neither the CRDs nor the Namespace.
#
# "kubectl delete" continues after a refusal, and no policy can protect a policy. The finalizers keep the policy and its
# binding in effect while they are Terminating, so that a second run is refused too.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: steadwatch-keep
  labels:
    steadwatch.tejo.dev/keep: steadwatch
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  finalizers: [steadwatch.tejo.dev/keep]
spec:
  matchConstraints:
    objectSelector:
      matchLabels:
        steadwatch.tejo.dev/keep: steadwatch
    resourceRules:
    - apiGroups: ["", apiextensions.k8s.io, rbac.authorization.k8s.io]
      apiVersions: ["*"]
      resources: [namespaces, customresourcedefinitions, clusterroles]
      operations: [DELETE]
      scope: "*" # this and the next two fields are defaults; without them, a server-side apply conflicts
    matchPolicy: Equivalent
    namespaceSelector: {}
  validations:
  - expression: "false"
    reason: Forbidden
    message: >-
      this object is kept, so that the applications keep running and Steadwatch can be installed again. To remove it, follow
      https://github.com/steadwatch/steadwatch/blob/main/docs/guides/install.md#uninstall
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: steadwatch-keep
  labels:
    steadwatch.tejo.dev/keep: steadwatch
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
  finalizers: [steadwatch.tejo.dev/keep]
spec:
  policyName: steadwatch-keep
  validationActions: [Deny]
---
# This role grants nothing. kubectl would wait forever for the two objects above, unless one deletion is refused. The
# role causes that refusal even in an overlay that has neither the CRDs nor the Namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: steadwatch-keep
  labels:
    steadwatch.tejo.dev/keep: steadwatch
  annotations:
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
