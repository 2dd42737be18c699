//go:build linux

package settings

import (
	"os"
	"time"

	"kiosc/agent/engine"
	"kiosc/agent/firewall"
	"kiosc/cluster/consensus"
	"kiosc/cluster/datamount"
	"kiosc/cluster/notation"
	"kiosc/cluster/pki"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/control/install"
	"kiosc/manager/control/lifecycle"
	"kiosc/manager/control/snapshots"
	"kiosc/manager/control/usage"
	"kiosc/manager/node/contentstore"
	"kiosc/manager/node/disk"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/files"
	"kiosc/manager/service/people"
	"kiosc/manager/service/projects"
	"kiosc/manager/service/sharing"
	"kiosc/manager/service/site"
	"kiosc/manager/service/upstream"
	"kiosc/proxy"
)

const (
	day = 24 * time.Hour
	// century is the longest time that can be given in days.
	century = 36_500
	week    = 7 * 24 * 60 // in minutes

	// The modes of a site, as SODAR names them.
	modeSource = "SOURCE"
	modeTarget = "TARGET"
)

// table has all settings, in the order of the documentation. The first sentence of a setting's text is also the flag's.
func (v *Values) table() []Section {
	m := &v.Manager
	v.Name, _ = os.Hostname()
	clusterListen := "0.0.0.0:7443"
	shutdownDelay, shutdownTimeout, agentTimeout := 5*time.Second, 30*time.Second, 20*time.Second
	if v.of == Dev {
		clusterListen = "127.0.0.1:0"
		shutdownDelay, shutdownTimeout, agentTimeout = 0, 0, 0
	}
	return []Section{{
		Title: "Node", Of: Manager | Agent | Dev,
		Settings: []Setting{
			{"KIOSC_NAME", "name", Node, text(&v.Name, "").like("m1"),
				"Name of this node. Defaults to the hostname, and must be unique among managers and among agents."},
			v.dataDir(),
			{"KIOSC_LOG_LEVEL", "log-level", Node, parsed(&v.LogLevel, "word", "info", logLevel),
				"Log level: `debug`, `info`, `warn` or `error`."},
			{"KIOSC_LOG_FORMAT", "log-format", Node, oneOf(&v.LogFormat, LogText, LogText, LogJSON),
				"Log format: `text` or `json`. With `json`, each line is one object."},
		},
	}, {
		Title: "Joining a cluster", Of: Manager | Agent,
		About: "These apply to a node's first start, and to an agent whose certificate has expired. Remove the token " +
			"afterward.",
		Settings: []Setting{
			{"KIOSC_JOIN", "join", Node,
				list(&v.Join, "host:port", asIs).like("m1.example.org:7443,m2.example.org:7443"),
				"Comma-separated cluster addresses of managers to join. One is enough."},
			{"KIOSC_JOIN_TOKEN", "token", Node, once(secret(&v.JoinToken)).like("kioscjoin-1-…"),
				"Join token from `kiosc join-token`. Managers and agents have separate tokens."},
		},
	}, {
		Title: "Creating a cluster", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_BOOTSTRAP", "bootstrap", Node, truth(&m.Bootstrap, false),
				"Create a cluster if the data directory has none. Set this on the first manager only."},
			{"KIOSC_ADMIN_PASSWORD", "", Node, once(secret(&m.AdminPassword)).like("choose-a-long-one"),
				"Initial password of the user `admin`, read only when the cluster is created. If unset, run `kiosc " +
					"user passwd admin`."},
		},
	}, {
		Title: "Web server", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_LISTEN", "listen", Node, address(&m.Listen, "127.0.0.1:8080"),
				"Listen address for browsers and API clients. Use TLS if it is reachable from other machines."},
			{"KIOSC_URL", "url", Site,
				pasted(parsed(&m.Web.Site, "url", "", proxy.ParseSite), notation.URL).like("https://kiosc.example.org"),
				"Public URL of the site. With `https`, users can log in only at this URL and only over TLS."},
			{"KIOSC_SEPARATE_APP_ORIGIN", "separate-app-origin", Site,
				truth(&m.Web.SeparateApps, false).titled("Separate origin for apps"),
				"Serve apps from a second port, so that they cannot act as their visitors. Browsers must reach that " +
					"port, by default the site's port plus 1000. New sites turn it on, and resetting it turns it off. " +
					"Has no effect with `KIOSC_APP_ORIGIN_URL` or `KIOSC_APP_DOMAIN`."},
			{"KIOSC_APP_LISTEN", "app-listen", Node, address(&m.AppListen, "").like("127.0.0.1:9080"),
				"Listen address of the apps' origin. Defaults to `KIOSC_LISTEN` with its port plus 1000."},
			{"KIOSC_APP_ORIGIN_URL", "app-origin-url", Site,
				pasted(parsed(&m.Web.AppURL, "url", "", appURL), notation.URL).like("https://kiosc-apps.example.org"),
				"Public URL from which all apps are served, with a second host name or port. Requires `KIOSC_URL`. " +
					"`KIOSC_APP_DOMAIN` takes precedence."},
			{"KIOSC_APP_DOMAIN", "app-domain", Site, text(&v.appDomain, "").like("apps.example.org"),
				"Parent domain for serving each app on a separate subdomain. Requires `KIOSC_URL`."},
			{"KIOSC_TRUSTED_PROXIES", "trusted-proxies", Site,
				list(&m.Web.TrustedProxies, "prefix", proxy.ParseProxy).like("127.0.0.1"),
				"IP addresses or CIDR ranges of trusted reverse proxies. Kiosc honors their `X-Forwarded-For`, " +
					"`X-Forwarded-Proto` and `X-Forwarded-Host` headers."},
			{"KIOSC_SHUTDOWN_DELAY", "shutdown-delay", Node, span(&m.ShutdownDelay, shutdownDelay, 0, time.Hour),
				"Time that a stopping manager keeps serving while `/readyz` returns 503. This lets load balancers " +
					"remove it first. Defaults to 0 for `kiosc dev`."},
			{"KIOSC_SHUTDOWN_TIMEOUT", "shutdown-timeout", Node, span(&m.ShutdownTimeout, shutdownTimeout, 0, day),
				"Time that in-flight requests get to finish after the shutdown delay. Defaults to 0 for `kiosc dev`. " +
					"Delay plus timeout must be at least 20 seconds below the service manager's limit, such as " +
					"`TimeoutStopSec=`."},
		},
	}, {
		Title: "TLS", Of: Manager | Dev,
		About: "See [HTTPS](install.md#https).",
		Settings: []Setting{
			{"KIOSC_TLS_CERT", "tls-cert", Node, text(&m.Web.CertFile, "").like("/etc/kiosc/tls.crt"),
				"PEM file with the TLS certificate chain. Without a certificate, the manager serves plain HTTP."},
			{"KIOSC_TLS_KEY", "tls-key", Node, text(&m.Web.KeyFile, "").like("/etc/kiosc/tls.key"),
				"PEM file with the TLS private key. The manager's user must be able to read the key and the " +
					"certificate."},
			{"KIOSC_TLS_SELF_SIGNED", "tls-self-signed", Node, truth(&m.Web.SelfSigned, false),
				"Use a self-signed certificate if no other is configured. Browsers show a warning. For the CLI, set " +
					"`KIOSC_CA_FILE` to `web.crt` in the data directory."},
			{"KIOSC_HTTP_LISTEN", "http-listen", Node, address(&m.HTTPListen, "").like("0.0.0.0:80"),
				"Listen address that redirects HTTP to HTTPS. Requires an `https` URL in `KIOSC_URL`."},
		},
	}, {
		Title: "ACME certificates", Of: Manager | Dev,
		About: "Managers can obtain and renew certificates automatically from Let's Encrypt or another ACME " +
			"certificate authority (CA). See [HTTPS](install.md#https).",
		Settings: []Setting{
			{"KIOSC_ACME_DIRECTORY", "acme-directory", Site,
				text(&m.Web.ACME.Directory, "").like("https://acme-v02.api.letsencrypt.org/directory"),
				"URL of the CA's ACME directory. Requires `KIOSC_URL` and replaces `KIOSC_TLS_CERT`."},
			{"KIOSC_ACME_ACCEPT_TERMS", "acme-accept-terms", Site, truth(&m.Web.ACME.Terms, false),
				"Accept the CA's terms of service."},
			{"KIOSC_ACME_EMAIL", "acme-email", Site, email(&m.Web.ACME.Email).like("kiosc@example.org"),
				"Contact email address for the ACME account."},
			{"KIOSC_ACME_PROFILE", "acme-profile", Site, text(&m.Web.ACME.Profile, "").like("shortlived"),
				"Certificate profile to request. If unset, the CA chooses."},
			{"KIOSC_ACME_DNS_HOOK", "acme-dns-hook", Node,
				text(&m.Web.ACME.Hook, "").like("/usr/local/bin/kiosc-dns"),
				"Executable that creates the DNS records for DNS-01 challenges. Required with `KIOSC_APP_DOMAIN`. If " +
					"unset, the CA must reach the managers on port 443 or 80."},
			{"KIOSC_ACME_CA_FILE", "acme-ca-file", Node,
				authorities(&m.Web.ACME.Roots).like("/etc/kiosc/acme-ca.pem"),
				"PEM file of CAs to trust for the ACME server. Defaults to the system's CAs."},
			{"KIOSC_ACME_EAB_KEY_ID", "acme-eab-key-id", Site, text(&m.Web.ACME.KeyID, "").like("kid-1"),
				"Key ID for external account binding (EAB), if the CA requires it."},
			{"KIOSC_ACME_EAB_KEY", "acme-eab-key-file", Site,
				secret(&v.acmeKey).like("as-the-authority-shows-it"), "HMAC key for external account binding (EAB)."},
		},
	}, {
		Title: "Cluster", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_CLUSTER_LISTEN", "cluster-listen", Node, address(&m.ClusterListen, clusterListen),
				"Listen address for agents and other managers. `kiosc dev` uses a free port on 127.0.0.1."},
			{"KIOSC_ADVERTISE", "advertise", Node, reachable(&m.Advertise).like("m1.example.org:7443"),
				"Cluster address to advertise to other nodes. Defaults to this machine's first IP address."},
			{"KIOSC_CERT_LIFE", "cert-life", Node, span(&m.CertLife, pki.DefaultLife, time.Minute, forever),
				"Lifetime of node certificates. They are renewed halfway through it."},
			{"KIOSC_MIN_FREE_DISK", "min-free-disk", Node,
				parsed(&m.DiskMark, "size", disk.DefaultMark.String(), disk.ParseMark),
				"Minimum free disk space for the data directory. Below it, uploads are rejected and app log lines " +
					"are dropped. Specify a percentage, a size or both (the smaller applies)."},
			{"KIOSC_RAFT_MULTIPLIER", "raft-multiplier", Site,
				number(&m.RaftMultiplier, 1, 1, consensus.MaxMultiplier),
				"Multiplier for Raft timeouts, for slow machines and networks. At 1, a failed leader is replaced in " +
					"about a second and pauses of half a second are tolerated. Both times scale with the value."},
			{"KIOSC_RAFT_LOG", "raft-log", Node,
				oneOf(&m.RaftLog, consensus.LogBolt, consensus.LogBolt, consensus.LogWAL),
				"Raft log backend for a new data directory: `boltdb` or `wal`. `wal` is faster under heavy write " +
					"load."},
			{"KIOSC_RAFT_COMMIT_HINTS", "raft-commit-hints", Site, not(&m.NoCommitHints, true),
				"Notify followers of each commit immediately. If disabled, writes through a follower take up to 100 " +
					"ms longer. Disable it only to debug Raft."},
			{"KIOSC_HANDOVER", "handover", Node, not(&m.NoHandoff, true),
				"Use local socket handoff for apps on the manager's machine. If disabled, their connections use the " +
					"slower agent tunnel."},
		},
	}, {
		Title: "Appearance", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_SITE_NAME", "site-name", Site,
				line(&m.Site.Branding.Name, site.DefaultName).titled("Site name"),
				"Name of the site, shown on its pages."},
			{"KIOSC_ACCENT_COLOR", "accent-color", Site,
				color(&m.Site.Branding.Accent).like("003a70").titled("Accent color"),
				"Color of links and buttons, such as #003a70, which Kiosc adjusts if it has too little contrast."},
			{"KIOSC_LOGIN_TEXT", "login-text", Site,
				text(&m.Site.Branding.LoginText, "").like("Log in with your hospital account.").titled("Login page " +
					"message"),
				"Message shown above the login form."},
			{"KIOSC_SUPPORT_URL", "support-url", Site,
				contact(&m.Site.Branding.Support).like("help@example.org").titled("Support link"),
				"Support URL or email address, linked from every page."},
			{"KIOSC_IMPRINT_URL", "imprint-url", Site,
				contact(&m.Site.Branding.Imprint).like("https://example.org/imprint").titled("Legal notice link"),
				"URL of the legal notice (imprint), linked from every page."},
			{"KIOSC_PRIVACY_URL", "privacy-url", Site,
				contact(&m.Site.Branding.Privacy).like("https://example.org/privacy").titled("Privacy policy link"),
				"URL of the privacy policy, linked from every page."},
		},
	}, {
		Title: "Sharing and members", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_SHARE_LINKS", "share-links", Site,
				truth(&m.Site.ShareLinks, false).titled("Allow share links"),
				"Let project owners and delegates create links that open an app without an account."},
			{"KIOSC_SHARE_LINK_DAYS", "share-link-days", Site,
				wholeUnits(&m.Site.MaxLinkDays, day, sharing.DefaultLinkDays, 1, century).
					titled("Maximum link lifetime"),
				"Maximum number of days that a share link is valid."},
			{"KIOSC_PUBLIC_VERSIONS", "public-versions", Site,
				truth(&m.Site.PublicVersions, false).titled("Allow public versions"),
				"Let project owners make published versions public, so that anyone can open them without an account."},
			{"PROJECTROLES_ALLOW_LOCAL_USERS", "allow-local-users", Site,
				truth(&m.Site.LocalUsers, false).titled("Allow sign-up by invitation"),
				"Let invited people create a local account with a password. In `TARGET` mode, also sync the upstream " +
					"site's local users if they already exist here."},
			{"PROJECTROLES_INVITE_EXPIRY_DAYS", "invite-expiry-days", Site,
				count(&m.Site.InviteLife, day, int(projects.DefaultInviteLife/day), 1, century).
					titled("Invitation lifetime"),
				"Number of days that a project invitation is valid."},
			{"PROJECTROLES_DELEGATE_LIMIT", "delegate-limit", Site,
				number(&m.Site.DelegateLimit, 1, 0, 10_000).titled("Delegates per project"),
				"Maximum number of delegates per project (0 for no limit)."},
		},
	}, {
		Title: "Sessions", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_SESSION_LIFE", "session-life", Site,
				span(&m.Site.SessionLife, people.DefaultSessionLife, people.MinSessionIdle, forever).
					titled("Maximum session length"),
				"Time after login at which a session expires."},
			{"KIOSC_SESSION_IDLE", "session-idle", Site,
				span(&m.Site.SessionIdle, people.DefaultSessionIdle, people.MinSessionIdle, forever).
					titled("Idle session timeout"),
				"Time without activity after which a session expires."},
		},
	}, {
		Title: "Apps", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_DOCKER_MAX_INACTIVITY", "max-inactivity", Site,
				wholeUnits(&m.Site.MaxInactivityDays, day, apps.DefaultMaxInactivity, 1, spec.MaxInactivity).
					titled("Maximum idle time"),
				"Maximum number of days that an app can be idle before it is stopped."},
			{"KIOSC_MAX_OWN_INSTANCES", "max-own-instances", Site,
				number(&m.Site.MaxOwnInstances, apps.DefaultMaxOwn, 0, unbounded).titled("Per-user instance limit"),
				"Maximum number of per-user instances that one user can run concurrently (0 for no limit)."},
			{"KIOSC_RESTART_SILENT", "restart-silent", Site,
				not(&m.KeepSilent, true).like("0").titled("Restart unresponsive apps"),
				"Restart apps that stop responding at their heartbeat URL, unless they are serving requests or using " +
					"CPU."},
			{"KIOSC_SYNC_GRACE", "sync-grace", Site,
				seconds(&m.SyncGrace, lifecycle.DefaultGrace, 0, time.Hour).zeroIsDefault().
					titled("Retry delay"),
				"Delay in seconds before the last action on a failed app is retried (0 for the default)."},
			{"KIOSC_DOCKER_ACTION_MIN_DELAY", "action-min-delay", Site,
				seconds(&m.Site.ActionMinDelay, time.Second, 0, time.Hour).titled("Minimum time between actions"),
				"Minimum number of seconds between two actions on the same app."},
			{"KIOSC_INSTANCE_DRAIN_TIMEOUT", "instance-drain-timeout", Site,
				span(&m.InstanceDrain, dispatch.DefaultInstanceDrain, time.Second, 7*24*time.Hour).
					titled("Instance drain timeout"),
				"Time that users can stay on an old instance during a rolling update. The instance stops earlier if " +
					"its last user leaves."},
			{"KIOSC_BROWSER", "browser", Node, text(&m.Browser, "").like("/usr/bin/chromium"),
				"Path of the Chromium binary that captures app thumbnails on this manager."},
		},
	}, {
		Title: "App traffic", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_APP_REQUESTS", "app-requests", Site,
				number(&m.Web.Limits.Requests, 1000, 0, unbounded).titled("Request rate limit"),
				"Maximum requests per second for each app on each manager (0 for no limit). Bursts can be twice as " +
					"large, and excess requests wait for up to 10 seconds."},
			{"KIOSC_APP_STREAMS", "app-streams", Site,
				number(&m.Web.Limits.Streams, 1000, 0, unbounded).titled("Concurrent request limit"),
				"Maximum open requests, event streams and WebSockets for each app on each manager (0 for no limit)."},
			{"KIOSC_APP_TIMEOUT", "app-timeout", Site,
				span(&m.Web.Limits.Answer, 10*time.Minute, time.Second, forever).titled("Response timeout"),
				"Time to wait for an app's response headers before returning HTTP 504."},
		},
	}, {
		Title: "App limits", Of: Manager | Dev,
		About: "Changes apply the next time an app starts.",
		Settings: []Setting{
			{"KIOSC_DOCKER_MAX_ULIMIT_NOFILE_SOFT", "nofile-soft", Site,
				number(&m.Limits.NoFileSoft, dispatch.DefaultNoFile, 1, unbounded).titled("Open files (soft limit)"),
				"Soft limit on open files for each process of an app. A process can raise it up to the hard limit."},
			{"KIOSC_DOCKER_MAX_ULIMIT_NOFILE_HARD", "nofile-hard", Site,
				number(&m.Limits.NoFileHard, dispatch.DefaultNoFile, 1,
					unbounded).titled("Open files (hard limit)"),
				"Hard limit on open files for each process of an app. If the agent's limit is lower, that applies."},
			{"KIOSC_DOCKER_MAX_PROCESSES", "max-processes", Site,
				number(&m.Limits.MaxProcesses, engine.DefaultMaxProcesses, 1, unbounded).titled("Process limit"),
				"Maximum number of processes and threads per app."},
			{"KIOSC_DOCKER_ADD_CAPABILITIES", "add-capabilities", Site,
				list(&m.Limits.Capabilities, "name", capability).like("SYS_PTRACE"),
				"Linux capabilities to add to the eight that every app has."},
		},
	}, {
		Title: "Dependencies", Of: Manager | Dev,
		About: "See [Dependencies](dependencies.md).",
		Settings: []Setting{
			{"KIOSC_PYTHON_INDEX_URL", "python-index-url", Site,
				pasted(parsed(&m.Install.PythonIndex, "url", "", install.ParseMirror), notation.URL).
					like("https://mirror.example.org/pypi/simple").titled("Python package index"),
				"URL of the PyPI mirror from which deployed apps install their packages."},
			{"KIOSC_CRAN_URL", "cran-url", Site,
				pasted(parsed(&m.Install.CRAN, "url", "", install.ParseMirror), notation.URL).
					like("https://mirror.example.org/cran").titled("CRAN mirror"),
				"URL of the CRAN mirror from which deployed apps install their packages."},
			{"KIOSC_BIOCONDUCTOR_URL", "bioconductor-url", Site,
				pasted(parsed(&m.Install.Bioconductor, "url", "", install.ParseMirror), notation.URL).
					like("https://mirror.example.org/bioconductor").titled("Bioconductor mirror"),
				"URL of the Bioconductor mirror, which has the directory `packages`."},
			{"KIOSC_CONDA_URL", "conda-url", Site,
				pasted(parsed(&m.Install.Conda, "text", install.CondaAuto, install.ParseConda), notation.URL).
					like("https://mirror.example.org/conda").titled("Conda mirror"),
				"URL of the Conda mirror, which has a directory for each channel, such as `conda-forge`. `auto` uses " +
					"conda.anaconda.org, unless the site has a mirror for the app's language and no proxy. With " +
					"`off`, new apps run on the images of their templates."},
			{"KIOSC_INSTALL_PROXY", "install-proxy", Site,
				pasted(parsed(&m.Install.Proxy, "url", "", install.ParseProxy), notation.URL).
					like("http://proxy.example.org:3128").titled("Proxy for installations"),
				"URL of the HTTP proxy through which dependencies are downloaded. Apps do not use it."},
			{"KIOSC_INSTALL_NO_PROXY", "install-no-proxy", Site,
				list(&m.Install.NoProxy, "host", install.ParseNoProxy).like("git.example.org,*.example.net").
					titled("Proxy exceptions"),
				"Hosts and domains that installations reach without the proxy. Mirrors need no entry."},
			{"KIOSC_INSTALL_CA_FILE", "install-ca-file", Site,
				parsed(&m.Install.CA, "file", "", readCertificates).like("/etc/kiosc/install-ca.pem"),
				"PEM file of CAs that installations trust in addition to the usual ones. Only managers need the file."},
			{"KIOSC_INSTALL_TIMEOUT", "install-timeout", Site,
				span(&m.Install.Timeout, install.DefaultTimeout, time.Second, day).titled("Installation time limit"),
				"Time after which an installation of dependencies is stopped."},
		},
	}, {
		Title: "Scheduling", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_NODE_GRACE", "node-grace", Site,
				span(&m.NodeGrace, time.Minute, dispatch.MinGrace, forever).titled("Failover delay"),
				"Time that a Docker host can be unreachable before its instances are rescheduled."},
			{"KIOSC_DOCKER_MIN_FREE_DISK", "docker-min-free-disk", Site,
				parsed(&m.HostMark, "size", disk.DefaultMark.String(),
					disk.ParseMark).titled("Minimum free disk space"),
				"Free disk space that a Docker host needs to receive new instances. Specify a percentage, a size or " +
					"both (the smaller applies)."},
			{"KIOSC_DOCKER_MIN_FREE_MEMORY", "docker-min-free-memory", Site,
				parsed(&m.MemoryMark, "size", dispatch.DefaultMemoryMark.String(),
					disk.ParseMark).titled("Minimum available memory"),
				"Available memory below which a Docker host's suspended apps are stopped. Specify a percentage, a " +
					"size or both (the smaller applies)."},
			{"KIOSC_DOCKER_MAX_STARTS", "docker-max-starts", Site,
				number(&m.MaxStarts, dispatch.DefaultMaxStarts, 0, unbounded).titled("Concurrent starts per host"),
				"Maximum number of instances that a Docker host starts concurrently (0 for no limit)."},
			{"KIOSC_TRANSFER_LIMIT", "transfer-limit", Site,
				size(&m.TransferLimit, 0, 0, 1<<40).titled("Transfer bandwidth limit").like("50MiB"),
				"Maximum bytes per second that each manager transfers for volumes, images and snapshots (0 for no " +
					"limit)."},
			{"KIOSC_TASK_SCHEDULE", "task-schedule", Site,
				schedules(&m.Schedules).like("check=1m; stop-inactive=11 1 * * *"),
				"Semicolon-separated schedules of periodic tasks. Each is an interval, a five-field cron expression " +
					"in local time, or `off`."},
		},
	}, {
		Title: "Logs and metrics", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_CONTAINER_MAX_LOG_LINES", "container-max-log-lines", Site,
				number(&m.LogLimits.Lines, state.DefaultLogLimits.Lines, state.MinLogLines, state.MaxLogLines).
					titled("Log lines per app"),
				"Number of recent log lines to keep for each app."},
			{"KIOSC_CONTAINER_MAX_LOG_BYTES", "container-max-log-bytes", Site,
				size(&m.LogLimits.Bytes, state.DefaultLogLimits.Bytes, state.MinLogBytes, state.MaxLogBytes).
					titled("Log size per app"),
				"Maximum compressed size of each app's log."},
			{"KIOSC_TIMELINE_DAYS", "timeline-days", Site,
				count(&m.Site.KeepTimeline, day, 0, 0, century).titled("Timeline retention"),
				"Number of days to keep timeline events (0 to keep them forever)."},
			{"KIOSC_STATISTICS_DAYS", "statistics-days", Site,
				count(&m.Site.KeepStatistics, day, 3660, 0, century).titled("Usage statistics retention"),
				"Number of days to keep the daily visits and users of apps (0 to keep them forever)."},
			{"KIOSC_FIGURES_EVERY", "figures-every", Site,
				span(&m.UsageInterval, usage.DefaultEvery, time.Second, 10*time.Minute),
				"Sampling interval for apps' CPU, memory and network usage."},
			{"KIOSC_METRICS_LISTEN", "metrics-listen", Node, address(&m.MetricsListen, "").like("127.0.0.1:7446"),
				"Listen address that serves Prometheus `/metrics` without authentication."},
		},
	}, {
		Title: "Small files", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_EMBEDDED_FILES", "embedded-files", Site, not(&m.Site.Files.Off, true).like("0"),
				"Enable small files in projects. If disabled, their pages and API are unavailable and apps can't " +
					"download them, but uploaded files are kept."},
			{"FILESFOLDERS_MAX_UPLOAD_SIZE", "max-file", Site,
				size(&m.Site.Files.Limits.File, state.DefaultFileSize, 1,
					state.MaxFileSize).titled("Maximum file size"),
				"Maximum size of one small file."},
			{"KIOSC_MAX_FILES", "max-files", Site,
				size(&m.Site.Files.Limits.Site, state.DefaultFilesLimit, 1, 1<<50).titled("Total size limit"),
				"Maximum total size of all small files on the site. They are part of every Raft snapshot and backup. " +
					"Identical content counts once."},
			{"KIOSC_DOCKER_WEB_SERVER", "web-server-name", Site,
				parsed(&m.Site.Files.WebServer, "name", files.DefaultWebServer, hostName),
				"Hostname from which apps download small files."},
		},
	}, {
		Title: "Email", Of: Manager | Dev,
		About: "See [Email](monitoring.md#email).",
		Settings: []Setting{
			{"EMAIL_URL", "", Site, secret(&v.mail.URL).like("smtp://user:password@mail.example.org:587"),
				"SMTP server for invitations and notifications, as `smtp://user:password@host:port`. Use `smtps://` " +
					"for implicit TLS. User, password and port are optional."},
			{"EMAIL_SENDER", "email-sender", Site, text(&v.mail.Sender, "").like("kiosc@example.org"),
				"Sender address of emails."},
			{"EMAIL_SUBJECT_PREFIX", "email-subject-prefix", Site, orNothing(text(&v.mail.SubjectPrefix, "[Kiosc]")),
				"Prefix of email subjects."},
			{"KIOSC_EMAIL_CA_FILE", "email-ca-file", Node, authorities(&v.mail.CAs).like("/etc/kiosc/email-ca.pem"),
				"PEM file of CAs to trust for the SMTP server. Defaults to the system's CAs."},
		},
	}, {
		Title: "Webhook", Of: Manager | Dev,
		About: "Kiosc can post notifications to a chat service or another HTTP endpoint. See " +
			"[Webhook](monitoring.md#webhook).",
		Settings: []Setting{
			{"KIOSC_WEBHOOK_URL", "", Site,
				pasted(secret(&m.Webhook.URL), notation.URL).like("https://chat.example.org/hooks/abc"),
				"URL to which notifications are posted as JSON. Internal and plain HTTP URLs are allowed. It is " +
					"treated as a secret, because chat webhook URLs grant write access."},
			{"KIOSC_WEBHOOK_SECRET", "webhook-secret-file", Site,
				secret(&v.webhookSecret).like("whsec_…"),
				"Secret for signing webhook requests: `whsec_` followed by 24 to 64 random bytes in Base64."},
		},
	}, {
		Title: "Upstream site", Of: Manager | Dev,
		About: "See [Remote sites](users.md#remote-sites).",
		Settings: []Setting{
			{"PROJECTROLES_SITE_MODE", "site-mode", Site, oneOf(&v.siteMode, modeSource, modeSource, modeTarget),
				"Site mode: `SOURCE` manages its own projects, `TARGET` syncs them from an upstream site."},
			{"PROJECTROLES_TARGET_SYNC_ENABLE", "target-sync", Site, truth(&m.Site.Upstream.Enable, false),
				"In `TARGET` mode, sync periodically. If disabled, sync from the CLI or the administration pages."},
			{"PROJECTROLES_TARGET_SYNC_INTERVAL", "target-sync-interval", Site,
				count(&m.Site.Upstream.Interval, time.Minute, int(upstream.DefaultSyncInterval/time.Minute), 1, week),
				"Sync interval in minutes."},
			{"PROJECTROLES_TARGET_CREATE", "target-create", Site, not(&m.Site.Upstream.NoCreate, true),
				"In `TARGET` mode, allow local projects outside the upstream site's categories."},
			{"PROJECTROLES_DEFAULT_ADMIN", "default-admin", Site,
				text(&m.Site.Upstream.DefaultAdmin, upstream.DefaultAdmin),
				"User who owns a synced project if its upstream owner can't be synced."},
			{"KIOSC_UPSTREAM_URL", "upstream-url", Site,
				pasted(text(&m.Site.Upstream.URL, ""), notation.URL).like("https://sodar.example.org"),
				"URL of the upstream site. You can also set it in the administration pages."},
			{"KIOSC_UPSTREAM_SECRET", "upstream-secret-file", Site,
				secret(&m.Site.Upstream.Secret).like("as-the-upstream-site-shows-it"),
				"Secret of the upstream site. You can also set it in the administration pages."},
			{"KIOSC_UPSTREAM_CA_FILE", "upstream-ca-file", Node,
				authorities(&m.Site.Upstream.CAs).like("/etc/kiosc/upstream-ca.pem"),
				"PEM file of CAs to trust for the upstream site. Defaults to the system's CAs."},
			{"KIOSC_UPSTREAM_ALLOW_PLAIN", "upstream-allow-plain", Site, truth(&m.Site.Upstream.AllowPlain, false),
				"Allow an upstream URL without TLS, for testing only."},
		},
	}, {
		Title: "Scheduled backups", Of: Manager | Dev,
		About: "The leader writes a backup every night at 03:47, unless `KIOSC_TASK_SCHEDULE` sets another schedule " +
			"for the task `backup`. See [Backups](backups.md).",
		Settings: []Setting{
			{"KIOSC_BACKUPS_DIR", "backups-dir", Node, text(&m.Backups.Dir, "").like("/srv/kiosc-backups"),
				"Directory or `s3://bucket/folder` for scheduled backups. Use remote storage that all managers " +
					"share. If unset, no backups are scheduled."},
			{"KIOSC_BACKUPS_PASSPHRASE", "backups-passphrase-file", Site,
				secret(&m.Backups.Passphrase).like("a-long-passphrase"),
				"Passphrase needed to restore scheduled backups. Keep a copy outside the cluster."},
			{"KIOSC_BACKUPS_KEEP", "backups-keep", Site, number(&m.Backups.Keep, 14, 1, 10_000),
				"Number of scheduled backups to keep."},
		},
	}, {
		Title: "Requested backups", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_UNENCRYPTED_BACKUPS", "unencrypted-backups", Site,
				oneOf(&m.Site.UnencryptedBackups, site.UnencryptedAuto, site.UnencryptedAuto, site.UnencryptedAllow,
					site.UnencryptedForbid).titled("Unencrypted backups"),
				"Unencrypted backups for old `kiosc backup` commands: `allow`, `forbid` or `auto`. `auto` allows " +
					"them unless such commands were already getting encrypted backups."},
		},
	}, {
		Title: "Content store", Of: Manager | Dev,
		About: "The [content store](backups.md#content-store) holds archived images and volume snapshots.",
		Settings: []Setting{
			{"KIOSC_STORE", "store", Node, text(&m.Store.Location, "").like("/srv/kiosc-store"),
				"Directory or `s3://bucket/folder` of the content store. Defaults to `store` in the data directory. " +
					"All managers must share it."},
			{contentstore.ArchiveSetting, "image-archive", Site,
				truth(&m.Store.ImageArchive, false).titled("Image archive"),
				"Archive the images in use in the content store. Enabled on newly created sites."},
			{contentstore.SnapshotsSetting, "scheduled-snapshots", Site,
				truth(&m.Store.ScheduledSnapshots, false).titled("Scheduled snapshots"),
				"Take volume snapshots on a schedule and when an instance stops. Enabled on newly created sites."},
			{"KIOSC_STORE_VERIFY_BUDGET", "store-verify-budget", Site,
				size(&m.Store.VerifyBudget, contentstore.DefaultVerifyBudget, 1<<20, 1<<50).titled("Verification budget"),
				"Approximate amount of data that the daily verification reads."},
			{"KIOSC_STORE_BACKUP_DAYS", "store-backup-days", Site,
				count(&m.Store.BackupLife, day, int(contentstore.DefaultBackupLife/day), 0, century).
					titled("Content retention for manual backups"),
				"Number of days to keep the images and snapshots that a manual backup refers to."},
		},
	}, {
		Title: "Volume snapshots", Of: Manager | Dev,
		About: "A snapshot is kept if any retention rule matches it. See [Snapshots](volumes.md#snapshots).",
		Settings: []Setting{
			{"KIOSC_SNAPSHOT_INTERVAL", "snapshot-interval", Site,
				span(&m.Snapshots.Interval, snapshots.Defaults.Interval, time.Minute, forever).
					titled("Snapshot interval"),
				"Time between scheduled snapshots of a volume that is in use."},
			{"KIOSC_SNAPSHOT_PAUSE", "snapshot-pause", Site,
				truth(&m.Snapshots.Pause, snapshots.Defaults.Pause).titled("Consistent snapshots"),
				"Pause an app briefly if its files change during a snapshot. Apps can override this default."},
			{"KIOSC_AUTO_RESTORE", "auto-restore", Site,
				truth(&m.Snapshots.AutoRestore, snapshots.Defaults.AutoRestore).titled("Automatic restore"),
				"Restore volumes on another Docker host if theirs is down. Apps can override this default."},
			{"KIOSC_SNAPSHOT_KEEP_LAST", "snapshot-keep-last", Site,
				number(&m.Snapshots.KeepLast, snapshots.Defaults.KeepLast, 1, 1000).titled("Recent snapshots"),
				"Number of recent snapshots to keep, counted separately for automatic and manual ones."},
			{"KIOSC_SNAPSHOT_KEEP_HOURLY", "snapshot-keep-hourly", Site,
				number(&m.Snapshots.KeepHourly, snapshots.Defaults.KeepHourly, 0, 1000).titled("Hourly snapshots"),
				"Number of hours for which to keep the last snapshot."},
			{"KIOSC_SNAPSHOT_KEEP_DAILY", "snapshot-keep-daily", Site,
				number(&m.Snapshots.KeepDaily, snapshots.Defaults.KeepDaily, 0, 1000).titled("Daily snapshots"),
				"Number of days for which to keep the last snapshot."},
			{"KIOSC_SNAPSHOT_KEEP_WEEKLY", "snapshot-keep-weekly", Site,
				number(&m.Snapshots.KeepWeekly, snapshots.Defaults.KeepWeekly, 0, 1000).titled("Weekly snapshots"),
				"Number of weeks for which to keep the last snapshot."},
			{"KIOSC_DELETED_VOLUME_DAYS", "deleted-volume-days", Site,
				count(&m.Snapshots.KeepDeleted, day, int(snapshots.Defaults.KeepDeleted/day), 0, century).
					titled("Retention of deleted volumes"),
				"Number of days for which a deleted volume can be recovered from its snapshots."},
		},
	}, v.store(), {
		Title: "LDAP", Of: Manager | Dev,
		About:    "See [Authentication](users.md).",
		Settings: v.directory(0, "ENABLE_LDAP", "AUTH_LDAP_", "KIOSC_LDAP_"),
	}, {
		Title: "Second LDAP directory", Of: Manager | Dev,
		About: "A second directory has the same settings as the first, named `ENABLE_LDAP_SECONDARY`, `AUTH_LDAP2_…` " +
			"and `KIOSC_LDAP2_…`.",
		Settings: v.directory(1, "ENABLE_LDAP_SECONDARY", "AUTH_LDAP2_", "KIOSC_LDAP2_"),
	}, {
		Title: "OpenID Connect", Of: Manager | Dev,
		About:    "See [Authentication](users.md).",
		Settings: v.provider(),
	}, {
		Title: "Docker hosts", Of: Agent | Dev,
		Settings: []Setting{
			{"KIOSC_DOCKER_HOST", "docker-host", Node, text(&v.Engine.Host, "").like("unix:///var/run/docker.sock"),
				"Docker Engine endpoint. Defaults to `DOCKER_HOST` or the local socket."},
			{"KIOSC_CONTAINERD_ROOT", "containerd-root", Node,
				text(&v.Engine.ContainerdRoot, "").like("/srv/containerd"),
				"Root directory of containerd. Its disk is monitored if Docker uses the containerd image store. " +
					"Defaults to the path in `/etc/containerd/config.toml`, or `/var/lib/containerd`."},
			{"KIOSC_LABEL", "label", Node, labels(&v.Agent.Labels).like("gpu=true,disk=ssd"),
				"Comma-separated host labels for placement constraints."},
			{"KIOSC_NETWORK_MODE", "network-mode", Node,
				oneOf(&v.Engine.NetworkMode, engine.ModeAuto, engine.ModeAuto, engine.ModeDockerShared,
					engine.ModeHost),
				"Network mode: `auto`, `docker-shared` or `host`. The agent reaches Docker containers at their IP " +
					"address with `docker-shared`, and at a port on 127.0.0.1 with `host`."},
			{"KIOSC_SUBNET_POOL", "subnet-pool", Node,
				parsed(&v.Engine.SubnetPool, "prefix", engine.DefaultSubnetPool, prefix),
				"Address pool for project networks. Each network gets a /26."},
			{"KIOSC_APP_ACCESS", "app-access", Node,
				list(&v.Agent.Allowed, "address", firewall.ParseEndpoint).like("192.0.2.7:5432"),
				"Firewall exceptions that let apps reach this host, a manager or a link-local address. Specify IPv4 " +
					"addresses or CIDR ranges, each with an optional port."},
			{"KIOSC_DATA_SOURCES", "data-sources", Node,
				list(&v.Engine.DataSources, "source", datamount.ParseAllowed).like("/srv/data,nfs.example.org:/export"),
				"Host directories and NFS exports that data mounts can use, including subdirectories. If unset, this " +
					"host provides no data mounts."},
			{"KIOSC_AGENT_SHUTDOWN_TIMEOUT", "agent-shutdown-timeout", Node,
				span(&v.Agent.ShutdownTimeout, agentTimeout, 0, day),
				"Time that in-flight app responses get to finish when the agent stops."},
		},
	}, v.commands()}
}
