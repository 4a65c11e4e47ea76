# Alerts for clusters of Dask. `promtool test rules alerts_test.yml` shows when they fire.
groups:
  - name: dask
    rules:
      - alert: DaskDown
        expr: up{job=~"dask-.+"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "The role has ended or hangs, or its certificate or token is not accepted any more."

      # Metrics that are pushed by OTLP have no "up", so DaskDown can't fire for them.
      # This alert covers only the scheduler.
      - alert: DaskSchedulerSilent
        expr: absent(dask_scheduler_workers) unless on () up{job=~"dask-.+"}
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "No scheduler sends metrics"
          description: "The scheduler has ended or hangs, or it can't reach the collector."

      - alert: DaskCertificateEnds
        expr: >-
          (dask_scheduler_certificate_expiry_timestamp_seconds or dask_worker_certificate_expiry_timestamp_seconds)
          - time() < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "A certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"
          description: "{{ $labels.name }}. Replace its file: roles read it within seconds, without a restart."

      - alert: DaskJournalNotWritable
        expr: dask_scheduler_journal_writable == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The scheduler can't write its journal, and refuses new work"
          description: "Usually its disk is full. The scheduler's log has the cause."

      - alert: DaskWorkerLost
        expr: sum by (job, instance) (increase(dask_scheduler_tasks_suspicious_total[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "Workers died while they ran tasks"
          description: "Mostly for want of memory. The tasks run again elsewhere; one that kills several fails."

      - alert: DaskNoWorkers
        expr: >-
          sum by (job, instance) (dask_scheduler_workers) == 0
          and sum by (job, instance) (dask_scheduler_tasks{state=~"waiting|queued|no-worker"}) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Tasks wait, and there is no worker"

      - alert: DaskWorkersPaused
        expr: dask_scheduler_workers{state="paused"} > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} workers begin no tasks, for want of memory"
          description: "Release results, or add workers."

      - alert: DaskTasksUnrunnable
        expr: dask_scheduler_tasks{state="no-worker"} > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "No worker can run {{ $value }} tasks"
          description: "`client explain KEY` says what each worker lacks."

      - alert: DaskTasksFail
        expr: >-
          sum by (job, instance) (increase(dask_scheduler_tasks_erred_total[10m]))
          > 0.1 * sum by (job, instance) (increase(dask_scheduler_tasks_finished_total[10m])) + 10
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanize }} tasks failed within 10 minutes"

      - alert: DaskThreadsLost
        expr: dask_worker_executor_threads{state="lost"} > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Tasks that do not end keep threads of {{ $labels.instance }}"
          description: "Deno can't end them. A nanny replaces a worker that has lost all of its threads."

      - alert: DaskPeersRefused
        expr: >-
          sum by (job, instance) (
            increase(dask_scheduler_refused_peers_total[10m]) or increase(dask_worker_refused_peers_total[10m])
          ) > 10
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} refused {{ $value | humanize }} peers within 10 minutes"
          description: "A wrong certificate somewhere, or somebody who has no business there. The log has addresses."

      - alert: DaskSchedulerBusy
        expr: min_over_time(dask_scheduler_tick_duration_maximum_seconds[5m]) > 1
        labels:
          severity: warning
        annotations:
          summary: "The scheduler is {{ $value | humanizeDuration }} late"
          description: "Make larger tasks, and fewer of them."
