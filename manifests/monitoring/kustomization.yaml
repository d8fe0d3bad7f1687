# For clusters with prometheus-operator:
#   kubectl apply -k manifests/monitoring
# Many Prometheus installations select only objects with a certain label: add it under "labels" below. For
# kube-prometheus-stack, that is the label "release" with the name of its Helm release.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: steadwatch-system
resources:
- podmonitor.yaml.in
- prometheusrule.yaml
configMapGenerator:
- name: steadwatch-dashboard
  files: [steadwatch.json=dashboard.json]
  options:
    disableNameSuffixHash: true
    labels:
      grafana_dashboard: "1" # what the sidecar of the Grafana chart looks for
# labels:
# - pairs: {release: kube-prometheus-stack}
