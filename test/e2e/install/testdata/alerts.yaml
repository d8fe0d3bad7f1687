# Each case lists every alert that has fired within 50 minutes.
rule_files: [manager.yaml]
tests:
- name: a start with a long queue, and a failover
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x20 stale}
  - {series: 'leader_election_master_status{instance="a", name="backup"}', values: 0x1 1x18 stale}
  - {series: 'steadwatch_build_info{instance="b"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="b", name="backup"}', values: 0x21 1x60}
  - {series: 'steadwatch_canary_last_observed_timestamp_seconds{instance="a"}', values: 0x2 120+60x17 stale}
  - {series: 'steadwatch_canary_last_observed_timestamp_seconds{instance="b"}', values: 0x22 1380+60x60}
  - {series: 'steadwatch_informer_stale{instance="a", resource="pods"}', values: 1x2 0x17 stale}
  - {series: 'steadwatch_queue_longest_wait_seconds{instance="a", priority="Low"}', values: 0+60x10 0x9 stale}
  - {series: 'steadwatch_queue_longest_wait_seconds{instance="b", priority="Requeue"}', values: 0x22 0+60x10 0x30}
  promql_expr_test:
  - expr: &fired |
      count by (alertname, severity, namespace, name, shard, object_shard, watched_cluster, watched_namespace) (
        count_over_time(ALERTS{alertstate="firing"}[1h]))
    eval_time: 50m
    exp_samples: []

- name: components that are not built on the manager
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="a", name="backup"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="k", name="kube-scheduler"}', values: 0x60}
  - {series: 'leader_election_master_status{instance="m", name="kube-controller-manager"}', values: 1x60}
  - {series: 'workqueue_longest_running_processor_seconds{instance="m"}', values: 9000x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples: []

- name: nothing is scraped
  interval: 1m
  input_series:
  - {series: 'up', values: 1x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchNoLeader", severity="critical"}', value: 1}

- name: of three managers, one has no leader and one has vanished
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="a", name="backup"}', values: 1x60}
  - {series: 'steadwatch_build_info{instance="b"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="b", name="dns"}', values: 0x60}
  - {series: 'steadwatch_build_info{instance="c"}', values: 1x10 stale}
  - {series: 'leader_election_master_status{instance="c", name="mail"}', values: 1x10 stale}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchNoLeader", severity="critical", name="dns"}', value: 1}
    - {labels: '{alertname="SteadwatchNoLeader", severity="critical", name="mail"}', value: 1}

- name: shards that run, have no leader, have vanished, were retired, and never existed
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="a", name="backup"}', values: 1x60}
  - {series: 'steadwatch_shard_objects{instance="a", controller="snapshot", object_shard=""}', values: 5x60}
  - {series: 'steadwatch_build_info{instance="b", shard="ok"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="b", name="backup", shard="ok"}', values: 1x60}
  - {series: 'steadwatch_failing_objects{instance="b", controller="snapshot", shard="ok"}', values: 0x60}
  - {series: 'steadwatch_shard_objects{instance="a", controller="snapshot", object_shard="ok"}', values: 5x60}
  - {series: 'steadwatch_build_info{instance="c", shard="standby"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="c", name="backup", shard="standby"}', values: 0x60}
  - {series: 'steadwatch_build_info{instance="d", shard="lost"}', values: 1x10 stale}
  - {series: 'leader_election_master_status{instance="d", name="backup", shard="lost"}', values: 1x10 stale}
  - {series: 'steadwatch_shard_objects{instance="a", controller="snapshot", object_shard="lost"}', values: 5x60}
  - {series: 'steadwatch_build_info{instance="e", shard="retired"}', values: 1x10 stale}
  - {series: 'leader_election_master_status{instance="e", name="backup", shard="retired"}', values: 1x10 stale}
  - {series: 'steadwatch_shard_objects{instance="a", controller="snapshot", object_shard="typo"}', values: 5x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchNoLeader", severity="critical", name="backup", shard="standby"}', value: 1}
    - {labels: '{alertname="SteadwatchNoLeader", severity="critical", name="backup", shard="lost"}', value: 1}
    - {labels: '{alertname="SteadwatchShardNotRunning", severity="warning", object_shard="lost"}', value: 1}
    - {labels: '{alertname="SteadwatchShardNotRunning", severity="warning", object_shard="typo"}', value: 1}

- name: one of two namespaces is missing
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="a", name="backup"}', values: 1x60}
  - {series: 'steadwatch_informer_stale{instance="a", resource="pods", watched_namespace="ok"}', values: 0x60}
  - {series: 'steadwatch_informer_stale{instance="a", resource="pods", watched_namespace="gone"}', values: 1x60}
  - {series: 'steadwatch_informer_stale{instance="a", resource="secrets", watched_namespace="ok"}', values: 0x60}
  - {series: 'steadwatch_informer_stale{instance="a", resource="secrets", watched_namespace="gone"}', values: 1x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchNamespaceStale", severity="warning", watched_namespace="gone"}', value: 1}

- name: one of two other clusters is down, which is not a missing namespace
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a", job="fleet"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="a", job="fleet", name="fleet"}', values: 1x60}
  - {series: 'steadwatch_informer_stale{instance="a", job="fleet", resource="configmaps", watched_namespace="fleet"}', values: 0x60}
  - {series: 'steadwatch_informer_stale{instance="a", job="fleet", resource="configmaps", watched_cluster="east", watched_namespace="copies"}', values: 0x60}
  - {series: 'steadwatch_informer_stale{instance="a", job="fleet", resource="configmaps", watched_cluster="west", watched_namespace="copies"}', values: 1x60}
  - {series: 'steadwatch_informer_stale{instance="a", job="fleet", resource="nodes", watched_cluster="west"}', values: 1x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchClusterStale", severity="warning", watched_cluster="west"}', value: 1}
  alert_rule_test:
  - alertname: SteadwatchClusterStale
    eval_time: 50m
    exp_alerts:
    - exp_labels: {severity: warning, audience: platform, job: fleet, watched_cluster: west}
      exp_annotations:
        summary: "fleet: 2 caches of cluster west have been stale for 10 minutes."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/informer-stale.md

- name: a healthy other cluster does not hide that the process's own is stale
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a", job="fleet"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="a", job="fleet", name="fleet"}', values: 1x60}
  - {series: 'steadwatch_informer_stale{instance="a", job="fleet", resource="configmaps"}', values: 1x60}
  - {series: 'steadwatch_informer_stale{instance="a", job="fleet", resource="configmaps", watched_cluster="east"}', values: 0x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchInformerStale", severity="critical"}', value: 1}

- name: one of two namespaces of another cluster is missing
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a", job="fleet"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="a", job="fleet", name="fleet"}', values: 1x60}
  - {series: 'steadwatch_informer_stale{instance="a", job="fleet", resource="configmaps", watched_cluster="east", watched_namespace="ok"}', values: 0x60}
  - {series: 'steadwatch_informer_stale{instance="a", job="fleet", resource="configmaps", watched_cluster="east", watched_namespace="gone"}', values: 1x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchNamespaceStale", severity="warning", watched_cluster="east", watched_namespace="gone"}', value: 1}
  alert_rule_test:
  - alertname: SteadwatchNamespaceStale
    eval_time: 50m
    exp_alerts:
    - exp_labels: {severity: warning, audience: platform, job: fleet, watched_cluster: east, watched_namespace: gone}
      exp_annotations:
        summary: "fleet: namespace gone in cluster east cannot be listed or watched. Check that it and its RoleBinding exist."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/informer-stale.md

- name: a tenant's quota is exhausted
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="a", name="backup"}', values: 1x60}
  - {series: 'steadwatch_objects_not_ready{instance="a", controller="snapshot", kind="Snapshot", namespace="system", object_namespace="shop", reason="Forbidden"}', values: 1x60}
  - {series: 'steadwatch_failing_objects{instance="a", controller="snapshot", namespace="system"}', values: 1x60}
  - {series: 'steadwatch_retrying_objects{instance="a", controller="snapshot"}', values: 1x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchObjectsNotReady", severity="info", namespace="shop"}', value: 1}
  alert_rule_test:
  - alertname: SteadwatchObjectsNotReady
    eval_time: 50m
    exp_alerts:
    - exp_labels: {severity: info, audience: tenant, kind: Snapshot, namespace: shop, object_namespace: shop, reason: Forbidden}
      exp_annotations:
        summary: "1 Snapshot objects in namespace shop are not Ready: Forbidden."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/objects-not-ready.md

- name: a tenant's finalizer holds a child
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="a", name="backup"}', values: 1x60}
  - {series: 'steadwatch_objects_not_ready{instance="a", controller="snapshot", kind="Snapshot", namespace="system", object_namespace="shop", reason="ChildTerminating"}', values: 1x60}
  - {series: 'steadwatch_failing_objects{instance="a", controller="snapshot", namespace="system"}', values: 1x60}
  - {series: 'steadwatch_retrying_objects{instance="a", controller="snapshot"}', values: 1x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchObjectsNotReady", severity="info", namespace="shop"}', value: 1}

- name: a tenant's mistake does not hide another error
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="a", name="backup"}', values: 1x60}
  - {series: 'steadwatch_objects_not_ready{instance="a", controller="snapshot", kind="Snapshot", namespace="system", object_namespace="shop", reason="Forbidden"}', values: 1x60}
  - {series: 'steadwatch_failing_objects{instance="a", controller="snapshot", namespace="system"}', values: 2x60}
  - {series: 'steadwatch_retrying_objects{instance="a", controller="snapshot"}', values: 1x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchObjectsNotReady", severity="info", namespace="shop"}', value: 1}
    - {labels: '{alertname="SteadwatchObjectsFailing", severity="warning", namespace="system"}', value: 1}

- name: an object that is Ready is in a hot loop, or its retries are hours apart
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="a", name="backup"}', values: 1x60}
  - {series: 'steadwatch_failing_objects{instance="a", controller="snapshot", namespace="system"}', values: 1x60}
  - {series: 'steadwatch_retrying_objects{instance="a", controller="snapshot"}', values: 1x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchObjectsFailing", severity="warning", namespace="system"}', value: 1}

- name: a terminal error of a kind without conditions
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="a", name="backup"}', values: 1x60}
  - {series: 'steadwatch_failing_objects{instance="a", controller="snapshot", namespace="system"}', values: 1x60}
  - {series: 'steadwatch_retrying_objects{instance="a", controller="snapshot"}', values: 0x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchObjectsFailing", severity="warning", namespace="system"}', value: 1}

- name: a tenant's alert survives a failover
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="a", name="backup"}', values: 1x60}
  - {series: 'steadwatch_objects_not_ready{instance="a", controller="snapshot", kind="Snapshot", namespace="system", object_namespace="shop", reason="SecretMissing"}', values: 1x25 stale}
  - {series: 'steadwatch_objects_not_ready{instance="b", controller="snapshot", kind="Snapshot", namespace="system", object_namespace="shop", reason="SecretMissing"}', values: _x27 1x30}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchObjectsNotReady", severity="info", namespace="shop"}', value: 1}

- name: a pause of a day, with ten minutes without a leader, and a shorter pause
  interval: 1m
  input_series:
  - {series: 'steadwatch_objects_paused{instance="a", controller="snapshot", kind="Snapshot", namespace="system", object_namespace="shop"}', values: 2x600 stale}
  - {series: 'steadwatch_objects_paused{instance="b", controller="snapshot", kind="Snapshot", namespace="system", object_namespace="shop"}', values: _x610 2x900}
  - {series: 'steadwatch_objects_paused{instance="b", controller="snapshot", kind="Snapshot", namespace="system", object_namespace="bank"}', values: _x610 1x900}
  alert_rule_test:
  - {alertname: SteadwatchObjectsPaused, eval_time: 23h55m, exp_alerts: []}
  - alertname: SteadwatchObjectsPaused
    eval_time: 24h5m
    exp_alerts:
    - exp_labels: {severity: warning, audience: tenant, kind: Snapshot, namespace: shop, object_namespace: shop}
      exp_annotations:
        summary: Snapshot objects in namespace shop have been paused for a day. 2 are currently paused.
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/objects-paused.md

- name: everything is wrong, and only the leader counts
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="a", name="backup"}', values: 1x60}
  - {series: 'steadwatch_build_info{instance="b"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="b", name="backup"}', values: 0x60}
  - {series: 'steadwatch_canary_last_observed_timestamp_seconds{instance="a"}', values: 0x60}
  - {series: 'steadwatch_informer_stale{instance="a", resource="pods"}', values: 1x60}
  - {series: 'steadwatch_informer_failed_objects{instance="a", resource="pods"}', values: 1x60}
  - {series: 'steadwatch_queue_longest_wait_seconds{instance="a", priority="Low"}', values: 10x60}
  - {series: 'steadwatch_canary_last_observed_timestamp_seconds{instance="b"}', values: 0x60}
  - {series: 'steadwatch_informer_stale{instance="b", resource="pods"}', values: 1x60}
  - {series: 'steadwatch_informer_failed_objects{instance="b", resource="pods"}', values: 1x60}
  - {series: 'steadwatch_queue_longest_wait_seconds{instance="b", priority="Low"}', values: 10x60}
  - {series: 'steadwatch_informer_stale{instance="a", resource="secrets"}', values: 1x60}
  - {series: 'steadwatch_failing_objects{instance="a", controller="snapshot", namespace="system"}', values: 3x60}
  - {series: 'steadwatch_retrying_objects{instance="a", controller="snapshot"}', values: 1x60}
  - {series: 'steadwatch_stalled_objects{instance="a", stage="cache"}', values: 1x60}
  - {series: 'steadwatch_stalled_objects{instance="a", stage="queue"}', values: 1x60}
  - {series: 'steadwatch_stalled_objects{instance="a", stage="worker"}', values: 1x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchWatchesDead", severity="critical"}', value: 1}
    - {labels: '{alertname="SteadwatchInformerStale", severity="critical"}', value: 1}
    - {labels: '{alertname="SteadwatchHandlerFailing", severity="warning"}', value: 1}
    - {labels: '{alertname="SteadwatchObjectsFailing", severity="warning", namespace="system"}', value: 1}
    - {labels: '{alertname="SteadwatchQueueBacklog", severity="warning"}', value: 1}
    - {labels: '{alertname="SteadwatchReconcileStuck", severity="warning"}', value: 1}
    - {labels: '{alertname="SteadwatchChangesIgnored", severity="warning"}', value: 1}
    - {labels: '{alertname="SteadwatchControllerStalled", severity="critical"}', value: 1}

- name: the only shard has vanished
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a", shard="blue"}', values: 1x10 stale}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchNoLeader", severity="critical"}', value: 1}

- name: only the polls are late
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="a", name="backup"}', values: 1x60}
  - {series: 'steadwatch_queue_longest_wait_seconds{instance="a", priority="Requeue"}', values: 10x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchQueueBacklog", severity="warning"}', value: 1}

- name: work fails after it has run, at once, and after a restart
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x200}
  - {series: 'leader_election_master_status{instance="a", name="backup"}', values: 1x200}
  - {series: 'steadwatch_finished_objects_total{instance="a", kind="Backup", namespace="system", object_namespace="ran", result="failed"}', values: 0x20 1x100}
  - {series: 'steadwatch_finished_objects_total{instance="a", kind="Backup", namespace="system", object_namespace="at-once", result="failed"}', values: _x20 1x100}
  - {series: 'steadwatch_finished_objects_total{instance="a", kind="Backup", namespace="system", object_namespace="restart", result="failed"}', values: 1x19 stale 0x5 1x100}
  - {series: 'steadwatch_finished_objects_total{instance="a", kind="Backup", namespace="system", object_namespace="fine", result="failed"}', values: 0x120}
  - {series: 'steadwatch_finished_objects_total{instance="a", kind="Backup", namespace="system", object_namespace="fine", result="succeeded"}', values: 0+1x120}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchWorkFailed", severity="warning", namespace="ran"}', value: 1}
    - {labels: '{alertname="SteadwatchWorkFailed", severity="warning", namespace="at-once"}', value: 1}
    - {labels: '{alertname="SteadwatchWorkFailed", severity="warning", namespace="restart"}', value: 1}
  alert_rule_test:
  - alertname: SteadwatchWorkFailed
    eval_time: 38m
    exp_alerts:
    - exp_labels: {severity: warning, audience: tenant, kind: Backup, namespace: restart, object_namespace: restart}
      exp_annotations:
        summary: "The work of a Backup object in namespace restart has failed, and is not tried again."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/work-failed.md

- name: an old failure, and a gap in the scrapes
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x200}
  - {series: 'leader_election_master_status{instance="a", name="backup"}', values: 1x200}
  - {series: 'steadwatch_finished_objects_total{instance="a", kind="Backup", namespace="system", object_namespace="shop", result="failed"}', values: 1x79 stale _x20 1x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 130m
    exp_samples: []

- name: checks fail for 30 minutes
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x200}
  - {series: 'leader_election_master_status{instance="a", name="backup"}', values: 1x200}
  - {series: 'steadwatch_objects_not_ready{instance="a", controller="database", kind="Database", namespace="system", object_namespace="shop", reason="CheckFailed"}', values: 1x60}
  - {series: 'steadwatch_failing_objects{instance="a", controller="database", namespace="system"}', values: 1x60}
  - {series: 'steadwatch_retrying_objects{instance="a", controller="database"}', values: 1x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchObjectsNotReady", severity="info", namespace="shop"}', value: 1}
    - {labels: '{alertname="SteadwatchObjectsFailing", severity="warning", namespace="system"}', value: 1}
  alert_rule_test:
  - {alertname: SteadwatchObjectsNotReady, eval_time: 29m}
  - {alertname: SteadwatchObjectsFailing, eval_time: 29m}

- name: conversions that are served, untrusted, gone, unreachable, refused now and then, or not ours
  interval: 1m
  input_series:
  - {series: 'steadwatch_conversion_served{instance="a", crd_name="served"}', values: 0x5 1x55}
  - {series: 'steadwatch_conversion_served{instance="b", crd_name="served"}', values: 1x10 stale}
  - {series: 'steadwatch_conversion_served{instance="a", crd_name="untrusted"}', values: 0x60}
  - {series: 'steadwatch_conversion_served{instance="c", crd_name="gone"}', values: 1x10 stale}
  - {series: 'steadwatch_conversion_served{instance="a", crd_name="unreachable"}', values: 1x60}
  - {series: 'apiserver_crd_conversion_webhook_duration_seconds_count{crd_name="unreachable", succeeded="false"}', values: 0+9x60}
  - {series: 'apiserver_crd_conversion_webhook_duration_seconds_count{crd_name="unreachable", succeeded="true"}', values: 7x60}
  - {series: 'apiserver_crd_conversion_webhook_duration_seconds_count{crd_name="served", succeeded="false"}', values: 0+1x60}
  - {series: 'apiserver_crd_conversion_webhook_duration_seconds_count{crd_name="served", succeeded="true"}', values: 0+9x60}
  - {series: 'apiserver_crd_conversion_webhook_duration_seconds_count{crd_name="foreign", succeeded="false"}', values: 0+9x60}
  promql_expr_test:
  - expr: count by (crd_name) (count_over_time(ALERTS{alertname="SteadwatchConversionNotServed", alertstate="firing"}[1h]))
    eval_time: 50m
    exp_samples:
    - {labels: '{crd_name="untrusted"}', value: 1}
    - {labels: '{crd_name="gone"}', value: 1}
    - {labels: '{crd_name="unreachable"}', value: 1}
