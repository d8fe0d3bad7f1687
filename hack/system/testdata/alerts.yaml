rule_files: [rules.yaml]
tests:
# a starts, works on a long queue and leads until b takes over after 20 minutes. Nobody is told of any of it.
- interval: 1m
  input_series:
  - series: leader_election_master_status{name="steadwatch", instance="a"}
    values: 0x1 1x18 _x60
  - series: leader_election_master_status{name="steadwatch", instance="b"}
    values: 0x21 1x60
  - series: steadwatch_canary_last_observed_timestamp_seconds{instance="a"}
    values: 0x2 120+60x17 _x60
  - series: steadwatch_canary_last_observed_timestamp_seconds{instance="b"}
    values: 0x22 1380+60x60
  - series: steadwatch_informer_stale{instance="a", resource="services"}
    values: 1x2 0x17 _x60
  - series: workqueue_depth{instance="a", name="webapp"}
    values: 0 5000-500x9 0x9 _x60
  promql_expr_test:
  - expr: count_over_time(ALERTS{alertstate="firing"}[90m])
    eval_time: 80m

- interval: 1m
  input_series:
  - series: leader_election_master_status{name="steadwatch", instance="a"}
    values: 0x10
  promql_expr_test:
  - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
    eval_time: 10m
    exp_samples:
    - {labels: '{alertname="SteadwatchNoLeader", severity="critical"}', value: 1}

# All that can happen to a leader. The other replica says the same, and nobody asks it.
- interval: 1m
  input_series:
  - series: leader_election_master_status{name="steadwatch", instance="a"}
    values: 1x60
  - series: leader_election_master_status{name="steadwatch", instance="b"}
    values: 0x60
  - series: steadwatch_canary_last_observed_timestamp_seconds{instance="a"}
    values: 0x60
  - series: steadwatch_canary_last_observed_timestamp_seconds{instance="b"}
    values: 0x60
  - series: steadwatch_informer_stale{instance="a", resource="services"}
    values: 1x60
  - series: steadwatch_informer_stale{instance="b", resource="services"}
    values: 1x60
  - series: steadwatch_failing_objects{instance="a", controller="webapp"}
    values: 3x60
  - series: steadwatch_failing_longest_seconds{instance="a", controller="webapp"}
    values: 0+60x60
  - series: workqueue_depth{instance="a", name="webapp"}
    values: 200x60
  - series: workqueue_longest_running_processor_seconds{instance="a", name="webapp"}
    values: 0+60x60
  promql_expr_test:
  - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
    eval_time: 40m
    exp_samples:
    - {labels: '{alertname="SteadwatchInformerFailing", instance="a"}', value: 1}
    - {labels: '{alertname="SteadwatchObjectsFailing", instance="a"}', value: 1}
    - {labels: '{alertname="SteadwatchQueueBacklog", instance="a"}', value: 1}
    - {labels: '{alertname="SteadwatchReconcileStuck", instance="a"}', value: 1}
    - {labels: '{alertname="SteadwatchWatchesDead", instance="a"}', value: 1}
  alert_rule_test:
  - alertname: SteadwatchObjectsFailing
    eval_time: 40m
    exp_alerts:
    - exp_labels: {severity: warning, instance: a, controller: webapp}
      exp_annotations:
        summary: "webapp: 3 objects cannot be reconciled, one of them for over 30 minutes."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/objects-failing.md
