# The image that "make image" has pushed. A released chart has both values set.
image:
  repository: ""
  # A tag, optionally pinned to a digest: v1.2.3 or v1.2.3@sha256:...
  tag: ""
# For example [{name: registry-credentials}].
imagePullSecrets: []

# The namespaces to reconcile, which must exist. Empty means all namespaces.
namespaces: []

# Each name adds a Deployment that reconciles the objects labeled steadwatch.tejo.dev/shard=NAME.
shards: []

# Additional controller flags, for example [--workers=8, --leader-elect-lease-duration=90s, --default-gateway=gateways/public].
# The chart refuses those that would break it, such as --leader-elect=false or other ports for the probes and the metrics.
flags: []

# How long a terminating pod waits for running reconciles. Its termination grace period is 15 seconds longer.
shutdownTimeoutSeconds: 30

# Pods per Deployment: one leader, the others standbys.
replicas: 2

resources:
  requests:
    cpu: 50m
    memory: 64Mi
  limits:
    memory: 512Mi

# Labels for every object of the chart, including the CRDs and the pods. They are never added to a selector.
commonLabels: {}
# Labels and annotations for the pods. podLabels takes precedence over commonLabels.
podLabels: {}
podAnnotations: {}

# Scheduling, as in a PodSpec.
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
# The node label over which the replicas are spread.
topologyKey: kubernetes.io/hostname

monitoring:
  # Creates a PodMonitor, a PrometheusRule and a ConfigMap with the Grafana dashboard. Requires prometheus-operator.
  enabled: false
  # Labels for these objects, for example {release: kube-prometheus-stack}.
  labels: {}

networkPolicy:
  # Admits only connections to the metrics port, from namespaces labeled metrics=enabled.
  enabled: false

flowSchema:
  # Sends the requests for the Leases to the priority level leader-election of API Priority and Fairness, so that the
  # leader stays while other clients overload the API server.
  enabled: false

rbac:
  # Reports missing TLS Secrets on ApplicationRoutes. The controller requests only metadata, but RBAC cannot
  # restrict it to that: it is then allowed to read every Secret in its namespaces.
  tlsSecrets: false
  # Lets users with the edit or admin role write ApplicationRoutes, and thus claim hostnames on a shared Gateway.
  routeEditors: false
