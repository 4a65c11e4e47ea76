rule_files:
  - alerts.yml

evaluation_interval: 1m

tests:
  - interval: 1m
    input_series:
      - series: 'up{job="dask-worker", instance="w"}'
        values: "1x10 0x20"
      - series: 'dask_scheduler_certificate_expiry_timestamp_seconds{certificate="own", name="CN=scheduler"}'
        values: "1209600x30" # 14 days after the beginning
      - series: 'dask_scheduler_workers{state="paused"}'
        values: "0x5 2x25"
      - series: 'dask_scheduler_tasks{state="no-worker"}'
        values: "0x5 3x25"
      - series: 'dask_scheduler_tasks_suspicious_total{task_prefix_name="hog"}'
        values: "0x20 1x10"
      - series: "dask_scheduler_journal_writable"
        values: "1x10 0x20"
    alert_rule_test:
      - eval_time: 10m
        alertname: DaskJournalNotWritable
      - eval_time: 13m
        alertname: DaskJournalNotWritable
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: "The scheduler can't write its journal, and refuses new work"
              description: "Usually its disk is full. The scheduler's log has the cause."
      - eval_time: 1m # the certificate ends in 14 days less a minute
        alertname: DaskCertificateEnds
        exp_alerts:
          - exp_labels:
              severity: warning
              certificate: own
              name: CN=scheduler
            exp_annotations:
              summary: "A certificate of  ends in 13d 23h 59m 0s"
              description: "CN=scheduler. Replace its file: roles read it within seconds, without a restart."
      - eval_time: 10m
        alertname: DaskDown
      - eval_time: 10m
        alertname: DaskWorkersPaused
      - eval_time: 10m
        alertname: DaskWorkerLost
      - eval_time: 13m
        alertname: DaskDown
        exp_alerts:
          - exp_labels: { severity: critical, job: dask-worker, instance: w }
            exp_annotations:
              summary: "w does not answer"
              description: "The role has ended or hangs, or its certificate or token is not accepted any more."
      - eval_time: 20m
        alertname: DaskWorkersPaused
        exp_alerts:
          - exp_labels: { severity: warning, state: paused }
            exp_annotations:
              summary: "2 workers begin no tasks, for want of memory"
              description: "Release results, or add workers."
      - eval_time: 20m
        alertname: DaskTasksUnrunnable
        exp_alerts:
          - exp_labels: { severity: warning, state: no-worker }
            exp_annotations:
              summary: "No worker can run 3 tasks"
              description: "`client explain KEY` says what each worker lacks."
      - eval_time: 22m
        alertname: DaskWorkerLost
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "Workers died while they ran tasks"
              description: "Mostly for want of memory. The tasks run again elsewhere; one that kills several fails."

  # Pushed by OTLP: the series ends, and there is no "up".
  - interval: 1m
    input_series:
      - series: 'dask_scheduler_workers{state="idle"}'
        values: "1x10"
    alert_rule_test:
      - eval_time: 10m
        alertname: DaskSchedulerSilent
      - eval_time: 20m
        alertname: DaskSchedulerSilent
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: "No scheduler sends metrics"
              description: "The scheduler has ended or hangs, or it can't reach the collector."
