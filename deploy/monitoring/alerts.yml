# Alerts for Prometheus. Each cluster is one job whose name begins with "holdfast": docs/MONITORING.md.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastNoLeader
        expr: max by (job) (holdfast_leader_id) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader: nothing is read or written."
          runbook: docs/OPERATING.md#most-nodes-are-lost

      - alert: HoldfastAllNodesDown
        expr: max by (job) (up{job=~"holdfast.*"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} can be scraped."
          runbook: docs/OPERATING.md#all-nodes-are-lost

      - alert: HoldfastNodeDown
        expr: up{job=~"holdfast.*"} == 0 or holdfast_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped, or is not ready."
          runbook: docs/OPERATING.md#one-node-is-lost

      # The voters that the leader hears, and that have a state, are a bare majority. A node alone is meant to be so.
      - alert: HoldfastOneMoreLossStopsWrites
        expr: |
          max by (job) (
            count by (job, instance) (
              holdfast_member_linked{voter="1"} == 1
              and on (job, instance) holdfast_leads == 1
              and on (job, instance, member) holdfast_member_last_heard_seconds < 5
              unless on (job, member)
                label_replace(holdfast_info and on (job, instance) holdfast_healing == 1, "member", "$1", "node", "(.*)")
            )
            <= floor((count by (job, instance) (holdfast_member_linked{voter="1"}) > 1) / 2) + 1
          )
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} voters at work and needs them all."
          runbook: docs/OPERATING.md#one-node-is-lost

      - alert: HoldfastLeaderChangesOften
        expr: max by (job) (increase(holdfast_leader_changes_total[15m])) > 6
        labels: {severity: warning}
        annotations:
          summary: "The leader of {{ $labels.job }} keeps changing: look at links, disks and load."

      - alert: HoldfastStatesSplit
        expr: max by (job) (holdfast_states_split) == 1
        labels: {severity: critical}
        annotations:
          summary: "The nodes of {{ $labels.job }} have different states, and no majority agrees."

      - alert: HoldfastDiskFillsUp
        expr: |
          holdfast_disk_free_bytes < 2 * holdfast_disk_reserve_bytes + holdfast_state_file_bytes
          or predict_linear(holdfast_disk_free_bytes[1h], 4 * 3600) < holdfast_disk_reserve_bytes
             and time() - process_start_time_seconds > 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has little room for a snapshot, or is full within four hours."
          runbook: docs/OPERATING.md#a-disk-is-full

      - alert: HoldfastDiskFull
        expr: holdfast_disk_reserve == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has used up its disk reserve: writes may be refused."
          runbook: docs/OPERATING.md#a-disk-is-full

      - alert: HoldfastSyncIsSlow
        expr: histogram_quantile(0.99, rate(holdfast_sync_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One in a hundred syncs of {{ $labels.instance }} takes {{ $value | humanizeDuration }}."
          runbook: docs/OPERATING.md#slow-requests

      - alert: HoldfastNodeLags
        expr: holdfast_behind_entries > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} entries behind."

      - alert: HoldfastRequestsRefused
        expr: |
          sum by (job) (rate(holdfast_errors_total{code=~"CLUSTERDOWN|TRYAGAIN|OVERLOADED|MISCONF|LOADING|UNKNOWN"}[2m]))
          / sum by (job) (rate(holdfast_commands_total{command!~"info|ping|slowlog.*"}[2m])) > 0.01
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} does not serve {{ $value | humanizePercentage }} of its requests."

      - alert: HoldfastClientsRefused
        expr: increase(holdfast_rejected_connections_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has turned clients away at max_clients."

      - alert: HoldfastNearItsLimits
        expr: |
          holdfast_clients / holdfast_max_clients > 0.9
          or process_open_fds / process_max_fds > 0.9 and holdfast_max_clients
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of the clients or open files it may have."

      - alert: HoldfastCertificateEnds
        expr: (holdfast_tls_expires_timestamp_seconds > 0) - time() < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} has {{ $value | humanizeDuration }} left."

      # For a backup a day.
      - alert: HoldfastBackupTooOld
        expr: time() - max by (job) (holdfast_last_backup_timestamp_seconds) > 26 * 3600
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} knows of no backup in the last 26 hours."
          runbook: docs/OPERATING.md#backups
