# Steadwatch for the whole cluster. docs/install.md describes the overlays and components.
# This directory is also the Helm chart (Chart.yaml), which reads the same CRDs, roles and alerts.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- base
- clusterrolebinding.yaml
