# Test cases for rules.yml. They query ALERTS, so each case also checks that no other alert fires.
rule_files: [rules.yml]
evaluation_interval: 1m
tests:
  - name: a healthy job and its standby raise no alert
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x40}
      - {series: 'weir_job_records_total{direction="in", job="pods", instance="a", weir_job="visits"}', values: 0+6000x40}
      - {series: 'weir_checkpoint_interval_seconds{job="pods", instance="a", weir_job="visits"}', values: 10x40}
      - {series: 'weir_checkpoint_last_timestamp_seconds{job="pods", instance="a", weir_job="visits"}', values: 0+60x40}
      - {series: 'weir_job_state_change_timestamp_seconds{job="pods", instance="a", weir_job="visits"}', values: 0x40}
      - {series: 'weir_pending_records{job="pods", instance="a", weir_job="visits"}', values: 1500+10x40}
      - {series: 'weir_watermark_lag_seconds{job="pods", instance="a", weir_job="visits"}', values: 2x40}
      - {series: 'weir_dropped_records_total{reason="late", job="pods", instance="a", weir_job="visits"}', values: 0+1x40}
      - {series: 'weir_restarts_total{job="pods", instance="a", weir_job="visits"}', values: 0x20 1x20}
      - {series: 'weir_job_state{state="running", job="pods", instance="b", weir_job="visits"}', values: 0x40}
      - {series: 'weir_job_state{state="standing by", job="pods", instance="b", weir_job="visits"}', values: 1x40}
      - {series: 'weir_job_records_total{direction="in", job="pods", instance="b", weir_job="visits"}', values: 0x40}
      - {series: 'weir_dropped_records_total{reason="late", job="pods", instance="b", weir_job="visits"}', values: 0x40}
      - {series: 'weir_checkpoint_interval_seconds{job="pods", instance="b", weir_job="visits"}', values: 10x40}
      - {series: 'weir_job_state_change_timestamp_seconds{job="pods", instance="b", weir_job="visits"}', values: 0x40}
      - {series: 'weir_problems{kind="retrying", job="pods", instance="b", weir_job="visits"}', values: 1x40}
    promql_expr_test:
      - expr: &firing count by (alertname, weir_job) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: []
      - expr: *firing
        eval_time: 40m
        exp_samples: []

  - name: a takeover raises no alert
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x19 stale}
      - {series: 'weir_job_state{state="running", job="pods", instance="b", weir_job="visits"}', values: 0x20 1x20}
      - {series: 'weir_job_state{state="standing by", job="pods", instance="b", weir_job="visits"}', values: 1x20 0x20}
      - {series: 'weir_checkpoint_interval_seconds{job="pods", instance="b", weir_job="visits"}', values: 10x41}
      - {series: 'weir_job_state_change_timestamp_seconds{job="pods", instance="b", weir_job="visits"}', values: 0x20 1260x20}
      - {series: 'weir_checkpoint_last_timestamp_seconds{job="pods", instance="b", weir_job="visits"}', values: _x23 1380+60x18}
    promql_expr_test:
      - expr: *firing
        eval_time: 22m
        exp_samples: []
      - expr: *firing
        eval_time: 40m
        exp_samples: []

  - name: the job disappears while another job runs
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x9 stale}
      - {series: 'weir_job_state{state="running", job="pods", instance="b", weir_job="other"}', values: 1x40}
    promql_expr_test:
      - expr: *firing
        eval_time: 11m
        exp_samples: []
      - expr: *firing
        eval_time: 12m
        exp_samples: [{labels: '{alertname="WeirJobDown", weir_job="visits"}', value: 1}]
      - expr: *firing
        eval_time: 40m
        exp_samples: [{labels: '{alertname="WeirJobDown", weir_job="visits"}', value: 1}]

  - name: the standby does not take over
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x9 stale}
      - {series: 'weir_job_state{state="running", job="pods", instance="b", weir_job="visits"}', values: 0x40}
      - {series: 'weir_job_state{state="standing by", job="pods", instance="b", weir_job="visits"}', values: 1x40}
    promql_expr_test:
      - expr: *firing
        eval_time: 11m
        exp_samples: []
      - expr: *firing
        eval_time: 12m
        exp_samples: [{labels: '{alertname="WeirNoLeader", weir_job="visits"}', value: 1}]

  - name: the job alternates between starting and restarting
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 0x10}
      - {series: 'weir_job_state{state="starting", job="pods", instance="a", weir_job="visits"}', values: 1x4 0x5}
      - {series: 'weir_job_state{state="restarting", job="pods", instance="a", weir_job="visits"}', values: 0x4 1x5}
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples: [{labels: '{alertname="WeirJobNotRunning", weir_job="visits"}', value: 1}]

  - name: the job restarts
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x40}
      - {series: 'weir_restarts_total{job="pods", instance="a", weir_job="visits"}', values: 0x14 1 2 3x23}
    promql_expr_test:
      - expr: *firing
        eval_time: 16m
        exp_samples: []
      - expr: *firing
        eval_time: 17m
        exp_samples: [{labels: '{alertname="WeirJobRestarting", weir_job="visits"}', value: 1}]
      - expr: *firing
        eval_time: 40m
        exp_samples: []

  - name: the process restarts
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x40}
      - {series: 'process_start_time_seconds{job="pods", instance="a"}', values: 0x14 900 960 1020x23}
      - {series: 'process_start_time_seconds{job="pods", instance="other"}', values: 0+60x40}
    promql_expr_test:
      - expr: *firing
        eval_time: 16m
        exp_samples: []
      - expr: *firing
        eval_time: 17m
        exp_samples: [{labels: '{alertname="WeirProcessRestarting", weir_job="visits"}', value: 1}]
      - expr: *firing
        eval_time: 40m
        exp_samples: []

  - name: an operation keeps failing
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x40}
      - {series: 'weir_problems{kind="retrying", job="pods", instance="a", weir_job="visits"}', values: 0x9 1x5 0x5}
    promql_expr_test:
      - expr: *firing
        eval_time: 11m
        exp_samples: []
      - expr: *firing
        eval_time: 12m
        exp_samples: [{labels: '{alertname="WeirJobBlocked", weir_job="visits"}', value: 1}]
      - expr: *firing
        eval_time: 16m
        exp_samples: []

  - name: checkpoints fail
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x40}
      - {series: 'weir_checkpoints_total{outcome="failed", job="pods", instance="a", weir_job="visits"}', values: 0x14 1 2 3x23}
    promql_expr_test:
      - expr: *firing
        eval_time: 16m
        exp_samples: []
      - expr: *firing
        eval_time: 17m
        exp_samples: [{labels: '{alertname="WeirCheckpointsFailing", weir_job="visits"}', value: 1}]

  - name: checkpoints stop
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x40}
      - {series: 'weir_checkpoint_interval_seconds{job="pods", instance="a", weir_job="visits"}', values: 60x40}
      - {series: 'weir_checkpoint_last_timestamp_seconds{job="pods", instance="a", weir_job="visits"}', values: 0+60x10 600x29}
      - {series: 'weir_job_state_change_timestamp_seconds{job="pods", instance="a", weir_job="visits"}', values: 0x40}
    promql_expr_test:
      - expr: *firing
        eval_time: 19m
        exp_samples: []
      - expr: *firing
        eval_time: 20m
        exp_samples: [{labels: '{alertname="WeirCheckpointOld", weir_job="visits"}', value: 1}]
    alert_rule_test:
      - alertname: WeirCheckpointOld
        eval_time: 20m
        exp_alerts:
          - exp_labels: {job: pods, instance: a, weir_job: visits, severity: critical}
            exp_annotations:
              summary: visits has completed no checkpoint for 10m 0s.
              description: >-
                Exactly-once output is not committed until a checkpoint completes. "weir status" names
                the error, or the operator for which the checkpoint waits.

  - name: the first checkpoint never completes, and another job takes none
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x40}
      - {series: 'weir_checkpoint_interval_seconds{job="pods", instance="a", weir_job="visits"}', values: 60x40}
      - {series: 'weir_job_state_change_timestamp_seconds{job="pods", instance="a", weir_job="visits"}', values: 0x40}
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="other"}', values: 1x40}
      - {series: 'weir_checkpoint_interval_seconds{job="pods", instance="a", weir_job="other"}', values: 0x40}
      - {series: 'weir_job_state_change_timestamp_seconds{job="pods", instance="a", weir_job="other"}', values: 0x40}
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples: [{labels: '{alertname="WeirCheckpointOld", weir_job="visits"}', value: 1}]

  - name: the backlog grows and then shrinks
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x40}
      - {series: 'weir_job_records_total{direction="in", job="pods", instance="a", weir_job="visits"}', values: 0+6000x40}
      - {series: 'weir_pending_records{job="pods", instance="a", weir_job="visits"}', values: 0+10000x20 195000-5000x19}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples: []
      - expr: *firing
        eval_time: 11m
        exp_samples: [{labels: '{alertname="WeirBacklogGrowing", weir_job="visits"}', value: 1}]
      - expr: *firing
        eval_time: 35m
        exp_samples: []

  - name: event time falls behind until the input pauses
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x40}
      - {series: 'weir_job_records_total{direction="in", job="pods", instance="a", weir_job="visits"}', values: 0+6000x20 120000x19}
      - {series: 'weir_watermark_lag_seconds{job="pods", instance="a", weir_job="visits"}', values: 0+60x40}
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples: []
      - expr: *firing
        eval_time: 16m
        exp_samples: [{labels: '{alertname="WeirWatermarkLagGrowing", weir_job="visits"}', value: 1}]
      - expr: *firing
        eval_time: 40m
        exp_samples: []

  - name: event time stalls
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x40}
      - {series: 'weir_job_records_total{direction="in", job="pods", instance="a", weir_job="visits"}', values: 0+6000x40}
      - {series: 'weir_watermark_lag_seconds{job="pods", instance="a", weir_job="visits"}', values: 0+60x40}
      - {series: 'weir_problems{kind="event time stalled", job="pods", instance="a", weir_job="visits"}', values: 1x40}
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 30m
        exp_samples: [{labels: '{alertname="WeirEventTimeStalled", weir_job="visits"}', value: 1}]

  - name: records are late
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x40}
      - {series: 'weir_job_records_total{direction="in", job="pods", instance="a", weir_job="visits"}', values: 0+6000x40}
      - {series: 'weir_dropped_records_total{reason="late", job="pods", instance="a", weir_job="visits"}', values: 0+120x40}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples: []
      - expr: *firing
        eval_time: 11m
        exp_samples: [{labels: '{alertname="WeirLateRecords", weir_job="visits"}', value: 1}]

  - name: a corrupt record is skipped among records of unknown types
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x40}
      - {series: 'weir_dropped_records_total{reason="skipped", job="pods", instance="a", weir_job="visits"}', values: 0+600x40}
      - {series: 'weir_unexpected_skips_total{job="pods", instance="a", weir_job="visits"}', values: 0x9 1x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples: [{labels: '{alertname="WeirSkippedRecords", weir_job="visits"}', value: 1}]
      - expr: *firing
        eval_time: 30m
        exp_samples: []

  - name: a record is skipped by a process without weir_unexpected_skips_total
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x40}
      - {series: 'weir_dropped_records_total{reason="skipped", job="pods", instance="a", weir_job="visits"}', values: 0x9 1x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples: [{labels: '{alertname="WeirSkippedRecords", weir_job="visits"}', value: 1}]
      - expr: *firing
        eval_time: 30m
        exp_samples: []

  - name: state grows toward its budget
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x20}
      - {series: 'weir_state_budget_ratio{job="pods", instance="a", weir_job="visits"}', values: 0.79x9 0.8x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples: [{labels: '{alertname="WeirStateNearBudget", weir_job="visits"}', value: 1}]

  - name: a record waits for a retry
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x20}
      - {series: 'weir_source_value{name="asyncOldestWaitingMillis", operator="call", job="pods", instance="a", weir_job="visits"}', values: 0+60000x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 14m
        exp_samples: []
      - expr: *firing
        eval_time: 15m
        exp_samples: [{labels: '{alertname="WeirRecordsWaiting", weir_job="visits"}', value: 1}]

  - name: a database without a limit retains its log
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x20}
      - {series: 'weir_source_value{name="retainedWALBytes", operator="db", job="pods", instance="a", weir_job="visits"}', values: 4e9x9 5e9x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 14m
        exp_samples: []
      - expr: *firing
        eval_time: 15m
        exp_samples: [{labels: '{alertname="WeirRetainedWAL", weir_job="visits"}', value: 1}]

  - name: a database with a limit retains its log
    interval: 1m
    input_series:
      - {series: 'weir_job_state{state="running", job="pods", instance="a", weir_job="visits"}', values: 1x20}
      - {series: 'weir_source_value{name="retainedWALBytes", operator="db", job="pods", instance="a", weir_job="visits"}', values: 9e9x9 1e10x10}
      - {series: 'weir_source_value{name="retainedWALLimitBytes", operator="db", job="pods", instance="a", weir_job="visits"}', values: 2e10x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 14m
        exp_samples: []
      - expr: *firing
        eval_time: 15m
        exp_samples: [{labels: '{alertname="WeirRetainedWAL", weir_job="visits"}', value: 1}]
