# Alert rules for Weir jobs; see docs/operate/monitoring.md. After a change, run
#
#   promtool test rules rules_test.yml
#
# The processes of one job are those with the same labels job, namespace and weir_job. If another
# label, such as cluster, separates two jobs with one name, add it to each "by" clause.
groups:
  - name: weir-availability
    rules:
      # The series of a process end when its scrape fails and when its target is removed, so this
      # rule covers both cases without knowing the name of the scrape job.
      - alert: WeirJobDown
        expr: |
          count by (job, namespace, weir_job) (last_over_time(weir_job_state{state="running"}[1d]))
          unless
          count by (job, namespace, weir_job) (weir_job_state{state="running"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No process of {{ $labels.weir_job }} answers.
          description: >-
            The job has exited, or Prometheus cannot reach it. Read the end of its log.
            If you removed the job, silence this alert; it ends a day after the last scrape.

      - alert: WeirNoLeader
        expr: |
          count by (job, namespace, weir_job) (weir_job_state{state="standing by"} == 1)
          unless
          count by (job, namespace, weir_job) (weir_job_state{state=~"starting|running|restarting"} == 1)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.weir_job }} has a standby, but no process runs it."
          description: >-
            The log of the standby names the holder of the lock or the lease. Check that Prometheus
            scrapes that process, and that the standby can reach the checkpoint storage.

      - alert: WeirJobNotRunning
        expr: sum without (state) (weir_job_state{state=~"starting|restarting|failed"}) == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.weir_job }} has been starting, restarting or failed for 10 minutes."
          description: Run "weir status" for the last error. The restore of very large state can also take this long.

      - alert: WeirJobRestarting
        expr: increase(weir_restarts_total[15m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.weir_job }} has restarted at least 3 times in 15 minutes."
          description: The list of attempts in the job's dashboard has the errors.

      # weir_restarts_total begins at 0 in each process, so it does not count these restarts.
      - alert: WeirProcessRestarting
        expr: |
          max without (state) (last_over_time(weir_job_state[15m]))
          and on (job, namespace, instance)
          changes(process_start_time_seconds[15m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: The process of {{ $labels.weir_job }} has started at least 3 times in 15 minutes.
          description: Check its exit code, the end of its previous log, and its memory limit.

      - alert: WeirJobBlocked
        expr: weir_problems{kind="retrying"} > 0 unless ignoring (kind, state) weir_job_state{state="standing by"} == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: An operation of {{ $labels.weir_job }} keeps failing and is being retried.
          description: >-
            A broker, a storage or another server does not answer. The log and /readyz give its
            address and the cause. The job continues when the cause is removed.

  - name: weir-checkpoints
    rules:
      - alert: WeirCheckpointsFailing
        expr: increase(weir_checkpoints_total{outcome="failed"}[15m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: At least 3 snapshots of {{ $labels.weir_job }} have failed in 15 minutes.
          description: The checkpoints in the job's dashboard show the causes.

      # Before the first checkpoint of a process, the age counts from when the job began to run.
      - alert: WeirCheckpointOld
        expr: |
          time() - (weir_checkpoint_last_timestamp_seconds or weir_job_state_change_timestamp_seconds)
            > 3 * (weir_checkpoint_interval_seconds > 0) + 300
          and ignoring (state) weir_job_state{state="running"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.weir_job }} has completed no checkpoint for {{ $value | humanizeDuration }}."
          description: >-
            Exactly-once output is not committed until a checkpoint completes. "weir status" names
            the error, or the operator for which the checkpoint waits.

  - name: weir-progress
    rules:
      # The backlog grows, and is more than a minute of the job's input.
      - alert: WeirBacklogGrowing
        expr: |
          weir_pending_records > 1000
          and weir_pending_records > 60 * sum without (direction) (rate(weir_job_records_total{direction="in"}[5m]))
          and deriv(weir_pending_records[10m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.weir_job }} is falling behind: {{ $value | humanize }} records are pending."
          description: '"weir status" names the operator or the key that limits the job.'

      # Without input, event time stands still, which is normal. A stall has its own alert.
      - alert: WeirWatermarkLagGrowing
        expr: |
          weir_watermark_lag_seconds > 300
          and deriv(weir_watermark_lag_seconds[10m]) > 0.2
          and ignoring (direction) rate(weir_job_records_total{direction="in"}[5m]) > 0
          unless ignoring (kind) weir_problems{kind="event time stalled"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Event time of {{ $labels.weir_job }} is {{ $value | humanizeDuration }} behind, and the lag is growing.
          description: '"weir status" names the operator or the key that limits the job.'

      - alert: WeirEventTimeStalled
        expr: weir_problems{kind="event time stalled"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Records arrive at {{ $labels.weir_job }}, but its event time stands still.
          description: >-
            No window or event timer fires. "weir status" names the split that holds event time.
            If that split is quiet, add Idle to the watermark strategy.

      - alert: WeirLateRecords
        expr: |
          rate(weir_dropped_records_total{reason="late"}[5m])
            / ignoring (reason, direction) rate(weir_job_records_total{direction="in"}[5m]) > 0.01
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.weir_job }} drops {{ $value | humanizePercentage }} of its records as late."
          description: The warning in the log names the cause and its remedy. A side output keeps late records.

      # A healthy job may skip records of unknown types, which the first metric leaves out. The second
      # applies to a process that lacks the first.
      - alert: WeirSkippedRecords
        expr: |
          (
            increase(weir_unexpected_skips_total[15m])
            or ignoring (reason) increase(weir_dropped_records_total{reason="skipped"}[15m])
          ) > 0
        labels: {severity: warning, reason: skipped}
        annotations:
          summary: "{{ $labels.weir_job }} has skipped records in the last 15 minutes."
          description: The log gives the operator, the cause and an example.

      - alert: WeirStateNearBudget
        expr: weir_state_budget_ratio >= 0.8
        labels: {severity: warning}
        annotations:
          summary: The state of {{ $labels.weir_job }} uses {{ $value | humanizePercentage }} of its memory budget.
          description: '"weir status" names the largest operator and the time left. The job fails at 100%.'

      # A failing key blocks nothing, so WeirJobBlocked does not see it.
      - alert: WeirRecordsWaiting
        expr: weir_source_value{name="asyncOldestWaitingMillis"} / 1000 >= 15 * 60
        labels: {severity: warning}
        annotations:
          summary: A record of {{ $labels.weir_job }} has waited {{ $value | humanizeDuration }} for a retry in {{ $labels.operator }}.
          description: '"weir status" names the error. The job stops reading at the limit of stream.AsyncRetryLater.'

      - alert: WeirRetainedWAL
        expr: |
          weir_source_value{name="retainedWALBytes"} >= ignoring (name) weir_source_value{name="retainedWALLimitBytes"} / 2
          or (weir_source_value{name="retainedWALBytes"} >= 4 * 2^30 unless ignoring (name) weir_source_value{name="retainedWALLimitBytes"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: PostgreSQL keeps {{ $value | humanize1024 }}B of its log for {{ $labels.weir_job }}.
          description: The slot advances with checkpoints. Check that the job keeps up, that checkpoints complete, and that no transaction stays open.
