# Each case lists every alert that has fired within 50 minutes, of the rules for informers and of those for the manager.
rule_files: [informers.yaml, manager.yaml]
tests:
- name: a healthy operator, with a slow start, one silent watch and the metrics of controller-runtime
  interval: 1m
  input_series:
  - {series: 'steadwatch_informer_objects{instance="a", resource="foos"}', values: 0x3 10x60}
  - {series: 'steadwatch_informer_stale{instance="a", resource="foos"}', values: 1x3 0x60}
  - {series: 'steadwatch_informer_undecodable_objects{instance="a", resource="foos"}', values: 0x60}
  - {series: 'steadwatch_informer_failed_objects{instance="a", resource="foos"}', values: 0x60}
  - {series: 'steadwatch_informer_silent_watches_total{instance="a", resource="foos"}', values: 0x20 2x40}
  - {series: 'steadwatch_informer_forced_relists_total{instance="a", resource="foos"}', values: 0x20 1x40}
  - {series: 'leader_election_master_status{instance="a", name="foo"}', values: 0x60}
  promql_expr_test:
  - expr: &fired |
      count by (alertname, severity, resource, watched_cluster) (count_over_time(ALERTS{alertstate="firing"}[1h]))
    eval_time: 50m
    exp_samples: []

- name: two replicas have an undecodable object, until it is fixed
  interval: 1m
  input_series:
  - {series: 'steadwatch_informer_objects{instance="a", resource="foos"}', values: 10x60}
  - {series: 'steadwatch_informer_undecodable_objects{instance="a", resource="foos"}', values: 0x5 1x10 0x45}
  - {series: 'steadwatch_informer_undecodable_objects{instance="b", resource="foos"}', values: 0x5 1x10 0x45}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchObjectsUndecodable", severity="warning", resource="foos"}', value: 1}
  - expr: ALERTS
    eval_time: 20m
    exp_samples: []

- name: a stale cache, unreliable watches and a failing handler
  interval: 1m
  input_series:
  - {series: 'steadwatch_informer_objects{instance="a", resource="foos"}', values: 10x60}
  - {series: 'steadwatch_informer_stale{instance="a", resource="foos"}', values: 1x60}
  - {series: 'steadwatch_informer_stale{instance="a", resource="pods"}', values: 1x60}
  - {series: 'steadwatch_informer_silent_watches_total{instance="a", resource="foos"}', values: 0+0.25x60}
  - {series: 'steadwatch_informer_forced_relists_total{instance="a", resource="foos"}', values: 0x60}
  - {series: 'steadwatch_informer_failed_objects{instance="a", resource="pods"}', values: 1x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchCacheStale", severity="critical"}', value: 1}
    - {labels: '{alertname="SteadwatchWatchesUnreliable", severity="warning"}', value: 1}
    - {labels: '{alertname="SteadwatchCallbackFailing", severity="warning", resource="pods"}', value: 1}

- name: each alert names another cluster
  interval: 1m
  input_series:
  - {series: 'steadwatch_informer_objects{instance="a", resource="foos"}', values: 10x60}
  - {series: 'steadwatch_informer_stale{instance="a", resource="foos"}', values: 0x60}
  - {series: 'steadwatch_informer_stale{instance="a", resource="foos", watched_cluster="west"}', values: 1x60}
  - {series: 'steadwatch_informer_silent_watches_total{instance="a", resource="foos", watched_cluster="west"}', values: 0+0.25x60}
  - {series: 'steadwatch_informer_forced_relists_total{instance="a", resource="foos", watched_cluster="west"}', values: 0x60}
  - {series: 'steadwatch_informer_failed_objects{instance="a", resource="foos", watched_cluster="east"}', values: 1x60}
  - {series: 'steadwatch_informer_undecodable_objects{instance="a", resource="foos", watched_cluster="east"}', values: 1x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchCacheStale", severity="critical", watched_cluster="west"}', value: 1}
    - {labels: '{alertname="SteadwatchWatchesUnreliable", severity="warning", watched_cluster="west"}', value: 1}
    - {labels: '{alertname="SteadwatchCallbackFailing", severity="warning", resource="foos", watched_cluster="east"}', value: 1}
    - {labels: '{alertname="SteadwatchObjectsUndecodable", severity="warning", resource="foos", watched_cluster="east"}', value: 1}

- name: the same faults under a manager get only its own alerts
  interval: 1m
  input_series:
  - {series: 'steadwatch_build_info{instance="a"}', values: 1x60}
  - {series: 'leader_election_master_status{instance="a", name="foo"}', values: 1x60}
  - {series: 'steadwatch_informer_stale{instance="a", resource="foos"}', values: 1x60}
  - {series: 'steadwatch_informer_undecodable_objects{instance="a", resource="foos"}', values: 1x60}
  - {series: 'steadwatch_informer_silent_watches_total{instance="a", resource="foos"}', values: 0+1x60}
  - {series: 'steadwatch_informer_forced_relists_total{instance="a", resource="foos"}', values: 0x60}
  - {series: 'steadwatch_informer_failed_objects{instance="a", resource="pods"}', values: 1x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchInformerStale", severity="critical"}', value: 1}
    - {labels: '{alertname="SteadwatchWatchesUnreliable", severity="warning"}', value: 1}
    - {labels: '{alertname="SteadwatchHandlerFailing", severity="warning", resource="pods"}', value: 1}

- name: the operator is gone, which only the manager's rules mind
  interval: 1m
  input_series:
  - {series: 'up', values: 0x60}
  promql_expr_test:
  - expr: *fired
    eval_time: 50m
    exp_samples:
    - {labels: '{alertname="SteadwatchNoLeader", severity="critical"}', value: 1}
