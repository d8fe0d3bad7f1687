# A Prometheus without prometheus-operator takes the spec alone as a rule file:
#   sed '1,/^spec:/d; s/^  //' manifests/monitoring/prometheusrule.yaml > steadwatch-rules.yaml
#
# critical is worth waking somebody for, warning can wait until the morning. All but the first are about the replica that
# leads: the other one works on nothing.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: steadwatch
spec:
  groups:
  - name: steadwatch
    rules:
    - alert: SteadwatchNoLeader
      expr: absent(leader_election_master_status{name="steadwatch"} == 1)
      for: 5m
      labels:
        severity: critical
      annotations:
        summary: Nothing is reconciled. For 5 minutes no replica of Steadwatch has led, or none can be scraped.
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/no-leader.md

    - alert: SteadwatchWatchesDead
      expr: |
        time() - steadwatch_canary_last_observed_timestamp_seconds > 300
        and on (instance) leader_election_master_status{name="steadwatch"} == 1
      for: 10m
      labels:
        severity: critical
      annotations:
        summary: No watch has reported a write by Steadwatch for 15 minutes. Other controllers may miss changes too.
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/watches-dead.md

    - alert: SteadwatchInformerFailing
      expr: |
        steadwatch_informer_stale == 1
        and on (instance) leader_election_master_status{name="steadwatch"} == 1
      for: 10m
      labels:
        severity: critical
      annotations:
        summary: Steadwatch has not been able to list or watch {{ $labels.resource }} for 10 minutes.
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/informer-failing.md

    - alert: SteadwatchObjectsFailing
      expr: |
        steadwatch_failing_objects
        and on (instance, controller) steadwatch_failing_longest_seconds > 1800
        and on (instance) leader_election_master_status{name="steadwatch"} == 1
      labels:
        severity: warning
      annotations:
        summary: "{{ $labels.controller }}: {{ $value }} objects cannot be reconciled, one of them for over 30 minutes."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/objects-failing.md

    - alert: SteadwatchQueueBacklog
      expr: |
        workqueue_depth > 100
        and on (instance) leader_election_master_status{name="steadwatch"} == 1
      for: 15m
      labels:
        severity: warning
      annotations:
        summary: "{{ $labels.name }}: over 100 objects have been waiting for a worker for 15 minutes."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/queue-backlog.md

    - alert: SteadwatchReconcileStuck # longer than --reconcile-timeout lets any take
      expr: |
        workqueue_longest_running_processor_seconds > 1200
        and on (instance) leader_election_master_status{name="steadwatch"} == 1
      labels:
        severity: warning
      annotations:
        summary: "{{ $labels.name }}: a reconcile has run for over 20 minutes, and its object is stuck until the leader restarts."
        runbook_url: https://github.com/steadwatch/steadwatch/blob/main/docs/runbooks/reconcile-stuck.md
