# Alerts for an operator that uses Steadwatch's informers without its manager: see docs/guides/migrate.md.
#   kubectl apply -n NAMESPACE -f manifests/monitoring/informers/prometheusrule.yaml
# Without prometheus-operator, use the spec as a Prometheus rule file:
#   sed '1,/^spec:/d; s/^  //' manifests/monitoring/informers/prometheusrule.yaml > steadwatch-informer-rules.yaml
#
# The rules do not select a particular job, so install them once for each Prometheus. They ignore processes that export
# steadwatch_build_info. Those processes use the manager, and the rules in the parent directory cover them. No rule fires
# when a metric is absent, so keep your own alert for an operator that is down.
# Page someone for the severity "critical". The severity "warning" can wait until the morning.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: steadwatch-informers
spec:
  groups:
  - name: steadwatch-informers
    rules:
    - alert: SteadwatchObjectsUndecodable
      expr: |
        max by (namespace, job, resource, watched_cluster, watched_namespace) (
          steadwatch_informer_undecodable_objects unless on (job, instance) steadwatch_build_info) > 0
      for: 5m
      labels:
        severity: warning
        audience: platform
      annotations:
        summary: "{{ $labels.job }} cannot decode {{ $value }} {{ $labels.resource }}{{ with $labels.watched_cluster }} in cluster {{ . }}{{ end }}, and does not reconcile them."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/objects-undecodable.md

    # The alert fires for any replica, because these metrics do not say which replica is the leader.
    - alert: SteadwatchCacheStale
      expr: |
        count by (namespace, job, instance, watched_cluster) (
          steadwatch_informer_stale == 1 unless on (job, instance) steadwatch_build_info)
      for: 10m
      labels:
        severity: critical
        audience: platform
      annotations:
        summary: "{{ $labels.job }}: {{ $value }} caches of {{ $labels.instance }}{{ with $labels.watched_cluster }} for cluster {{ . }}{{ end }} have been stale for 10 minutes."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/informer-stale.md

    # A single incident, such as the failover of a load balancer, adds only one or two to the count of each informer.
    - alert: SteadwatchWatchesUnreliable
      expr: |
        count by (namespace, job, watched_cluster) (
          increase(steadwatch_informer_silent_watches_total[1h]) + increase(steadwatch_informer_forced_relists_total[1h]) > 5
          unless on (job, instance) steadwatch_build_info)
      for: 10m
      labels:
        severity: warning
        audience: platform
      annotations:
        summary: "{{ $labels.job }}: the watches of {{ $value }} informers{{ with $labels.watched_cluster }} in cluster {{ . }}{{ end }} keep going silent or missing changes, so the operator reacts late."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/watches-unreliable.md

    - alert: SteadwatchCallbackFailing
      expr: |
        max by (namespace, job, resource, watched_cluster, watched_namespace) (
          steadwatch_informer_failed_objects unless on (job, instance) steadwatch_build_info) > 0
      for: 10m
      labels:
        severity: warning
        audience: platform
      annotations:
        summary: "{{ $labels.job }}: an index function or event handler has failed for {{ $value }} {{ $labels.resource }}{{ with $labels.watched_cluster }} in cluster {{ . }}{{ end }}."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/callback-failing.md
