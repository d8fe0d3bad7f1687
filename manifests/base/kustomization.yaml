# Shared by the cluster-wide and the namespaced installation.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: steadwatch-system
resources:
- ../crd
- namespace.yaml
- rbac.yaml
- controller
patches:
- target: {name: steadwatch-leases} # for the same reason as in controller/kustomization.yaml
  patch: |
    - {op: remove, path: /metadata/namespace}
