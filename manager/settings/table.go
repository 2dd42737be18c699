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
		Title: "All nodes", Of: Manager | Agent | Dev,
		Settings: []Setting{
			{"KIOSC_NAME", "name", Node, text(&v.Name, "").like("m1"),
				"What people call this node; by default the host name. It is unique among managers, and among agents."},
			v.dataDir(),
			{"KIOSC_LOG_LEVEL", "log-level", Node, parsed(&v.LogLevel, "word", "info", logLevel),
				"Level of this node's log: `debug`, `info`, `warn` or `error`."},
			{"KIOSC_LOG_FORMAT", "log-format", Node, oneOf(&v.LogFormat, LogText, LogText, LogJSON),
				"Form of this node's log: `text`, or `json` with an object a line, for programs that gather logs."},
		},
	}, {
		Title: "Joining a cluster", Of: Manager | Agent,
		About: "These are for the first start of a node, and for an agent whose certificate has expired. Take the " +
			"token out afterwards.",
		Settings: []Setting{
			{"KIOSC_JOIN", "join", Node,
				list(&v.Join, "host:port", asIs).like("m1.example.org:7443,m2.example.org:7443"),
				"Cluster ports of managers whose cluster to enter, with commas between. One is enough."},
			{"KIOSC_JOIN_TOKEN", "token", Node, once(secret(&v.JoinToken)).like("kioscjoin-1-…"),
				"Token that `kiosc join-token manager` or `kiosc join-token agent` has printed."},
		},
	}, {
		Title: "A new cluster", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_BOOTSTRAP", "bootstrap", Node, truth(&m.Bootstrap, false),
				"Make a new cluster if the data directory has none. Set it on the first manager only."},
			{"KIOSC_ADMIN_PASSWORD", "", Node, once(secret(&m.AdminPassword)).like("choose-a-long-one"),
				"First password of the user `admin`, for the first start of the cluster. Without it, `kiosc user " +
					"passwd admin` makes one."},
		},
	}, {
		Title: "The web port", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_LISTEN", "listen", Node, address(&m.Listen, "127.0.0.1:8080"),
				"Address for browsers and API clients. Others than this machine should reach it over TLS only."},
			{"KIOSC_HTTP_LISTEN", "http-listen", Node, address(&m.HTTPListen, "").like("0.0.0.0:80"),
				"Address that leads plain HTTP to the site's `https` address, which `KIOSC_URL` has."},
			{"KIOSC_TLS_CERT", "tls-cert", Node, text(&m.Web.CertFile, "").like("/etc/kiosc/tls.crt"),
				"PEM file of the web port's certificate, with the intermediate ones. Without it the port speaks " +
					"plain HTTP."},
			{"KIOSC_TLS_KEY", "tls-key", Node, text(&m.Web.KeyFile, "").like("/etc/kiosc/tls.key"),
				"PEM file of the certificate's key. The manager's user must be able to read both."},
			{"KIOSC_TLS_SELF_SIGNED", "tls-self-signed", Node, truth(&m.Web.SelfSigned, false),
				"Without a certificate speak TLS with one that the manager signs itself. Browsers warn of it; " +
					"commands trust it by `KIOSC_CA_FILE`, as `web.crt` in the data directory."},
			{"KIOSC_TRUSTED_PROXIES", "trusted-proxies", Site,
				list(&m.Web.TrustedProxies, "prefix", proxy.ParseProxy).like("127.0.0.1"),
				"Addresses or prefixes of reverse proxies, whose `X-Forwarded-For`, `-Proto` and `-Host` are " +
					"believed."},
			{"KIOSC_URL", "url", Site,
				pasted(parsed(&m.Web.Site, "url", "", proxy.ParseSite), notation.URL).like("https://kiosc.example.org"),
				"Address at which people open Kiosc. With `https` people can log in there only, over TLS."},
			{"KIOSC_APP_DOMAIN", "app-domain", Site, text(&v.appDomain, "").like("apps.example.org"),
				"Domain below which each app has a host of its own. It needs `KIOSC_URL`."},
			{"KIOSC_APP_REQUESTS", "app-requests", Site,
				number(&m.Web.Limits.Requests, 1000, 0, unbounded).titled("Requests a second for each app"),
				"Requests a second that one app gets through one manager in the long run; 0 for no limit. After a " +
					"quiet second it gets twice as many at once. More wait for their turn, for up to ten seconds."},
			{"KIOSC_APP_STREAMS", "app-streams", Site,
				number(&m.Web.Limits.Streams, 1000, 0, unbounded).titled("Open requests and streams for each app"),
				"Requests, event streams and WebSockets of one app that may be open through one manager; 0 for no " +
					"limit."},
			{"KIOSC_APP_TIMEOUT", "app-timeout", Site,
				span(&m.Web.Limits.Answer, 10*time.Minute, time.Second, forever).titled("Time for an app to answer"),
				"How long an app may compute before its answer begins. Its visitor gets 504 then."},
			{"KIOSC_SHUTDOWN_DELAY", "shutdown-delay", Node, span(&m.ShutdownDelay, shutdownDelay, 0, time.Hour),
				"How long a manager that is being stopped still serves everything while `/readyz` answers 503, so " +
					"that load balancers go elsewhere in time. `kiosc dev` has 0."},
			{"KIOSC_SHUTDOWN_TIMEOUT", "shutdown-timeout", Node, span(&m.ShutdownTimeout, shutdownTimeout, 0, day),
				"How long requests under way may take after that. What takes longer is cut off; `kiosc dev` has 0. " +
					"Together the two must be 20 seconds less than what the service manager gives, such as " +
					"`TimeoutStopSec=`."},
			{"KIOSC_METRICS_LISTEN", "metrics-listen", Node, address(&m.MetricsListen, "").like("127.0.0.1:7446"),
				"Address at which Prometheus may read `/metrics` without a login."},
		},
	}, {
		Title: "Certificates by ACME", Of: Manager | Dev,
		About: "The managers can get the web port's certificates from a certificate authority (CA) by themselves, " +
			"and renew them; docs/web.md says how.",
		Settings: []Setting{
			{"KIOSC_ACME_DIRECTORY", "acme-directory", Site,
				text(&m.Web.ACME.Directory, "").like("https://acme-v02.api.letsencrypt.org/directory"),
				"Address of the CA's ACME directory. It needs `KIOSC_URL`, and takes the place of `KIOSC_TLS_CERT`."},
			{"KIOSC_ACME_ACCEPT_TERMS", "acme-accept-terms", Site, truth(&m.Web.ACME.Terms, false),
				"You accept the CA's terms of service."},
			{"KIOSC_ACME_EMAIL", "acme-email", Site, email(&m.Web.ACME.Email).like("kiosc@example.org"),
				"Mail address that the CA gets."},
			{"KIOSC_ACME_PROFILE", "acme-profile", Site, text(&m.Web.ACME.Profile, "").like("shortlived"),
				"Certificate profile to order; by default the CA chooses."},
			{"KIOSC_ACME_DNS_HOOK", "acme-dns-hook", Node,
				text(&m.Web.ACME.Hook, "").like("/usr/local/bin/kiosc-dns"),
				"Program that puts the CA's challenges into the DNS. Without it the CA has to reach the managers, at " +
					"port 443 or 80. `KIOSC_APP_DOMAIN` needs it."},
			{"KIOSC_ACME_CA_FILE", "acme-ca-file", Node,
				authorities(&m.Web.ACME.Roots).like("/etc/kiosc/acme-ca.pem"),
				"PEM file of the CAs that may have signed the certificate of the CA's own server; by default those " +
					"of the system."},
			{"KIOSC_ACME_EAB_KEY_ID", "acme-eab-key-id", Site, text(&m.Web.ACME.KeyID, "").like("kid-1"),
				"Key id of the account that you have at the CA, if it asks for one (external account binding)."},
			{"KIOSC_ACME_EAB_KEY", "acme-eab-key-file", Site,
				secret(&v.acmeKey).like("as-the-authority-shows-it"), "Key of that account."},
		},
	}, {
		Title: "The cluster", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_CLUSTER_LISTEN", "cluster-listen", Node, address(&m.ClusterListen, clusterListen),
				"Address for agents and other managers. With `kiosc dev` it is a free port of 127.0.0.1."},
			{"KIOSC_ADVERTISE", "advertise", Node, reachable(&m.Advertise).like("m1.example.org:7443"),
				"Where other nodes reach the cluster port; by default this machine's first address."},
			{"KIOSC_NODE_GRACE", "node-grace", Site,
				span(&m.NodeGrace, time.Minute, dispatch.MinGrace, forever).titled("Grace period of Docker hosts"),
				"How long a Docker host may be unseen before its containers start elsewhere."},
			{"KIOSC_TRANSFER_LIMIT", "transfer-limit", Site,
				size(&m.TransferLimit, 0, 0, 1<<40).titled("Bandwidth limit for transfers").like("50MiB"),
				"Bytes per second that each manager allows for volumes, images and snapshots together; 0 for no limit."},
			{"KIOSC_CERT_LIFE", "cert-life", Node, span(&m.CertLife, pki.DefaultLife, time.Minute, forever),
				"How long the certificates of nodes are valid. They are renewed at half of it."},
			{"KIOSC_MIN_FREE_DISK", "min-free-disk", Node,
				parsed(&m.DiskMark, "size", disk.DefaultMark.String(), disk.ParseMark),
				"Free room on the disk with the data directory below which it is nearly full, as a share of the " +
					"disk, a size, or both, of which the smaller one counts. Then uploads are refused, and lines of " +
					"containers left out."},
			{"KIOSC_RAFT_MULTIPLIER", "raft-multiplier", Site,
				number(&m.RaftMultiplier, 1, 1, consensus.MaxMultiplier),
				"Slows down Raft's clock, for slow machines and networks. With 1 a dead leader is replaced after " +
					"about a second, with 5 after about five, and a leader may stand still for half a second, or two " +
					"and a half."},
			{"KIOSC_RAFT_LOG", "raft-log", Node,
				oneOf(&m.RaftLog, consensus.LogBolt, consensus.LogBolt, consensus.LogWAL),
				"Kind of Raft log of a new data directory: `boltdb`, or `wal`, which is faster for many writes."},
			{"KIOSC_HANDOVER", "handover", Node, not(&m.NoHandoff, true),
				"Have an agent on the manager's own machine hand over its connections to apps, which is faster. " +
					"Without it they go through the tunnel, as from other machines."},
			{"KIOSC_RAFT_COMMIT_HINTS", "raft-commit-hints", Site, not(&m.NoCommitHints, true),
				"Inform the other managers of each commit at once. Without it a change that is made through a " +
					"manager that doesn't lead takes up to a tenth of a second longer. Turn it off only if you " +
					"suspect Raft's messages."},
		},
	}, {
		Title: "The leader's work", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_SYNC_GRACE", "sync-grace", Site,
				seconds(&m.SyncGrace, lifecycle.DefaultGrace, 0, time.Hour).zeroIsDefault().
					titled("Grace period of failed containers"),
				"Delay in seconds before the last action on a failed container is retried; 0 for the default."},
			{"KIOSC_RESTART_SILENT", "restart-silent", Site,
				not(&m.KeepSilent, true).like("0").titled("Restart apps that no longer answer"),
				"Apps that no longer answer at their heartbeat URL are restarted, unless they serve somebody or " +
					"compute."},
			{"KIOSC_DOCKER_MIN_FREE_DISK", "docker-min-free-disk", Site,
				parsed(&m.HostMark, "size", disk.DefaultMark.String(),
					disk.ParseMark).titled("Free disk space on Docker hosts"),
				"Free room on the disk with Docker's data below which a Docker host gets no new containers, as a " +
					"share of the disk, a size, or both, of which the smaller one counts."},
			{"KIOSC_DOCKER_MAX_STARTS", "docker-max-starts", Site,
				number(&m.MaxStarts, dispatch.DefaultMaxStarts, 0, unbounded).titled("Starts at a time on a Docker host"),
				"How many containers a Docker host starts at the same time; others wait. 0 for any number."},
			{"KIOSC_INSTANCE_DRAIN_TIMEOUT", "instance-drain-timeout", Site,
				span(&m.InstanceDrain, dispatch.DefaultInstanceDrain, time.Second, 7*24*time.Hour).
					titled("Time to leave replaced instances"),
				"How long visitors can go on with an instance that an update of its app replaces. It ends as soon as " +
					"nobody is there."},
			{"KIOSC_TASK_SCHEDULE", "task-schedule", Site,
				schedules(&m.Schedules).like("check=1m; stop-inactive=11 1 * * *"),
				"When periodic tasks run, with semicolons between: an interval, five fields as cron has them (in " +
					"local time), or `off`."},
			{"KIOSC_FIGURES_EVERY", "figures-every", Site,
				span(&m.UsageInterval, usage.DefaultEvery, time.Second, 10*time.Minute),
				"How often the use of CPU, memory and network is read from containers."},
			{"KIOSC_CONTAINER_MAX_LOG_LINES", "container-max-log-lines", Site,
				number(&m.LogLimits.Lines, state.DefaultLogLimits.Lines, state.MinLogLines, state.MaxLogLines).
					titled("Lines kept of each log"),
				"How many lines of each container's log are kept. The newest are."},
			{"KIOSC_CONTAINER_MAX_LOG_BYTES", "container-max-log-bytes", Site,
				size(&m.LogLimits.Bytes, state.DefaultLogLimits.Bytes, state.MinLogBytes, state.MaxLogBytes).
					titled("Size of each log"),
				"How much of each container's log is kept, compressed."},
			{"KIOSC_TIMELINE_DAYS", "timeline-days", Site,
				count(&m.Site.KeepTimeline, day, 0, 0, century).titled("Days kept of the timeline"),
				"Days that events of the timeline are kept; 0 for always."},
		},
	}, {
		Title: "Apps", Of: Manager | Dev,
		About: "A change holds from an app's next start.",
		Settings: []Setting{
			{"KIOSC_DOCKER_MAX_INACTIVITY", "max-inactivity", Site,
				wholeUnits(&m.Site.MaxInactivityDays, day, apps.DefaultMaxInactivity, 1, spec.MaxInactivity).
					titled("Maximum days of inactivity"),
				"Days that an app may be unused at most before it is stopped."},
			{"KIOSC_DOCKER_ACTION_MIN_DELAY", "action-min-delay", Site,
				seconds(&m.Site.ActionMinDelay, time.Second, 0, time.Hour).titled("Delay between actions"),
				"Seconds after an action on a container in which the next one is refused."},
			{"KIOSC_MAX_OWN_INSTANCES", "max-own-instances", Site,
				number(&m.Site.MaxOwnInstances, apps.DefaultMaxOwn, 0, unbounded).titled("Own instances of a user"),
				"How many apps a user can have an own instance of at the same time; 0 for any number."},
			{"KIOSC_DOCKER_MAX_ULIMIT_NOFILE_SOFT", "nofile-soft", Site,
				number(&m.Limits.NoFileSoft, dispatch.DefaultNoFile, 1, unbounded).titled("Open files of a process"),
				"Files that a process of an app may have open. It may raise that up to the next setting."},
			{"KIOSC_DOCKER_MAX_ULIMIT_NOFILE_HARD", "nofile-hard", Site,
				number(&m.Limits.NoFileHard, dispatch.DefaultNoFile, 1,
					unbounded).titled("Maximum open files of a process"),
				"Files that a process of an app may have open at most; less where the agent's own limit is lower."},
			{"KIOSC_DOCKER_MAX_PROCESSES", "max-processes", Site,
				number(&m.Limits.MaxProcesses, engine.DefaultMaxProcesses, 1, unbounded).titled("Processes of an app"),
				"Processes and threads of one app."},
			{"KIOSC_DOCKER_ADD_CAPABILITIES", "add-capabilities", Site,
				list(&m.Limits.Capabilities, "name", capability).like("SYS_PTRACE"),
				"Linux capabilities that all apps get besides the eight that they have."},
		},
	}, {
		Title: "The site's look", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_SITE_NAME", "site-name", Site,
				line(&m.Site.Branding.Name, site.DefaultName).titled("Name of the site"),
				"What the site is called on its pages."},
			{"KIOSC_LOGIN_TEXT", "login-text", Site,
				text(&m.Site.Branding.LoginText, "").like("Use your account of the hospital.").titled("Text at the login"),
				"What people read above the login."},
			{"KIOSC_SUPPORT_URL", "support-url", Site,
				contact(&m.Site.Branding.Support).like("help@example.org").titled("Support"),
				"Page or mail address for people who need help. All pages lead there."},
			{"KIOSC_IMPRINT_URL", "imprint-url", Site,
				contact(&m.Site.Branding.Imprint).like("https://example.org/imprint").titled("Imprint"),
				"Page that says who runs the site. All pages lead there."},
			{"KIOSC_PRIVACY_URL", "privacy-url", Site,
				contact(&m.Site.Branding.Privacy).like("https://example.org/privacy").titled("Privacy"),
				"Page about the protection of data. All pages lead there."},
			{"KIOSC_BROWSER", "browser", Node, text(&m.Browser, "").like("/usr/bin/chromium"),
				"Chromium on this manager's machine, which takes pictures of apps at a click. See " +
					"[manual.md](manual.md#pictures-of-apps)."},
		},
	}, {
		Title: "Small files", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_EMBEDDED_FILES", "embedded-files", Site, not(&m.Site.Files.Off, true).like("0"),
				"Projects have small files. Without them there are neither pages nor API for them, and containers " +
					"get none; what was uploaded stays, and is back once this is on again."},
			{"FILESFOLDERS_MAX_UPLOAD_SIZE", "max-file", Site,
				size(&m.Site.Files.Limits.File, state.DefaultFileSize, 1,
					state.MaxFileSize).titled("Size of a small file"),
				"How large a small file may be."},
			{"KIOSC_MAX_FILES", "max-files", Site,
				size(&m.Site.Files.Limits.Site, state.DefaultFilesLimit, 1, 1<<50).titled("Size of all small files"),
				"How large all small files of the site may be together. Every snapshot and every backup has them; " +
					"content that several files share counts once."},
			{"KIOSC_DOCKER_WEB_SERVER", "web-server-name", Site,
				parsed(&m.Site.Files.WebServer, "name", files.DefaultWebServer, hostName),
				"Host name by which containers find their small files."},
		},
	}, {
		Title: "People and projects", Of: Manager | Dev,
		Settings: []Setting{
			{"KIOSC_SESSION_LIFE", "session-life", Site,
				span(&m.Site.SessionLife, people.DefaultSessionLife, people.MinSessionIdle, forever).
					titled("Maximum session length"),
				"How long a login lasts at most."},
			{"KIOSC_SESSION_IDLE", "session-idle", Site,
				span(&m.Site.SessionIdle, people.DefaultSessionIdle, people.MinSessionIdle, forever).
					titled("Idle session timeout"),
				"How long a login lasts that isn't used."},
			{"KIOSC_SHARE_LINKS", "share-links", Site,
				truth(&m.Site.ShareLinks, false).titled("Links to apps for people without an account"),
				"Owners and delegates of projects may make links by which people without an account open an app."},
			{"KIOSC_SHARE_LINK_DAYS", "share-link-days", Site,
				wholeUnits(&m.Site.MaxLinkDays, day, sharing.DefaultLinkDays, 1, century).
					titled("Maximum days that links are valid"),
				"Days that a link to an app is valid at most."},
			{"PROJECTROLES_DELEGATE_LIMIT", "delegate-limit", Site,
				number(&m.Site.DelegateLimit, 1, 0, 10_000).titled("Delegates of a project"),
				"Delegates that a project may have; 0 for any number."},
			{"PROJECTROLES_INVITE_EXPIRY_DAYS", "invite-expiry-days", Site,
				count(&m.Site.InviteLife, day, int(projects.DefaultInviteLife/day), 1, century).
					titled("Days that invites are valid"),
				"Days that an invite to a project is valid."},
			{"PROJECTROLES_ALLOW_LOCAL_USERS", "allow-local-users", Site,
				truth(&m.Site.LocalUsers, false).titled("Local accounts for the invited"),
				"The invited may make an account with a password of Kiosc's own. In `TARGET` mode, users who are " +
					"here are taken over who have a password of the upstream site's own."},
			{"EMAIL_URL", "", Site, secret(&v.mail.URL).like("smtp://user:password@mail.example.org:587"),
				"Mail server for invites and notices, as `smtp://user:password@host:port`, or `smtps://` for TLS " +
					"from the start. User, password and port may be left out."},
			{"KIOSC_EMAIL_CA_FILE", "email-ca-file", Node, authorities(&v.mail.CAs).like("/etc/kiosc/email-ca.pem"),
				"PEM file of the CAs to trust for the mail server; by default those of the system."},
			{"EMAIL_SENDER", "email-sender", Site, text(&v.mail.Sender, "").like("kiosc@example.org"),
				"Address that mails are from."},
			{"EMAIL_SUBJECT_PREFIX", "email-subject-prefix", Site, orNothing(text(&v.mail.SubjectPrefix, "[Kiosc]")),
				"How subjects of mails begin."},
		},
	}, {
		Title: "Notices", Of: Manager | Dev,
		About: "Notices can also go to a program, such as a chat; see operations.md.",
		Settings: []Setting{
			{"KIOSC_WEBHOOK_URL", "", Site,
				pasted(secret(&m.Webhook.URL), notation.URL).like("https://chat.example.org/hooks/abc"),
				"Address to which all notices are posted as JSON. It may be within your network, and without TLS. " +
					"Like a password it is shown nowhere, because who knows that of a chat can write there."},
			{"KIOSC_WEBHOOK_SECRET", "webhook-secret-file", Site,
				secret(&v.webhookSecret).like("whsec_…"),
				"Secret by which the receiver knows that they are from Kiosc: `whsec_` and 24 to 64 random bytes in " +
					"Base64."},
		},
	}, {
		Title: "The upstream site", Of: Manager | Dev,
		Settings: []Setting{
			{"PROJECTROLES_SITE_MODE", "site-mode", Site, oneOf(&v.siteMode, modeSource, modeSource, modeTarget),
				"`SOURCE` for a site with projects of its own, `TARGET` for one that takes them over from an " +
					"upstream site."},
			{"PROJECTROLES_TARGET_SYNC_ENABLE", "target-sync", Site, truth(&m.Site.Upstream.Enable, false),
				"In `TARGET` mode, sync with the upstream site periodically. Otherwise only a command or the admin " +
					"page does."},
			{"PROJECTROLES_TARGET_SYNC_INTERVAL", "target-sync-interval", Site,
				count(&m.Site.Upstream.Interval, time.Minute, int(upstream.DefaultSyncInterval/time.Minute), 1, week),
				"Minutes between two syncs."},
			{"PROJECTROLES_TARGET_CREATE", "target-create", Site, not(&m.Site.Upstream.NoCreate, true),
				"In `TARGET` mode, people may create projects here, too, outside of the upstream site's categories."},
			{"PROJECTROLES_DEFAULT_ADMIN", "default-admin", Site,
				text(&m.Site.Upstream.DefaultAdmin, upstream.DefaultAdmin),
				"User who becomes the owner where the upstream site's owner can't be taken over."},
			{"KIOSC_UPSTREAM_URL", "upstream-url", Site,
				pasted(text(&m.Site.Upstream.URL, ""), notation.URL).like("https://sodar.example.org"),
				"Address of the upstream site, if it isn't set on the admin page."},
			{"KIOSC_UPSTREAM_SECRET", "upstream-secret-file", Site,
				secret(&m.Site.Upstream.Secret).like("as-the-upstream-site-shows-it"),
				"Secret of the upstream site, if it isn't set on the admin page."},
			{"KIOSC_UPSTREAM_CA_FILE", "upstream-ca-file", Node,
				authorities(&m.Site.Upstream.CAs).like("/etc/kiosc/upstream-ca.pem"),
				"PEM file of the CAs that may have signed the upstream site's certificate; by default those of the " +
					"system."},
			{"KIOSC_UPSTREAM_ALLOW_PLAIN", "upstream-allow-plain", Site, truth(&m.Site.Upstream.AllowPlain, false),
				"Let the secret go to the upstream site without TLS, for tests."},
		},
	}, {
		Title: "Scheduled backups", Of: Manager | Dev,
		About: "The leader writes a backup each night at 3:47, or as `KIOSC_TASK_SCHEDULE` says for the task `backup`.",
		Settings: []Setting{
			{"KIOSC_BACKUPS_DIR", "backups-dir", Node, text(&m.Backups.Dir, "").like("/srv/kiosc-backups"),
				"Directory for them, best the same one of another machine on all managers, or a place in an S3 store " +
					"as `s3://bucket/folder`. Without it there are none."},
			{"KIOSC_BACKUPS_PASSPHRASE", "backups-passphrase-file", Site,
				secret(&m.Backups.Passphrase).like("a-long-passphrase"),
				"Passphrase that they can be restored with. Keep it elsewhere, too."},
			{"KIOSC_BACKUPS_KEEP", "backups-keep", Site, number(&m.Backups.Keep, 14, 1, 10_000),
				"How many are kept."},
		},
	}, {
		Title: "Content store", Of: Manager | Dev,
		About: "The content store holds archived images and volume snapshots; see docs/store.md.",
		Settings: []Setting{
			{"KIOSC_STORE", "store", Node, text(&m.Store.Location, "").like("/srv/kiosc-store"),
				"Directory or `s3://bucket/folder` of the content store; by default `store` in the data directory. " +
					"Several managers must share it."},
			{contentstore.ArchiveSetting, "image-archive", Site,
				truth(&m.Store.ImageArchive, false).titled("Image archive"),
				"Archive the images in use in the content store. A new site starts with this turned on."},
			{contentstore.SnapshotsSetting, "scheduled-snapshots", Site,
				truth(&m.Store.ScheduledSnapshots, false).titled("Scheduled snapshots"),
				"Take volume snapshots on a schedule and when an instance stops. A new site starts with this " +
					"turned on."},
			{"KIOSC_STORE_BACKUP_DAYS", "store-backup-days", Site,
				count(&m.Store.BackupLife, day, int(contentstore.DefaultBackupLife/day), 0, century).
					titled("Content retention for manual backups"),
				"Number of days for which the content store keeps the images and snapshots that a manual backup " +
					"refers to."},
		},
	}, {
		Title: "Volume snapshots", Of: Manager | Dev,
		About: "A snapshot is kept if any rule keeps it; see docs/snapshots.md.",
		Settings: []Setting{
			{"KIOSC_SNAPSHOT_INTERVAL", "snapshot-interval", Site,
				span(&m.Snapshots.Interval, snapshots.Defaults.Interval, time.Minute, forever).
					titled("Snapshot interval"),
				"Time between the scheduled snapshots of a volume that is in use."},
			{"KIOSC_SNAPSHOT_KEEP_LAST", "snapshot-keep-last", Site,
				number(&m.Snapshots.KeepLast, snapshots.Defaults.KeepLast, 1, 1000).titled("Recent snapshots"),
				"Number of the newest automatic snapshots to keep, and of the newest manual ones."},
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
		Settings: v.directory(0, "ENABLE_LDAP", "AUTH_LDAP_", "KIOSC_LDAP_"),
	}, {
		Title: "A second directory", Of: Manager | Dev,
		About: "A second directory has the same settings as the first, with other names: `ENABLE_LDAP_SECONDARY`, " +
			"`AUTH_LDAP2_…` and `KIOSC_LDAP2_…`.",
		Settings: v.directory(1, "ENABLE_LDAP_SECONDARY", "AUTH_LDAP2_", "KIOSC_LDAP2_"),
	}, {
		Title: "OpenID Connect", Of: Manager | Dev,
		Settings: v.provider(),
	}, {
		Title: "Docker hosts", Of: Agent | Dev,
		Settings: []Setting{
			{"KIOSC_DOCKER_HOST", "docker-host", Node, text(&v.Engine.Host, "").like("unix:///var/run/docker.sock"),
				"Address of the Docker Engine; by default that of `DOCKER_HOST`, or the local socket."},
			{"KIOSC_CONTAINERD_ROOT", "containerd-root", Node,
				text(&v.Engine.ContainerdRoot, "").like("/srv/containerd"),
				"Root directory of containerd, whose disk is monitored if Docker uses the containerd image store; by " +
					"default that in `/etc/containerd/config.toml`, or `/var/lib/containerd`."},
			{"KIOSC_LABEL", "label", Node, labels(&v.Agent.Labels).like("gpu=true,disk=ssd"),
				"Labels that placement can ask for, with commas between."},
			{"KIOSC_NETWORK_MODE", "network-mode", Node,
				oneOf(&v.Engine.NetworkMode, engine.ModeAuto, engine.ModeAuto, engine.ModeDockerShared,
					engine.ModeHost),
				"How containers are reached: `docker-shared` (at their address), `host` (at a port of 127.0.0.1), or " +
					"`auto`."},
			{"KIOSC_SUBNET_POOL", "subnet-pool", Node,
				parsed(&v.Engine.SubnetPool, "prefix", engine.DefaultSubnetPool, prefix),
				"Addresses for the networks of projects, which get a /26 each."},
			{"KIOSC_APP_ACCESS", "app-access", Node,
				list(&v.Agent.Allowed, "address", firewall.ParseEndpoint).like("192.0.2.7:5432"),
				"IPv4 addresses or prefixes, with a port or without, that apps may reach although they are this " +
					"host's, a manager's or link-local."},
			{"KIOSC_DATA_SOURCES", "data-sources", Node,
				list(&v.Engine.DataSources, "source", datamount.ParseAllowed).like("/srv/data,nfs.example.org:/export"),
				"Directories of this host, and NFS exports, that data mounts may give to apps with all that lies " +
					"below. Without it they give nothing."},
			{"KIOSC_AGENT_SHUTDOWN_TIMEOUT", "agent-shutdown-timeout", Node,
				span(&v.Agent.ShutdownTimeout, agentTimeout, 0, day),
				"How long answers of apps may go on when an agent stops."},
		},
	}, v.commands()}
}
