# Not part of ../base, whose namespace kustomize would add to these cluster-scoped objects.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- policy.yaml
