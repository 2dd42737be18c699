# Alerts for Prometheus. Load this file with rule_files, and have Prometheus ask every manager (KIOSC_METRICS_LISTEN) as
# the job kiosc. What to do is in the annotations; "kiosc cluster status" says more. docs/monitoring.md has all metrics,
# and alerts_test.yml for each alert what sets it off.
groups:
  - name: kiosc-cluster
    rules:
      - alert: KioscNoLeader
        expr: max(kiosc_raft_leader_known) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No manager leads, so nothing can be changed
          description: Apps go on. Bring back as many managers as are needed for a majority.
      - alert: KioscManagerAway
        expr: up{job="kiosc"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The manager {{ $labels.instance }} does not answer
      - alert: KioscManagerNotReady
        expr: kiosc_ready == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The manager {{ $labels.instance }} runs and can't serve
          description: Its page /readyz says why.
      - alert: KioscStale
        expr: kiosc_stale == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: What {{ $labels.instance }} shows may be out of date
      - alert: KioscManagerLags
        expr: scalar(max(kiosc_raft_applied_index)) - kiosc_raft_applied_index > 10000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The manager {{ $labels.instance }} is {{ $value }} changes behind the others
      - alert: KioscSlowChanges
        expr: histogram_quantile(0.99, sum by (instance, le) (rate(kiosc_raft_proposal_seconds_bucket[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Changes through {{ $labels.instance }} take longer than a second
          description: The disks of the managers or the network between them are slow.
      - alert: KioscLeaderChanges
        expr: max(increase(kiosc_raft_leader_changes_total[30m])) > 5
        labels: {severity: warning}
        annotations:
          summary: The leader has changed {{ printf "%.0f" $value }} times within half an hour
          description: Machines stand still now and then, or the network between them is bad. See KIOSC_RAFT_MULTIPLIER.
      - alert: KioscNoSnapshots
        expr: kiosc_raft_last_index - kiosc_raft_snapshot_index > 40000
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The manager {{ $labels.instance }} takes no snapshots, so that its Raft log grows
          description: Its log says why; mostly there is no room on its disk.
      - alert: KioscQueueFills
        expr: |
          kiosc_raft_proposals / kiosc_raft_proposals_limit > 0.8
            or kiosc_actions_pending / kiosc_actions_pending_limit > 0.8
            or kiosc_http_connections / kiosc_http_connections_limit > 0.8
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: More wants to be done at {{ $labels.instance }} than can be
          description: Changes, actions of containers or connections of visitors are soon refused, or wait.
      - alert: KioscErrors
        expr: |
          sum by (instance) (rate(kiosc_http_requests_total{kind!="app", code=~"5.."}[5m]))
            / sum by (instance) (rate(kiosc_http_requests_total{kind!="app"}[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests for pages and API of {{ $labels.instance }} fail"
          description: Its log names each with the reason.

  - name: kiosc-upkeep
    rules:
      - alert: KioscDiskNearlyFull
        expr: kiosc_disk_level == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of the manager {{ $labels.instance }} is nearly full
          description: Until there is more room, no manager takes uploads or lines of containers.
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
          summary: The manager {{ $labels.instance }} does not renew its own certificate
          description: Its log says why. With a KIOSC_CERT_LIFE below four days give a shorter time here.
      - alert: KioscWebCertificate
        expr: kiosc_certificate_expiry_timestamp_seconds{certificate="web"} - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: The certificate of the web port of {{ $labels.instance }} expires within two weeks
      - alert: KioscCACertificate
        expr: kiosc_certificate_expiry_timestamp_seconds{certificate="ca"} - time() < 180 * 86400
        labels: {severity: warning}
        annotations:
          summary: The certificate of the cluster's CA expires within half a year
          description: Replace it with "kiosc cluster rotate-ca".
      - alert: KioscBackupOld
        expr: time() - max(kiosc_backup_last_timestamp_seconds) > 2 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: No backup was taken for two days
      - alert: KioscStoreUnavailable
        expr: kiosc_store_available == 0 and kiosc_store_needed == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The manager {{ $labels.instance }} cannot use the content store
          description: Volumes and images may be unprotected. "kiosc store status" says why.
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
          summary: A volume that is changing has missed its scheduled snapshots
          description: '"kiosc volume ls" shows the latest snapshot of each volume.'
      - alert: KioscSnapshotMissing
        expr: max(kiosc_volumes_without_snapshot) > 0 and max(kiosc_snapshot_interval_seconds) > 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: Some volumes have no snapshot
          description: '"kiosc volume ls" lists them, and "kiosc volume show" says why.'
      - alert: KioscWarnings
        expr: kiosc_warnings > 0 or kiosc_node_warnings > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Kiosc warns of {{ or $labels.node $labels.instance }}
          description: '"kiosc cluster status" shows the warnings.'
      - alert: KioscTaskFails
        expr: max by (task) (kiosc_task_last_failed) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The periodic task {{ $labels.task }} fails
          description: '"kiosc task ls" says why.'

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
          summary: "{{ $value }} containers find no Docker host, for the reason {{ $labels.reason }}"
          description: Their pages say why, host by host.
      - alert: KioscNoFigures
        expr: |
          time() - max by (node) (kiosc_node_figures_timestamp_seconds) > 600
            and on (node) max by (node) (kiosc_node_active_containers) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The Docker host {{ $labels.node }} does not tell what its containers use
          description: Apps that are busy may be taken for unused, and stopped. The log of its agent says why.
      - alert: KioscPasswordsGuessed
        expr: sum(rate(kiosc_login_attempts_total{result=~"wrong|slowed"}[5m])) > 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Somebody guesses passwords
          description: The managers' logs have the addresses.
