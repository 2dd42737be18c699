# Prometheus alerting rules. Load this file with rule_files, and scrape every manager (KIOSC_METRICS_LISTEN) as the job
# "kiosc". docs/monitoring.md lists the metrics, and alerts_test.yml shows what triggers each alert.
groups:
  - name: kiosc-cluster
    rules:
      - alert: KioscNoLeader
        expr: max(kiosc_raft_leader_known) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader and is read-only
          description: Apps keep running. Restart enough managers to restore a majority.
      - alert: KioscManagerAway
        expr: up{job="kiosc"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The manager {{ $labels.instance }} is not responding
      - alert: KioscManagerNotReady
        expr: kiosc_ready == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The manager {{ $labels.instance }} is running but not ready
          description: Check /readyz on this manager for the reason.
      - alert: KioscStale
        expr: kiosc_stale == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The manager {{ $labels.instance }} is serving stale data
      - alert: KioscManagerLags
        expr: scalar(max(kiosc_raft_applied_index)) - kiosc_raft_applied_index > 10000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The manager {{ $labels.instance }} is {{ $value }} Raft entries behind the others
      - alert: KioscSlowChanges
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(kiosc_raft_proposal_seconds_bucket[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Write latency (p99) on {{ $labels.instance }} is above 1 second
          description: Check the managers' disks and the network between them.
      - alert: KioscLeaderChanges
        expr: max(increase(kiosc_raft_leader_changes_total[30m])) > 5
        labels: {severity: warning}
        annotations:
          summary: The leader changed {{ printf "%.0f" $value }} times in 30 minutes
          description: Check for stalled machines or an unreliable network, or raise KIOSC_RAFT_MULTIPLIER.
      - alert: KioscNoSnapshots
        expr: kiosc_raft_last_index - kiosc_raft_snapshot_index > 40000
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The manager {{ $labels.instance }} is not taking Raft snapshots, so its log is growing
          description: Check its log. The usual cause is a full disk.
      - alert: KioscQueueFills
        expr: |
          kiosc_raft_proposals / kiosc_raft_proposals_limit > 0.8
            or kiosc_actions_pending / kiosc_actions_pending_limit > 0.8
            or kiosc_http_connections / kiosc_http_connections_limit > 0.8
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A queue on {{ $labels.instance }} is more than 80% full
          description: Writes, container actions or client connections will soon be delayed or rejected.
      - alert: KioscErrors
        expr: |
          sum by (instance) (rate(kiosc_http_requests_total{kind!="app", code=~"5.."}[5m]))
            / sum by (instance) (rate(kiosc_http_requests_total{kind!="app"}[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of web UI and API requests on {{ $labels.instance }} are failing"
          description: The manager's log has the reason for each failure.

  - name: kiosc-upkeep
    rules:
      - alert: KioscDiskNearlyFull
        expr: kiosc_disk_level == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of the manager {{ $labels.instance }} is nearly full
          description: Uploads are rejected and container log lines are dropped until you free disk space.
      - alert: KioscDiskFull
        expr: kiosc_disk_level == 2
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The disk of the manager {{ $labels.instance }} is full
      - alert: KioscDiskFillsUp
        expr: predict_linear(kiosc_disk_free_bytes[6h], 4 * 86400) < 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The disk of the manager {{ $labels.instance }} will be full within four days
      - alert: KioscNodeCertificate
        expr: kiosc_certificate_expiry_timestamp_seconds{certificate="node"} - time() < 2 * 86400
        for: 1h
        labels: {severity: critical}
        annotations:
          summary: The manager {{ $labels.instance }} is not renewing its node certificate
          description: Check its log. If KIOSC_CERT_LIFE is below four days, lower this rule's threshold.
      - alert: KioscWebCertificate
        expr: kiosc_certificate_expiry_timestamp_seconds{certificate="web"} - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: The TLS certificate of {{ $labels.instance }} expires within two weeks
      - alert: KioscCACertificate
        expr: kiosc_certificate_expiry_timestamp_seconds{certificate="ca"} - time() < 180 * 86400
        labels: {severity: warning}
        annotations:
          summary: The cluster CA certificate expires within 180 days
          description: Replace it with "kiosc cluster rotate-ca".
      - alert: KioscBackupOld
        expr: time() - max(kiosc_backup_last_timestamp_seconds) > 2 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The last backup is more than two days old
      - alert: KioscStoreUnavailable
        expr: kiosc_store_available == 0 and kiosc_store_needed == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The manager {{ $labels.instance }} cannot use the content store
          description: Volumes and images may be unprotected. Run "kiosc store status" for details.
      - alert: KioscStoreFull
        expr: kiosc_store_full == 1 or kiosc_store_free_bytes / (kiosc_store_size_bytes > 0) < 0.05
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The content store of {{ $labels.instance }} is nearly full
          description: Free disk space, or move the store with "kiosc store migrate".
      - alert: KioscSnapshotOld
        expr: max(kiosc_snapshot_age_seconds) > 2 * max(kiosc_snapshot_interval_seconds > 0)
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: An active volume has missed its scheduled snapshots
          description: '"kiosc volume ls" shows the recovery point of each volume.'
      - alert: KioscSnapshotMissing
        expr: max(kiosc_volumes_without_snapshot) > 0 and max(kiosc_snapshot_interval_seconds) > 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: Some volumes have no snapshot
          description: '"kiosc volume ls" lists them, and "kiosc volume show" reports the reason.'
      - alert: KioscNotRecoverable
        expr: max(kiosc_recoverable) == 0
        for: 26h # the nightly backup covers new published versions
        labels: {severity: warning}
        annotations:
          summary: Not everything is recoverable from the latest backup and the content store
          description: '"kiosc store status" lists the exceptions and their remedies.'
      - alert: KioscWarnings
        expr: kiosc_warnings > 0 or kiosc_node_warnings > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Kiosc has warnings for {{ or $labels.node $labels.instance }}
          description: '"kiosc cluster status" shows the warnings.'
      - alert: KioscTaskFails
        expr: max by (task) (kiosc_task_last_failed) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The periodic task {{ $labels.task }} is failing
          description: '"kiosc task ls" shows the error.'

  - name: kiosc-apps
    rules:
      - alert: KioscDockerHostAway
        expr: max by (health) (kiosc_nodes{health=~"down|no-docker", availability="active"}) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} Docker hosts are in the state {{ $labels.health }}"
      - alert: KioscNoPlace
        expr: sum by (reason) (kiosc_containers_unplaced) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} containers cannot be scheduled ({{ $labels.reason }})"
          description: Each container's page lists the reason for every host.
      - alert: KioscNoFigures
        expr: |
          time() - max by (node) (kiosc_node_figures_timestamp_seconds) > 600
            and on (node) max by (node) (kiosc_node_active_containers) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The Docker host {{ $labels.node }} is not reporting resource usage
          description: Busy apps may be considered idle and stopped. Check the agent's log.
      - alert: KioscPasswordsGuessed
        expr: sum(rate(kiosc_login_attempts_total{result=~"wrong|slowed"}[5m])) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: High rate of failed logins (possible password guessing)
          description: The managers' logs contain the client IP addresses.
