# Without prometheus-operator, use the spec as a Prometheus rule file:
#   sed '1,/^spec:/d; s/^  //' manifests/monitoring/prometheusrule.yaml > steadwatch-rules.yaml
#
# The rules cover every controller with Steadwatch's metrics, so install them once for each Prometheus.
# Page someone for the severity "critical". The severity "warning" can wait until the morning. The severity "info" is meant
# for the tenant that owns the namespace in the label "namespace".
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: steadwatch
spec:
  groups:
  - name: steadwatch
    rules:
    # The expression has one clause for each of these cases:
    # 1. Replicas are running, but none of them is the leader.
    # 2. The replicas without a shard were scraped within the last day, but are no longer scraped.
    # 3. The replicas of a shard are no longer scraped, and objects still belong to that shard.
    # 4. No process that uses Steadwatch is scraped, not even an operator that uses only the informers.
    - alert: SteadwatchNoLeader
      expr: |
        (
          max by (namespace, name, shard) (leader_election_master_status and on (job, instance) steadwatch_build_info)
          or max by (namespace, name, shard) (
            0 * last_over_time(leader_election_master_status{shard=""}[1d])
            and on (job, instance) last_over_time(steadwatch_build_info[1d]))
          or max by (namespace, name, shard) (
            0 * last_over_time(leader_election_master_status{shard!=""}[1d])
            and on (namespace, shard) label_replace(steadwatch_shard_objects > 0, "shard", "$1", "object_shard", "(.*)"))
        ) == 0
        or on () (absent(steadwatch_build_info) unless on () steadwatch_informer_objects)
      for: 5m
      labels:
        severity: critical
        audience: platform
      annotations:
        summary: "{{ or $labels.name `Steadwatch` }} has no leader{{ with $labels.shard }} for shard {{ . }}{{ end }}, or Prometheus cannot scrape the leader."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/no-leader.md

    - alert: SteadwatchWatchesDead
      expr: |
        time() - steadwatch_canary_last_observed_timestamp_seconds > 300
        and on (job, instance) leader_election_master_status == 1
      for: 10m
      labels:
        severity: critical
        audience: platform
      annotations:
        summary: "{{ $labels.job }}: no watch has delivered the canary's Lease updates for 15 minutes. Other controllers may miss changes too."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/watches-dead.md

    # The expression has one clause for each of these cases:
    # 1. The CRD does not point at the webhook, or trusts none of its replicas.
    # 2. The webhook was scraped within the last day, but is no longer scraped.
    # 3. All recent calls of the API server have failed. This clause needs the API server's metrics.
    - alert: SteadwatchConversionNotServed
      expr: |
        (
          max by (crd_name) (steadwatch_conversion_served)
          or max by (crd_name) (0 * last_over_time(steadwatch_conversion_served[1d]))
        ) == 0
        or (
          sum by (crd_name) (rate(apiserver_crd_conversion_webhook_duration_seconds_count{succeeded="false"}[5m])) > 0
          unless sum by (crd_name) (rate(apiserver_crd_conversion_webhook_duration_seconds_count{succeeded="true"}[5m])) > 0
          and on (crd_name) steadwatch_conversion_served)
      for: 10m
      labels:
        severity: critical
        audience: platform
      annotations:
        summary: "The conversion webhook of {{ $labels.crd_name }} is not served, so requests for that kind fail."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/conversion-not-served.md

    # A single incident, such as the failover of a load balancer, adds only one or two to the count of each informer.
    # The rule with the same name in informers/ covers the processes without steadwatch_build_info.
    - alert: SteadwatchWatchesUnreliable
      expr: |
        count by (namespace, job, watched_cluster) (
          increase(steadwatch_informer_silent_watches_total[1h]) + increase(steadwatch_informer_forced_relists_total[1h]) > 5
          and on (job, instance) steadwatch_build_info)
      for: 10m
      labels:
        severity: warning
        audience: platform
      annotations:
        summary: "{{ $labels.job }}: the watches of {{ $value }} informers{{ with $labels.watched_cluster }} in cluster {{ . }}{{ end }} keep going silent or missing changes, so the operator reacts late."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/watches-unreliable.md

    # A resource of the process's own cluster is stale in all watched namespaces. One alert covers all such resources.
    - alert: SteadwatchInformerStale
      expr: |
        count by (namespace, job, watched_namespace) (
          steadwatch_informer_stale{watched_cluster=""} == 1
          unless on (job, instance, watched_cluster, resource) steadwatch_informer_stale == 0
          and on (job, instance) leader_election_master_status == 1)
      for: 10m
      labels:
        severity: critical
        audience: platform
      annotations:
        summary: "{{ $labels.job }}: {{ $value }} caches{{ with $labels.watched_namespace }} of namespace {{ . }}{{ end }} have been stale for 10 minutes."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/informer-stale.md

    # A resource of a cluster from Manager.AddCluster is stale. This is not critical, because the other clusters are still served.
    - alert: SteadwatchClusterStale
      expr: |
        count by (namespace, job, watched_cluster) (
          steadwatch_informer_stale{watched_cluster!=""} == 1
          unless on (job, instance, watched_cluster, resource) steadwatch_informer_stale == 0
          and on (job, instance) leader_election_master_status == 1)
      for: 10m
      labels:
        severity: warning
        audience: platform
      annotations:
        summary: "{{ $labels.job }}: {{ $value }} caches of cluster {{ $labels.watched_cluster }} have been stale for 10 minutes."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/informer-stale.md

    # A resource is stale in one namespace, but works in other namespaces of the same cluster.
    - alert: SteadwatchNamespaceStale
      expr: |
        count by (namespace, job, watched_cluster, watched_namespace) (
          steadwatch_informer_stale == 1
          and on (job, instance, watched_cluster, resource) steadwatch_informer_stale == 0
          and on (job, instance) leader_election_master_status == 1)
      for: 10m
      labels:
        severity: warning
        audience: platform
      annotations:
        summary: "{{ $labels.job }}: namespace {{ $labels.watched_namespace }}{{ with $labels.watched_cluster }} in cluster {{ . }}{{ end }} cannot be listed or watched. Check that it and its RoleBinding exist."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/informer-stale.md

    # This is not critical, because a typo in a label is enough to trigger it. The rule finds the running shards through
    # steadwatch_failing_objects, which every process exports for each controller.
    - alert: SteadwatchShardNotRunning
      expr: |
        max by (namespace, controller, object_shard) (steadwatch_shard_objects{object_shard!=""}) > 0
        unless on (namespace, controller, object_shard)
          label_replace(steadwatch_failing_objects, "object_shard", "$1", "shard", "(.*)")
      for: 15m
      labels:
        severity: warning
        audience: platform
      annotations:
        summary: "{{ $labels.controller }}: {{ $value }} objects belong to shard {{ $labels.object_shard }}, which is not running."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/shard-not-running.md

    # The expression has one clause for each of these cases. SteadwatchObjectsNotReady reports all other failures.
    # 1. A retry might fix an error, and not every failing object reports a mistake in the object.
    # 2. More objects fail than are not Ready, for example because their kind has no Ready condition.
    - alert: SteadwatchObjectsFailing
      expr: |
        (
          steadwatch_failing_objects > 0
          unless steadwatch_failing_objects <= sum without (kind, object_namespace, reason) (steadwatch_objects_not_ready{
            reason=~"AlreadyExists|BadRequest|ChildTerminating|FieldManagerConflict|Forbidden|Invalid|TerminalError|Undecodable"})
          and on (job, instance, controller) steadwatch_retrying_objects > 0
        ) or (
          steadwatch_failing_objects > 0
          unless steadwatch_failing_objects <= sum without (kind, object_namespace, reason) (steadwatch_objects_not_ready)
        )
      for: 30m
      labels:
        severity: warning
        audience: platform
      annotations:
        summary: "{{ $labels.controller }}: reconciles have been failing for 30 minutes. {{ $value }} objects are currently affected."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/objects-failing.md

    - alert: SteadwatchHandlerFailing
      expr: |
        steadwatch_informer_failed_objects > 0
        and on (job, instance) leader_election_master_status == 1
      for: 10m
      labels:
        severity: warning
        audience: platform
      annotations:
        summary: "{{ $labels.job }}: an index function or event handler has failed for {{ $value }} {{ $labels.resource }}{{ with $labels.watched_cluster }} in cluster {{ . }}{{ end }}."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/callback-failing.md

    - alert: SteadwatchQueueBacklog
      expr: |
        max without (priority) (steadwatch_queue_longest_wait_seconds) > 5
        and on (job, instance) leader_election_master_status == 1
      for: 15m
      labels:
        severity: warning
        audience: platform
      annotations:
        summary: "{{ $labels.controller }}: for 15 minutes, keys have been waiting more than 5 seconds for a worker."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/queue-backlog.md

    - alert: SteadwatchControllerStalled
      expr: steadwatch_stalled_objects{stage="queue"} > 0
      for: 1m
      labels:
        severity: critical
        audience: platform
      annotations:
        summary: "{{ $labels.controller }}: {{ $value }} objects are queued, but no worker finishes a reconcile."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/reconcile-stuck.md

    # This is not critical, because an event handler can skip objects on purpose.
    - alert: SteadwatchChangesIgnored
      expr: steadwatch_stalled_objects{stage=~"cache|status"} > 0
      for: 5m
      labels:
        severity: warning
        audience: platform
      annotations:
        summary: "{{ $labels.controller }}: the latest changes to {{ $value }} objects have had no effect for 10 minutes."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/changes-ignored.md

    - alert: SteadwatchReconcileStuck
      expr: steadwatch_stalled_objects{stage="worker"} > 0
      for: 1m
      labels:
        severity: warning
        audience: platform
      annotations:
        summary: "{{ $labels.controller }}: the reconciles of {{ $value }} objects exceed the reconcile timeout."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/reconcile-stuck.md

    # The label "namespace" is set to the tenant's namespace, because Alertmanager routes by that label. The range keeps the
    # alert active while the leader changes.
    - alert: SteadwatchObjectsNotReady
      expr: |
        label_replace(
          sum by (kind, object_namespace, reason) (
            max by (kind, object_namespace, reason, shard) (last_over_time(steadwatch_objects_not_ready[2m]))),
          "namespace", "$1", "object_namespace", "(.*)")
      for: 30m
      labels:
        severity: info
        audience: tenant
      annotations:
        summary: "{{ $value }} {{ $labels.kind }} objects{{ with $labels.namespace }} in namespace {{ . }}{{ end }} are not Ready: {{ $labels.reason }}."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/objects-not-ready.md

    # The second clause finds a series that starts above zero, in which increase sees no change.
    - alert: SteadwatchWorkFailed
      expr: |
        label_replace(
          group by (kind, object_namespace) (
            increase(steadwatch_finished_objects_total{result="failed"}[15m]) > 0
            or (
              max_over_time(steadwatch_finished_objects_total{result="failed"}[15m]) > 0
              unless last_over_time(steadwatch_finished_objects_total{result="failed"}[1h] offset 15m)
            )),
          "namespace", "$1", "object_namespace", "(.*)")
      labels:
        severity: warning
        audience: tenant
      annotations:
        summary: "The work of a {{ $labels.kind }} object{{ with $labels.namespace }} in namespace {{ . }}{{ end }} has failed, and is not tried again."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/work-failed.md

    # The range keeps the alert pending while the leader changes, or while a controller with one replica restarts. Otherwise,
    # the 24 hours would start again.
    - alert: SteadwatchObjectsPaused
      expr: |
        label_replace(
          sum by (kind, object_namespace) (
            max by (kind, object_namespace, shard) (last_over_time(steadwatch_objects_paused[15m]))),
          "namespace", "$1", "object_namespace", "(.*)")
      for: 24h
      labels:
        severity: warning
        audience: tenant
      annotations:
        summary: "{{ $labels.kind }} objects{{ with $labels.namespace }} in namespace {{ . }}{{ end }} have been paused for a day. {{ $value }} are currently paused."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/objects-paused.md
