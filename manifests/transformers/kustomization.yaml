# For the kustomizations of applications, not for the installation: it tells kustomize which fields of a WebApp and an
# ApplicationRoute refer to images and to other objects. See docs/reference/webapp.md#with-kustomize.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configurations:
- configuration.yaml
