# Adds the shard "blue", which reconciles the objects labeled steadwatch.tejo.dev/shard=blue:
#   make deploy IMAGE=... OVERLAYS="manifests manifests/shard"
# For another shard, copy this directory and replace "blue" in both files.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: steadwatch-system
nameSuffix: -shard-blue
resources:
- ../base/controller
- rbac.yaml.in
labels:
- pairs:
    app.kubernetes.io/name: steadwatch-shard-blue # so that no selector matches the pods of two Deployments
  includeSelectors: true
patches:
- target:
    kind: Deployment
  patch: |
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --shard=blue
