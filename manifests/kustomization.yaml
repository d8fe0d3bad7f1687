# Steadwatch for the whole cluster. docs/guides/install.md describes the overlays and components.
# This directory is also a Helm chart: see Chart.yaml. A change to an object here needs the same change in templates/.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- base
- clusterrolebinding.yaml
