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
	{"Now", []panel{
		{title: "Managers ready", stat: true, queries: one(`sum(kiosc_ready)`)},
		{title: "Leaders", stat: true, queries: one(`sum(kiosc_raft_leading)`),
			about: "One, but for a moment while another is elected."},
		{title: "Docker hosts ready", stat: true,
			queries: one(`max(kiosc_nodes{health="ready", availability="active"})`)},
		{title: "Apps running", stat: true, queries: one(`max(kiosc_containers{state="running"})`)},
		{title: "Visitors' streams", stat: true, queries: one(`sum(kiosc_proxy_streams)`)},
		{title: "Warnings", stat: true, queries: one(`sum(kiosc_warnings) + sum(max by (node) (kiosc_node_warnings))`),
			about: "kiosc cluster status shows them."},
	}},
	{"Visitors", []panel{
		{title: "Requests a second", unit: "reqps", queries: each(
			`sum by (kind, code) (rate(kiosc_http_requests_total{instance=~"$managers"}[$__rate_interval]))`,
			"{{kind}} {{code}}")},
		{title: "Time to the head of an answer, 99 of 100", unit: "s", queries: each(
			`histogram_quantile(0.99, sum by (kind, le) (rate(`+
				`kiosc_http_answer_seconds_bucket{instance=~"$managers"}[$__rate_interval])))`, "{{kind}}"),
			about: "Apps take their own time; pages and API should stay below a second."},
		{title: "Open streams and connections", queries: []query{
			{`sum(kiosc_proxy_streams{instance=~"$managers"})`, "exchanges with apps"},
			{`sum(kiosc_proxy_upgraded_streams{instance=~"$managers"})`, "of those, WebSockets"},
			{`sum(kiosc_http_connections{instance=~"$managers"})`, "connections of clients"},
		}},
		{title: "Bytes to and from apps", unit: "Bps", queries: []query{
			{`sum(rate(kiosc_proxy_received_bytes_total{instance=~"$managers"}[$__rate_interval]))`, "to apps"},
			{`sum(rate(kiosc_proxy_sent_bytes_total{instance=~"$managers"}[$__rate_interval]))`, "from apps"},
		}},
		{title: "Logins a minute", queries: each(
			`sum by (result) (rate(kiosc_login_attempts_total{instance=~"$managers"}[$__rate_interval])) * 60`,
			"{{result}}")},
		{title: "Lines of logs a second", queries: []query{
			{`sum(rate(kiosc_log_lines_stored_total{instance=~"$managers"}[$__rate_interval]))`, "stored"},
			{`sum(rate(kiosc_log_lines_left_out_total{instance=~"$managers"}[$__rate_interval]))`, "left out"},
		}},
	}},
	{"Managers and Raft", []panel{
		{title: "Changes a second", queries: each(
			`sum by (result) (rate(kiosc_raft_proposal_seconds_count{instance=~"$managers"}[$__rate_interval]))`,
			"{{result}}")},
		{title: "Time of a change, 99 of 100", unit: "s", queries: []query{
			{`histogram_quantile(0.99, sum by (instance, le) (rate(` +
				`kiosc_raft_proposal_seconds_bucket{instance=~"$managers"}[$__rate_interval])))`, "by {{instance}}"},
			{`histogram_quantile(0.99, sum by (le) (rate(kiosc_raft_commit_seconds_bucket[$__rate_interval])))`,
				"at the leader"},
		}, about: "Slow disks or a slow network between managers show here first."},
		{title: "Entries behind the foremost manager", queries: each(
			`scalar(max(kiosc_raft_applied_index)) - kiosc_raft_applied_index{instance=~"$managers"}`, "{{instance}}")},
		{title: "Changes of the leader in an hour", queries: each(
			`increase(kiosc_raft_leader_changes_total{instance=~"$managers"}[1h])`, "{{instance}}")},
		{title: "Raft log and snapshot", unit: "bytes", queries: []query{
			{`kiosc_raft_log_size_bytes{instance=~"$managers"}`, "log of {{instance}}"},
			{`kiosc_raft_snapshot_size_bytes{instance=~"$managers"}`, "snapshot of {{instance}}"},
		}},
		{title: "Entries since the last snapshot", queries: each(
			`kiosc_raft_last_index{instance=~"$managers"} - kiosc_raft_snapshot_index{instance=~"$managers"}`,
			"{{instance}}"), about: "A snapshot is taken after some 4,000."},
		{title: "Queues, of what they hold", unit: "percentunit", queries: []query{
			{`kiosc_raft_proposals{instance=~"$managers"} / kiosc_raft_proposals_limit`, "changes, {{instance}}"},
			{`kiosc_http_connections{instance=~"$managers"} / kiosc_http_connections_limit`, "clients, {{instance}}"},
			{`max(kiosc_actions_pending) / max(kiosc_actions_pending_limit)`, "actions of containers"},
		}},
		{title: "Memory of managers", unit: "bytes", queries: each(
			`process_resident_memory_bytes{instance=~"$managers"} and kiosc_ready`, "{{instance}}")},
	}},
	{"Containers and Docker hosts", []panel{
		{title: "Containers", queries: each(`max by (state) (kiosc_containers)`, "{{state}}")},
		{title: "Actions an hour", queries: each(
			`sum by (action, result) (increase(kiosc_actions_total[1h]))`, "{{action}} {{result}}")},
		{title: "Orders a minute", queries: each(
			`sum by (action) (rate(kiosc_orders_total[$__rate_interval])) * 60`, "{{action}}")},
		{title: "Containers without a Docker host, by reason", queries: each(
			`sum by (reason) (kiosc_containers_unplaced) > 0`, "{{reason}}"),
			about: "Their pages say more, host by host."},
		{title: "Active containers", queries: each(`max by (node) (kiosc_node_active_containers)`, "{{node}}")},
		{title: "Reserved of a host's memory", unit: "percentunit", queries: each(
			`max by (node) (kiosc_node_reserved_memory_bytes / kiosc_node_memory_bytes)`, "{{node}}")},
		{title: "Reserved of a host's CPUs", unit: "percentunit", queries: each(
			`max by (node) (kiosc_node_reserved_cpus / kiosc_node_cpus)`, "{{node}}")},
		{title: "Since a host was heard of", unit: "s", queries: each(
			`time() - max by (node) (kiosc_node_last_contact_timestamp_seconds)`, "{{node}}")},
		{title: "Left of a host's lease", unit: "s", queries: each(
			`max by (node) (kiosc_node_lease_expiry_timestamp_seconds) - time()`, "{{node}}"),
			about: "A host that hears of no manager serves visitors until then."},
		{title: "Age of a host's figures", unit: "s", queries: each(
			`time() - max by (node) (kiosc_node_figures_timestamp_seconds)`, "{{node}}")},
	}},
	{"Disks", []panel{
		{title: "Free on managers", unit: "percentunit", queries: each(
			`kiosc_disk_free_bytes{instance=~"$managers"} / kiosc_disk_size_bytes`, "{{instance}}")},
		{title: "Free for Docker's data", unit: "percentunit", queries: each(
			`min by (node) (kiosc_node_disk_free_bytes / kiosc_node_disk_size_bytes)`, "{{node}}")},
	}},
	{"Upkeep", []panel{
		{title: "Since the last backup", unit: "s", queries: one(
			`time() - (max(kiosc_backup_last_timestamp_seconds) > 0)`)},
		{title: "Snapshot age", unit: "s", queries: one(`max(kiosc_snapshot_age_seconds)`)},
		{title: "Volumes without a snapshot", queries: one(`max(kiosc_volumes_without_snapshot)`)},
		{title: "Content store available", queries: each(
			`kiosc_store_available{instance=~"$managers"}`, "{{instance}}")},
		{title: "Periodic tasks that fail", queries: each(`max by (task) (kiosc_task_last_failed) > 0`, "{{task}}")},
		{title: "How long tasks take", unit: "s", queries: each(
			`max by (task) (kiosc_task_last_duration_seconds)`, "{{task}}")},
		{title: "Until certificates end", unit: "s", queries: each(
			`min by (certificate) (kiosc_certificate_expiry_timestamp_seconds{instance=~"$managers"}) - time()`,
			"{{certificate}}")},
		{title: "Events in the timeline, an hour", queries: one(`delta(max(kiosc_timeline_last_event)[1h:])`)},
		{title: "Versions", queries: each(`count by (version) (kiosc_build_info)`, "{{version}}")},
	}},
}
