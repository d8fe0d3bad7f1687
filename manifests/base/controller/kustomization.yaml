# The workload. Each shard is a renamed copy of it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- deployment.yaml
- poddisruptionbudget.yaml
# The files name the namespace, so that "kubectl apply -R" creates no second copy in the current namespace. Removing it
# here lets the patch of an overlay select these objects by name alone.
patches:
- target: {name: steadwatch}
  patch: |
    - {op: remove, path: /metadata/namespace}
