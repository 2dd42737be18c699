# For "promtool test rules": what sets off each alert of alerts.yml, and what doesn't. Time begins at 0, so that moments
# are seconds from there. Each test has the name of its alert, and compares all alerts that fire, so that its series set
# off no other one.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: KioscNoLeader
    interval: 1m
    input_series: # one knows it for longer
      - {series: 'kiosc_raft_leader_known{instance="m1"}', values: 1+0x4 0+0x10}
      - {series: 'kiosc_raft_leader_known{instance="m2"}', values: 1+0x9 0+0x5}
    promql_expr_test:
      - {expr: &firing 'count by (alertname) (ALERTS{alertstate="firing"})', eval_time: 9m, exp_samples: []}
      - {expr: *firing, eval_time: 12m, exp_samples: [{labels: '{alertname="KioscNoLeader"}', value: 1}]}

  - name: KioscManagerAway
    interval: 1m
    input_series:
      - {series: 'up{job="kiosc", instance="m1"}', values: 1+0x4 0+0x10}
      - {series: 'up{job="node", instance="m1"}', values: 0+0x14}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: []}
      - {expr: *firing, eval_time: 8m, exp_samples: [{labels: '{alertname="KioscManagerAway"}', value: 1}]}

  - name: KioscManagerNotReady
    interval: 1m
    input_series:
      - {series: 'kiosc_ready{instance="m1"}', values: 1+0x4 0+0x10}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: []}
      - {expr: *firing, eval_time: 8m, exp_samples: [{labels: '{alertname="KioscManagerNotReady"}', value: 1}]}

  - name: KioscStale
    interval: 1m
    input_series:
      - {series: 'kiosc_stale{instance="m1"}', values: 0+0x4 1+0x10}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - {expr: *firing, eval_time: 7m, exp_samples: [{labels: '{alertname="KioscStale"}', value: 1}]}

  - name: KioscManagerLags
    interval: 1m
    input_series:
      - {series: 'kiosc_raft_applied_index{instance="m1"}', values: 0+3000x20}
      - {series: 'kiosc_raft_applied_index{instance="m2"}', values: 0+2900x9 26100+0x11}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []} # 900 behind
      - {expr: *firing, eval_time: 16m, exp_samples: [{labels: '{alertname="KioscManagerLags"}', value: 1}]}

  - name: KioscSlowChanges
    interval: 1m
    input_series: # 60 changes a minute, first within half a second, then within five
      - {series: 'kiosc_raft_proposal_seconds_bucket{instance="m1", le="0.5"}', values: 0+60x10 600+0x30}
      - {series: 'kiosc_raft_proposal_seconds_bucket{instance="m1", le="5"}', values: 0+60x40}
      - {series: 'kiosc_raft_proposal_seconds_bucket{instance="m1", le="+Inf"}', values: 0+60x40}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 30m, exp_samples: [{labels: '{alertname="KioscSlowChanges"}', value: 1}]}

  - name: KioscLeaderChanges
    interval: 1m
    input_series:
      - {series: 'kiosc_raft_leader_changes_total{instance="m1"}', values: 1+0x29 2+0x10 2+1x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 40m, exp_samples: []} # one after an upgrade
      - {expr: *firing, eval_time: 55m, exp_samples: [{labels: '{alertname="KioscLeaderChanges"}', value: 1}]}

  - name: KioscNoSnapshots
    interval: 1m
    input_series:
      - {series: 'kiosc_raft_last_index{instance="m1"}', values: 0+1000x100}
      - {series: 'kiosc_raft_snapshot_index{instance="m1"}', values: 0+1000x20 20000+0x80}
    promql_expr_test:
      - {expr: *firing, eval_time: 60m, exp_samples: []}
      - {expr: *firing, eval_time: 95m, exp_samples: [{labels: '{alertname="KioscNoSnapshots"}', value: 1}]}

  - name: KioscQueueFills
    interval: 1m
    input_series:
      - {series: 'kiosc_raft_proposals{instance="m1"}', values: 10+0x30}
      - {series: 'kiosc_raft_proposals_limit{instance="m1"}', values: 4096+0x30}
      - {series: 'kiosc_actions_pending{instance="m1"}', values: 100+0x30}
      - {series: 'kiosc_actions_pending_limit{instance="m1"}', values: 256+0x30}
      - {series: 'kiosc_http_connections{instance="m1"}', values: 6000+0x9 8000+0x20}
      - {series: 'kiosc_http_connections_limit{instance="m1"}', values: 8192+0x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 11m, exp_samples: []}
      - {expr: *firing, eval_time: 13m, exp_samples: [{labels: '{alertname="KioscQueueFills"}', value: 1}]}

  - name: KioscErrors
    interval: 1m
    input_series:
      - {series: 'kiosc_http_requests_total{instance="m1", kind="page", code="200"}', values: 0+90x60}
      - {series: 'kiosc_http_requests_total{instance="m1", kind="page", code="500"}', values: 0+0x20 0+10x40}
      - {series: 'kiosc_http_requests_total{instance="m1", kind="app", code="502"}', values: 0+500x60}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m, exp_samples: []} # what apps answer doesn't count
      - {expr: *firing, eval_time: 40m, exp_samples: [{labels: '{alertname="KioscErrors"}', value: 1}]}

  - name: KioscDiskNearlyFull
    interval: 1m
    input_series:
      - {series: 'kiosc_disk_level{instance="m1"}', values: 0+0x9 1+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - {expr: *firing, eval_time: 16m, exp_samples: [{labels: '{alertname="KioscDiskNearlyFull"}', value: 1}]}

  - name: KioscDiskFull
    interval: 1m
    input_series:
      - {series: 'kiosc_disk_level{instance="m1"}', values: 0+0x9 2+0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 12m, exp_samples: [{labels: '{alertname="KioscDiskFull"}', value: 1}]}

  - name: KioscDiskFillsUp
    interval: 10m
    input_series: # a terabyte, of which first 1 GB a day goes, then 240 GB
      - {series: 'kiosc_disk_free_bytes{instance="m1"}', values: 900000000000-7000000x36 899750000000-1670000000x60}
    promql_expr_test:
      - {expr: *firing, eval_time: 6h, exp_samples: []}
      - {expr: *firing, eval_time: 14h, exp_samples: [{labels: '{alertname="KioscDiskFillsUp"}', value: 1}]}

  - name: KioscNodeCertificate
    interval: 1m
    input_series: # it ends in two days and an hour
      - {series: 'kiosc_certificate_expiry_timestamp_seconds{instance="m1", certificate="node"}', values: 176400+0x150}
    promql_expr_test:
      - {expr: *firing, eval_time: 118m, exp_samples: []}
      - {expr: *firing, eval_time: 122m, exp_samples: [{labels: '{alertname="KioscNodeCertificate"}', value: 1}]}

  - name: KioscWebCertificate
    interval: 1m
    input_series: # it ends in two weeks and an hour
      - {series: 'kiosc_certificate_expiry_timestamp_seconds{instance="m1", certificate="web"}', values: 1213200+0x90}
    promql_expr_test:
      - {expr: *firing, eval_time: 60m, exp_samples: []}
      - {expr: *firing, eval_time: 61m, exp_samples: [{labels: '{alertname="KioscWebCertificate"}', value: 1}]}

  - name: KioscCACertificate
    interval: 1m
    input_series: # it ends in 180 days and an hour
      - {series: 'kiosc_certificate_expiry_timestamp_seconds{instance="m1", certificate="ca"}', values: 15555600+0x90}
    promql_expr_test:
      - {expr: *firing, eval_time: 60m, exp_samples: []}
      - {expr: *firing, eval_time: 61m, exp_samples: [{labels: '{alertname="KioscCACertificate"}', value: 1}]}

  - name: KioscBackupOld
    interval: 1m
    input_series: # the last one was taken two days ago, but for an hour, and one on another manager earlier
      - {series: 'kiosc_backup_last_timestamp_seconds{instance="m1"}', values: -169200+0x150}
      - {series: 'kiosc_backup_last_timestamp_seconds{instance="m2"}', values: -300000+0x150}
    promql_expr_test:
      - {expr: *firing, eval_time: 118m, exp_samples: []}
      - {expr: *firing, eval_time: 122m, exp_samples: [{labels: '{alertname="KioscBackupOld"}', value: 1}]}

  - name: KioscStoreUnavailable
    interval: 1m
    input_series: # m2 belongs to a site that does not use the store
      - {series: 'kiosc_store_available{instance="m1"}', values: 1+0x9 0+0x30}
      - {series: 'kiosc_store_needed{instance="m1"}', values: 1+0x40}
      - {series: 'kiosc_store_available{instance="m2"}', values: 0+0x40}
      - {series: 'kiosc_store_needed{instance="m2"}', values: 0+0x40}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m, exp_samples: []}
      - {expr: *firing, eval_time: 21m, exp_samples: [{labels: '{alertname="KioscStoreUnavailable"}', value: 1}]}

  - name: KioscStoreFull
    interval: 1m
    input_series: # m2 uses S3
      - {series: 'kiosc_store_free_bytes{instance="m1"}', values: 50+0x9 4+0x30}
      - {series: 'kiosc_store_size_bytes{instance="m1"}', values: 100+0x40}
      - {series: 'kiosc_store_free_bytes{instance="m2"}', values: 0+0x40}
      - {series: 'kiosc_store_size_bytes{instance="m2"}', values: 0+0x40}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m, exp_samples: []}
      - {expr: *firing, eval_time: 26m, exp_samples: [{labels: '{alertname="KioscStoreFull"}', value: 1}]}

  - name: KioscSnapshotOld
    interval: 1m
    input_series: # the schedule is turned off after 200 minutes
      - {series: 'kiosc_snapshot_age_seconds{instance="m1"}', values: 0+60x250}
      - {series: 'kiosc_snapshot_interval_seconds{instance="m1"}', values: 3600+0x199 0+0x50}
    promql_expr_test:
      - {expr: *firing, eval_time: 179m, exp_samples: []}
      - {expr: *firing, eval_time: 182m, exp_samples: [{labels: '{alertname="KioscSnapshotOld"}', value: 1}]}
      - {expr: *firing, eval_time: 210m, exp_samples: []}

  - name: KioscSnapshotMissing
    interval: 1m
    input_series:
      - {series: 'kiosc_volumes_without_snapshot{instance="m1"}', values: 0+0x9 1+0x150}
      - {series: 'kiosc_snapshot_interval_seconds{instance="m1"}', values: 3600+0x160}
    promql_expr_test:
      - {expr: *firing, eval_time: 129m, exp_samples: []}
      - {expr: *firing, eval_time: 131m, exp_samples: [{labels: '{alertname="KioscSnapshotMissing"}', value: 1}]}

  - name: KioscNotRecoverable
    interval: 1m
    input_series:
      - {series: 'kiosc_recoverable{instance="m1"}', values: 1+0x9 0+0x1600}
    promql_expr_test:
      - {expr: *firing, eval_time: 26h, exp_samples: []}
      - {expr: *firing, eval_time: 26h15m, exp_samples: [{labels: '{alertname="KioscNotRecoverable"}', value: 1}]}

  - name: KioscWarnings
    interval: 1m
    input_series:
      - {series: 'kiosc_warnings{instance="m1"}', values: 0+0x60}
      - {series: 'kiosc_node_warnings{instance="m1", node="host-1"}', values: 0+0x9 1+0x50}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m, exp_samples: []}
      - {expr: *firing, eval_time: 26m, exp_samples: [{labels: '{alertname="KioscWarnings"}', value: 1}]}

  - name: KioscTaskFails
    interval: 1m
    input_series:
      - {series: 'kiosc_task_last_failed{instance="m1", task="backup"}', values: 0+0x9 1+0x50}
      - {series: 'kiosc_task_last_failed{instance="m1", task="check"}', values: 0+0x60}
    promql_expr_test:
      - {expr: *firing, eval_time: 39m, exp_samples: []}
      - {expr: *firing, eval_time: 41m, exp_samples: [{labels: '{alertname="KioscTaskFails"}', value: 1}]}

  - name: KioscDockerHostAway
    interval: 1m
    input_series:
      - {series: 'kiosc_nodes{instance="m1", health="down", availability="active"}', values: 0+0x9 1+0x20}
      - {series: 'kiosc_nodes{instance="m1", health="down", availability="drain"}', values: 1+0x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 11m, exp_samples: []} # one that is being drained may be away
      - {expr: *firing, eval_time: 13m, exp_samples: [{labels: '{alertname="KioscDockerHostAway"}', value: 1}]}

  - name: KioscNoPlace
    interval: 1m
    input_series:
      - {series: 'kiosc_containers_unplaced{instance="m1", reason="memory"}', values: 0+0x4 1+0x5 0+0x5 2+0x20}
      - {series: 'kiosc_containers_unplaced{instance="m2", reason="memory"}', values: 0+0x36}
    promql_expr_test:
      - {expr: *firing, eval_time: 25m, exp_samples: []} # what finds a place after a while is no reason
      - {expr: *firing, eval_time: 28m, exp_samples: [{labels: '{alertname="KioscNoPlace"}', value: 1}]}

  - name: KioscNoFigures
    interval: 1m
    input_series:
      - {series: 'kiosc_node_figures_timestamp_seconds{instance="m1", node="host-1"}', values: 0+60x10 600+0x30}
      - {series: 'kiosc_node_active_containers{instance="m1", node="host-1"}', values: 3+0x40}
      - {series: 'kiosc_node_active_containers{instance="m2", node="host-1"}', values: 3+0x40}
      - {series: 'kiosc_node_figures_timestamp_seconds{instance="m1", node="idle"}', values: 0+0x40}
      - {series: 'kiosc_node_active_containers{instance="m1", node="idle"}', values: 0+0x40}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m, exp_samples: []}
      - {expr: *firing, eval_time: 27m, exp_samples: [{labels: '{alertname="KioscNoFigures"}', value: 1}]}

  - name: KioscPasswordsGuessed
    interval: 1m
    input_series: # over all managers
      - {series: 'kiosc_login_attempts_total{instance="m1", result="right"}', values: 0+100x40}
      - {series: 'kiosc_login_attempts_total{instance="m1", result="wrong"}', values: 0+5x10 50+20x30}
      - {series: 'kiosc_login_attempts_total{instance="m2", result="slowed"}', values: 0+0x10 0+20x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 25m, exp_samples: [{labels: '{alertname="KioscPasswordsGuessed"}', value: 1}]}
