package main

// panel is one plot, or one number for stat.
type panel struct {
	title   string
	unit    string // as Grafana names it; empty for plain numbers
	stat    bool
	queries []query
	about   string // what to think of it, for who hovers over the title; empty for nothing
}

// query is one in PromQL, with the name of its lines. $managers are those chosen at the top of the page.
type query struct{ promql, legend string }

// row is a part of the page, with a heading.
type row struct {
	title  string
	panels []panel
}

func one(promql string) []query { return []query{{promql, ""}} }

func each(promql, legend string) []query { return []query{{promql, legend}} }

var rows = []row{
	{"Overview", []panel{
		{title: "Managers ready", stat: true, queries: one(`sum(kiosc_ready)`)},
		{title: "Leaders", stat: true, queries: one(`sum(kiosc_raft_leading)`),
			about: "Should be 1, except briefly during an election."},
		{title: "Docker hosts ready", stat: true,
			queries: one(`max(kiosc_nodes{health="ready", availability="active"})`)},
		{title: "Apps running", stat: true, queries: one(`max(kiosc_containers{state="running"})`)},
		{title: "Open app streams", stat: true, queries: one(`sum(kiosc_proxy_streams)`)},
		{title: "Warnings", stat: true, queries: one(`sum(kiosc_warnings) + sum(max by (node) (kiosc_node_warnings))`),
			about: "Run kiosc cluster status for details."},
	}},
	{"Traffic", []panel{
		{title: "Request rate", unit: "reqps", queries: each(
			`sum by (kind, code) (rate(kiosc_http_requests_total{instance=~"$managers"}[$__rate_interval]))`,
			"{{kind}} {{code}}")},
		{title: "Time to first byte (p99)", unit: "s", queries: each(
			`histogram_quantile(0.99, sum by (kind, le) (rate(`+
				`kiosc_http_answer_seconds_bucket{instance=~"$managers"}[$__rate_interval])))`, "{{kind}}"),
			about: "App latency varies. The web UI and API should stay below 1 second."},
		{title: "Open streams and connections", queries: []query{
			{`sum(kiosc_proxy_streams{instance=~"$managers"})`, "app streams"},
			{`sum(kiosc_proxy_upgraded_streams{instance=~"$managers"})`, "WebSockets (subset)"},
			{`sum(kiosc_http_connections{instance=~"$managers"})`, "client connections"},
		}},
		{title: "App throughput", unit: "Bps", queries: []query{
			{`sum(rate(kiosc_proxy_received_bytes_total{instance=~"$managers"}[$__rate_interval]))`, "to apps"},
			{`sum(rate(kiosc_proxy_sent_bytes_total{instance=~"$managers"}[$__rate_interval]))`, "from apps"},
		}},
		{title: "Logins per minute", queries: each(
			`sum by (result) (rate(kiosc_login_attempts_total{instance=~"$managers"}[$__rate_interval])) * 60`,
			"{{result}}")},
		{title: "Log lines per second", queries: []query{
			{`sum(rate(kiosc_log_lines_stored_total{instance=~"$managers"}[$__rate_interval]))`, "stored"},
			{`sum(rate(kiosc_log_lines_left_out_total{instance=~"$managers"}[$__rate_interval]))`, "dropped"},
		}},
	}},
	{"Managers and Raft", []panel{
		{title: "Writes per second", queries: each(
			`sum by (result) (rate(kiosc_raft_proposal_seconds_count{instance=~"$managers"}[$__rate_interval]))`,
			"{{result}}")},
		{title: "Write latency (p99)", unit: "s", queries: []query{
			{`histogram_quantile(0.99, sum by (instance, le) (rate(` +
				`kiosc_raft_proposal_seconds_bucket{instance=~"$managers"}[$__rate_interval])))`, "via {{instance}}"},
			{`histogram_quantile(0.99, sum by (le) (rate(kiosc_raft_commit_seconds_bucket[$__rate_interval])))`,
				"leader commit"},
		}, about: "The first sign of slow disks or a slow network between managers."},
		{title: "Replication lag (entries)", queries: each(
			`scalar(max(kiosc_raft_applied_index)) - kiosc_raft_applied_index{instance=~"$managers"}`, "{{instance}}")},
		{title: "Leader changes per hour", queries: each(
			`increase(kiosc_raft_leader_changes_total{instance=~"$managers"}[1h])`, "{{instance}}")},
		{title: "Raft log and snapshot", unit: "bytes", queries: []query{
			{`kiosc_raft_log_size_bytes{instance=~"$managers"}`, "log of {{instance}}"},
			{`kiosc_raft_snapshot_size_bytes{instance=~"$managers"}`, "snapshot of {{instance}}"},
		}},
		{title: "Entries since the last snapshot", queries: each(
			`kiosc_raft_last_index{instance=~"$managers"} - kiosc_raft_snapshot_index{instance=~"$managers"}`,
			"{{instance}}"), about: "A snapshot is taken about every 4,000 entries."},
		{title: "Queue utilization", unit: "percentunit", queries: []query{
			{`kiosc_raft_proposals{instance=~"$managers"} / kiosc_raft_proposals_limit`, "writes, {{instance}}"},
			{`kiosc_http_connections{instance=~"$managers"} / kiosc_http_connections_limit`, "clients, {{instance}}"},
			{`max(kiosc_actions_pending) / max(kiosc_actions_pending_limit)`, "container actions"},
		}},
		{title: "Manager memory", unit: "bytes", queries: each(
			`process_resident_memory_bytes{instance=~"$managers"} and kiosc_ready`, "{{instance}}")},
	}},
	{"Containers and Docker hosts", []panel{
		{title: "Containers", queries: each(`max by (state) (kiosc_containers)`, "{{state}}")},
		{title: "Actions per hour", queries: each(
			`sum by (action, result) (increase(kiosc_actions_total[1h]))`, "{{action}} {{result}}")},
		{title: "Agent orders per minute", queries: each(
			`sum by (action) (rate(kiosc_orders_total[$__rate_interval])) * 60`, "{{action}}")},
		{title: "Unscheduled containers by reason", queries: each(
			`sum by (reason) (kiosc_containers_unplaced) > 0`, "{{reason}}"),
			about: "Each container's page lists the reason for every host."},
		{title: "Active containers", queries: each(`max by (node) (kiosc_node_active_containers)`, "{{node}}")},
		{title: "Reserved memory", unit: "percentunit", queries: each(
			`max by (node) (kiosc_node_reserved_memory_bytes / kiosc_node_memory_bytes)`, "{{node}}")},
		{title: "Reserved CPUs", unit: "percentunit", queries: each(
			`max by (node) (kiosc_node_reserved_cpus / kiosc_node_cpus)`, "{{node}}")},
		{title: "Time since last contact", unit: "s", queries: each(
			`time() - max by (node) (kiosc_node_last_contact_timestamp_seconds)`, "{{node}}")},
		{title: "Remaining host lease", unit: "s", queries: each(
			`max by (node) (kiosc_node_lease_expiry_timestamp_seconds) - time()`, "{{node}}"),
			about: "A host that loses contact with the managers keeps serving apps until its lease expires."},
		{title: "Age of usage metrics", unit: "s", queries: each(
			`time() - max by (node) (kiosc_node_figures_timestamp_seconds)`, "{{node}}")},
	}},
	{"Disks", []panel{
		{title: "Free space on managers", unit: "percentunit", queries: each(
			`kiosc_disk_free_bytes{instance=~"$managers"} / kiosc_disk_size_bytes`, "{{instance}}")},
		{title: "Free space on Docker hosts", unit: "percentunit", queries: each(
			`min by (node) (kiosc_node_disk_free_bytes / kiosc_node_disk_size_bytes)`, "{{node}}")},
	}},
	{"Maintenance", []panel{
		{title: "Backup age", unit: "s", queries: one(
			`time() - (max(kiosc_backup_last_timestamp_seconds) > 0)`)},
		{title: "Snapshot age", unit: "s", queries: one(`max(kiosc_snapshot_age_seconds)`)},
		{title: "Volumes without a snapshot", queries: one(`max(kiosc_volumes_without_snapshot)`)},
		{title: "Content store available", queries: each(
			`kiosc_store_available{instance=~"$managers"}`, "{{instance}}")},
		{title: "Failing periodic tasks", queries: each(`max by (task) (kiosc_task_last_failed) > 0`, "{{task}}")},
		{title: "Task duration", unit: "s", queries: each(
			`max by (task) (kiosc_task_last_duration_seconds)`, "{{task}}")},
		{title: "Time until certificate expiry", unit: "s", queries: each(
			`min by (certificate) (kiosc_certificate_expiry_timestamp_seconds{instance=~"$managers"}) - time()`,
			"{{certificate}}")},
		{title: "Timeline events per hour", queries: one(`delta(max(kiosc_timeline_last_event)[1h:])`)},
		{title: "Versions", queries: each(`count by (version) (kiosc_build_info)`, "{{version}}")},
	}},
}
