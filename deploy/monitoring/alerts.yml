# Prometheus alert rules for Holdfast. Scrape each cluster as one job whose name begins with "holdfast".
# docs/reference/alerts.md lists the alerts. The Debian package installs docs/ as /usr/share/doc/holdfast.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastNoLeader  # no node knows a leader
        expr: max by (job) (holdfast_leader_id) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader and cannot serve reads or writes."
          runbook: docs/operating/runbook.md#there-is-no-leader

      - alert: HoldfastAllNodesDown  # no node can be scraped
        expr: max by (job) (up{job=~"holdfast.*"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} can be scraped."
          runbook: docs/operating/runbook.md#all-nodes-are-lost

      # Targets that leave service discovery have no series at all, so no other rule can fire for them. The first line
      # covers one of several clusters, for a day. The second line covers the last cluster, without a time limit.
      - alert: HoldfastClusterMissing  # service discovery lists no node of a cluster
        expr: |
          max by (job) (max_over_time(up{job=~"holdfast.*"}[1d])) * 0 + 1 unless on (job) up{job=~"holdfast.*"}
          or absent_over_time(up{job=~"holdfast.*"}[1d])
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus has no target for {{ or $labels.job \"any Holdfast cluster\" }}."
          runbook: docs/operating/runbook.md#nodes-are-missing-from-monitoring

      - alert: HoldfastNodeMissing  # a cluster has more members than targets
        expr: |
          max by (job) (count by (job, instance) (holdfast_member_linked)) - count by (job) (up{job=~"holdfast.*"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Prometheus has no target for {{ $value }} of the members of {{ $labels.job }}."
          runbook: docs/operating/runbook.md#nodes-are-missing-from-monitoring

      - alert: HoldfastNodeRestartsOften  # more than 3 restarts in 15 minutes
        expr: changes(process_start_time_seconds{job=~"holdfast.*"}[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} restarted more than 3 times in 15 minutes."
          runbook: docs/operating/runbook.md#a-node-keeps-restarting

      - alert: HoldfastNodeDown  # a node is unreachable or not ready
        expr: up{job=~"holdfast.*"} == 0 or holdfast_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped or is not ready."
          runbook: docs/operating/runbook.md#one-node-is-lost

      # A voter is working if it is in contact with the leader and is ready. A single-node cluster is exempt.
      - alert: HoldfastOneMoreLossStopsWrites  # the working voters are a bare quorum
        expr: |
          max by (job) (
            count by (job, instance) (
              holdfast_member_linked{voter="1"} == 1
              and on (job, instance) holdfast_leads == 1
              and on (job, instance, member) holdfast_member_last_heard_seconds < 5
              unless on (job, member)
                label_replace(holdfast_info and on (job, instance) (holdfast_healing == 1 or holdfast_ready == 0),
                              "member", "$1", "node", "(.*)")
            )
            <= floor((count by (job, instance) (holdfast_member_linked{voter="1"}) > 1) / 2) + 1
          )
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} working voters and loses its quorum if one fails."
          runbook: docs/operating/runbook.md#one-node-is-lost

      - alert: HoldfastLeaderChangesOften  # more than 6 leader changes in 15 minutes
        expr: max by (job) (increase(holdfast_leader_changes_total[15m])) > 6
        labels: {severity: warning}
        annotations:
          summary: "The leader of {{ $labels.job }} changed more than 6 times in 15 minutes."
          runbook: docs/operating/runbook.md#the-leader-changes-often

      - alert: HoldfastStatesSplit  # no majority agrees on the state
        expr: max by (job) (holdfast_states_split) == 1
        labels: {severity: critical}
        annotations:
          summary: "The states of the nodes of {{ $labels.job }} have diverged, and no majority agrees."
          runbook: docs/operating/runbook.md#states-have-diverged

      - alert: HoldfastDiskFillsUp  # free space is low, or runs out within 4 hours
        expr: |
          holdfast_disk_free_bytes < 2 * holdfast_disk_reserve_bytes + holdfast_state_file_bytes
          or predict_linear(holdfast_disk_free_bytes[1h], 4 * 3600) < holdfast_disk_reserve_bytes
             and time() - process_start_time_seconds > 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is low on disk space, or will run out within 4 hours."
          runbook: docs/operating/runbook.md#a-disk-is-full

      - alert: HoldfastDiskFull  # the disk reserve is used up
        expr: holdfast_disk_reserve == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has used up its disk reserve. Writes may be rejected."
          runbook: docs/operating/runbook.md#a-disk-is-full

      - alert: HoldfastSyncIsSlow  # the p99 fsync latency exceeds 100 ms
        expr: histogram_quantile(0.99, rate(holdfast_sync_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The p99 fsync latency of {{ $labels.instance }} is {{ $value | humanizeDuration }}."
          runbook: docs/operating/runbook.md#slow-requests

      - alert: HoldfastNodeLags  # a node lags by more than 10,000 entries
        expr: holdfast_behind_entries > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lags by {{ $value }} log entries."
          runbook: docs/operating/runbook.md#a-node-lags

      - alert: HoldfastRequestsRefused  # availability is below 99%
        expr: |
          sum by (job) (rate(holdfast_errors_total{code=~"CLUSTERDOWN|TRYAGAIN|OVERLOADED|MISCONF|LOADING|UNKNOWN"}[2m]))
          / sum by (job) (rate(holdfast_commands_total{command!~"info|ping|member.discover|slowlog.*"}[2m])) > 0.01
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} fails {{ $value | humanizePercentage }} of its requests."
          runbook: docs/operating/runbook.md#requests-fail

      - alert: HoldfastClientsRefused  # a node rejected connections at `max_clients`
        expr: increase(holdfast_rejected_connections_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} rejected connections because it reached max_clients."
          runbook: docs/operating/runbook.md#too-many-connections

      - alert: HoldfastClusterLimitNear  # 80% of a cluster-wide limit is in use
        expr: max by (job, limit) (holdfast_limit_used / holdfast_limit_max and on (job, instance) holdfast_ready == 1) >= 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.job }} uses {{ $value | humanizePercentage }} of its limit on {{ $labels.limit }}.
            {{- range printf "topk(1, holdfast_limit_held{job=%q, limit=%q})" $labels.job $labels.limit | query }}
            The user {{ .Labels.user }} holds most.{{ end }}
          runbook: docs/operating/runbook.md#a-limit-is-nearly-reached

      - alert: HoldfastNearItsLimits  # 80% of `max_clients`, or over 90% of the open files, are in use
        expr: |
          holdfast_clients / holdfast_max_clients >= 0.8
          or process_open_fds / process_max_fds > 0.9 and holdfast_max_clients
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its connection or open-file limit.
            {{- range printf "topk(1, holdfast_limit_held{instance=%q, limit='connections'})" $labels.instance | query }}
            The user {{ .Labels.user }} holds most connections.{{ end }}
          runbook: docs/operating/runbook.md#too-many-connections

      - alert: HoldfastCertificateEnds  # a certificate expires within 14 days
        expr: (holdfast_tls_expires_timestamp_seconds > 0) - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          runbook: docs/operating/runbook.md#a-certificate-expires

      # This threshold suits daily backups.
      - alert: HoldfastBackupTooOld  # no backup for 26 hours
        expr: time() - max by (job) (holdfast_last_backup_timestamp_seconds) > 26 * 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has had no backup in the last 26 hours."
          runbook: docs/operating/runbook.md#backups

      # Every node reports the same jobs, so these rules take one value for the cluster. They ignore nodes that are not
      # ready, whose copy may be stale. The label "queue" is empty for the queues that are not reported by name.
      # A paused queue has no backlog.
      - alert: HoldfastJobBacklogGrows  # a job has waited 15 minutes, and the backlog has not shrunk
        expr: |
          max by (job, queue) (
            holdfast_job_backlog >= (holdfast_job_backlog offset 15m > 0)
            and holdfast_job_backlog_age_seconds > 15 * 60
            and on (job, instance) holdfast_ready == 1
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The backlog of {{ with $labels.queue }}queue {{ . }} in {{ end }}{{ $labels.job }} has {{ $value }} jobs and has not shrunk for 15 minutes."
          runbook: docs/operating/runbook.md#a-backlog-of-jobs-grows

      # Jobs that a pause, a limit or a rate holds back cannot be taken, so they do not count.
      - alert: HoldfastQueueHasNoWorker  # a job could be taken, but no worker is active
        expr: max by (job, queue) (holdfast_job_queues_without_worker and on (job, instance) holdfast_ready == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No worker takes the jobs of {{ with $labels.queue }}queue {{ . }}{{ else }}{{ $value }} queues{{ end }} in {{ $labels.job }}."
          runbook: docs/operating/runbook.md#a-queue-has-no-worker

      - alert: HoldfastDeadJobs  # a queue has dead jobs
        expr: max by (job, queue) (holdfast_jobs{state="dead"} and on (job, instance) holdfast_ready == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ with $labels.queue }}Queue {{ . }} in {{ end }}{{ $labels.job }} has {{ $value }} dead jobs."
          runbook: docs/operating/runbook.md#jobs-are-dead

      - alert: HoldfastWorkflowStopped  # a workflow waits for a person
        expr: max by (job) (holdfast_workflows{state="stopped"} and on (job, instance) holdfast_ready == 1) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} stopped workflows that wait for a person."
          runbook: docs/operating/runbook.md#a-workflow-has-stopped

      # A failed run is final and stays until its retention ends, so this rule looks only at a rise.
      - alert: HoldfastWorkflowFailed  # a run has failed in the last 15 minutes
        expr: |
          max by (job) (holdfast_workflows{state="failed"} and on (job, instance) holdfast_ready == 1)
          - min_over_time(
            max by (job) (holdfast_workflows{state="failed"} and on (job, instance) holdfast_ready == 1)[15m:1m]
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} runs of workflows in {{ $labels.job }} have failed in the last 15 minutes."
          runbook: docs/operating/runbook.md#a-workflow-has-failed

      - alert: HoldfastScheduleBlocked  # a schedule cannot put its job
        expr: max by (job) (holdfast_schedules_blocked and on (job, instance) holdfast_ready == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} schedules that cannot put their jobs."
          runbook: docs/operating/runbook.md#a-schedule-is-blocked

      # The nodes judge each schedule by its own slots, so this rule needs no threshold.
      - alert: HoldfastScheduleOverdue  # no job of a schedule has succeeded for a whole period
        expr: max by (job, schedule) (holdfast_schedules_overdue and on (job, instance) holdfast_ready == 1) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No job of {{ with $labels.schedule }}schedule {{ . }}{{ else }}{{ $value }} schedules{{ end }} in {{ $labels.job }} has succeeded for a whole period."
          runbook: docs/operating/runbook.md#a-schedule-is-overdue
