package manager

import (
	"log/slog"
	"net/netip"
	"net/url"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/control/install"
	"kiosc/manager/control/snapshots"
	"kiosc/manager/external/ldap"
	"kiosc/manager/external/oidc"
	"kiosc/manager/node/backup"
	"kiosc/manager/node/contentstore"
	"kiosc/manager/node/disk"
	"kiosc/manager/service"
	"kiosc/manager/service/notices"
	"kiosc/manager/service/people"
	"kiosc/manager/web/acme"
	"kiosc/proxy"
)

// Config is what an operator decides.
type Config struct {
	DataDir string
	// Listen is for browsers and API clients, ClusterListen for agents and other managers; host:port each.
	Listen, ClusterListen string
	// HTTPListen is where those who come over plain HTTP are led to Web.Site, host:port; empty for nowhere.
	HTTPListen string
	// AppListen is the host:port of the apps' origin; empty to derive it from Listen.
	AppListen string
	// Advertise is the host:port at which other nodes reach ClusterListen; empty for one that is found out.
	Advertise string
	// Name is what people call this manager.
	Name string
	// Bootstrap makes a new cluster if the data directory has none. Join are cluster ports of managers of a cluster to
	// enter instead, with Token.
	Bootstrap bool
	Join      []string
	Token     string
	// NodeGrace is how long a Docker host may be unseen before its containers are placed elsewhere.
	NodeGrace time.Duration
	// TransferLimit is the bandwidth for bulk transfers, in bytes per second; 0 for no limit.
	TransferLimit int64
	Web           WebConfig
	// OpenID is the provider at which people can log in; nil for none.
	OpenID *OpenIDConfig
	// UsageInterval is how often what containers use is read; 0 for usage.DefaultEvery.
	UsageInterval time.Duration
	// Site are the settings that must be the same on all managers.
	Site service.Settings
	// Settings are hashes of all that must be the same on all managers, by the names of the settings, for comparing
	// them.
	Settings map[string]uint32
	// Fixed are the texts of settings that a flag or variable gives, and that could also be set for the whole site.
	Fixed map[string]string
	// With returns this configuration with values that are set for the whole site, by the names of the settings,
	// wherever neither a flag nor a variable gives one. Those that can't be used are left out, and mistakes has a
	// sentence for each. nil where none can be set.
	With func(values map[string]string) (cfg Config, mistakes map[string]msg.Text)
	// Directories are those that people log in with, two at most.
	Directories []DirectoryConfig
	// Webhook is where notices are posted, and NoticePace how long they wait; the zero value for the defaults.
	Webhook    notices.WebhookConfig
	NoticePace notices.Pace
	// Backups are those that the leader makes by itself.
	Backups backup.Config
	// Store configures the content store.
	Store contentstore.Settings
	// Snapshots are the schedule and retention of volume snapshots; the zero value for the defaults.
	Snapshots snapshots.Settings
	// Browser is a program that takes pictures of apps, such as /usr/bin/chromium; empty for none.
	Browser string
	// Limits are what the site allows each app.
	Limits dispatch.Limits
	// Install has the package mirrors, the proxy and the time limit of installations.
	Install install.Settings
	// MetricsListen is where Prometheus reads, host:port; empty for nowhere.
	MetricsListen string
	// DiskMark is the free room below which this manager's disk is nearly full; the zero value for disk.DefaultMark.
	DiskMark disk.Threshold
	// HostMark is the same for Docker's data, below which a Docker host gets no new containers.
	HostMark disk.Threshold
	// MemoryMark is the available memory below which a Docker host's suspended apps are stopped.
	MemoryMark disk.Threshold
	// InstanceDrain is how long visitors can go on with an instance of an app that an update replaces.
	InstanceDrain time.Duration
	// MaxStarts is how many containers a Docker host starts at a time; 0 for any number.
	MaxStarts int
	// LogLimits bound the log of each container; the zero value leaves them as they are.
	LogLimits state.LogLimits
	// SyncGrace is how long a container may be other than its last action wants before that is repeated; 0 for the
	// default.
	SyncGrace time.Duration
	// KeepSilent leaves apps alone that don't answer at their heartbeat URL; otherwise they are restarted.
	KeepSilent bool
	// CertLife is how long the certificates of nodes are valid; 0 for the default.
	CertLife time.Duration
	// Schedules has schedules of periodic tasks by their names, instead of their own; see tasks.Task.
	Schedules map[string]string
	// RaftLog is the kind of Raft log of a new data directory.
	RaftLog consensus.LogKind
	// RaftMultiplier slows down Raft's clock; see consensus.Config.
	RaftMultiplier int
	// NoHandoff has connections to apps on this machine go through the session with their agent.
	NoHandoff bool
	// NoCommitHints is that of consensus.Config.
	NoCommitHints bool
	// ShutdownDelay is how long the manager still serves when it is stopped, for load balancers to see that it isn't
	// ready any more. Then requests under way have ShutdownTimeout to end.
	ShutdownDelay, ShutdownTimeout time.Duration
	// AdminPassword is the first admin's, at the very first start only; empty for a generated one.
	AdminPassword string
	// Version is what nodes and the API call the program, and Build what the foot of each page does, with the commit.
	Version, Build string
	Logger         *slog.Logger
}

// WebConfig is what an operator decides of the web port.
type WebConfig struct {
	// CertFile and KeyFile are PEM files for TLS. Where both are empty, SelfSigned says whether the manager makes a
	// certificate itself or speaks plain HTTP.
	CertFile, KeyFile string
	SelfSigned        bool
	// ACME is a CA that issues certificates for Site and Apps. Until there is one, the manager shows its own.
	ACME acme.Settings
	// TrustedProxies are where proxies in front connect from.
	TrustedProxies []netip.Prefix
	// Site is the address of Kiosc's own pages; nil where nobody has said. Apps gives apps hosts of their own; nil for
	// none.
	Site *url.URL
	Apps *proxy.AppHosts
	// SeparateApps serves apps from another origin than Site, unless they have subdomains. It can change at run time.
	SeparateApps bool
	// AppURL is that origin, and implies SeparateApps; nil for a second port. It requires Site.
	AppURL *url.URL
	// Limits hold for each app, on each manager by itself.
	Limits proxy.Limits
}

// DirectoryConfig is an LDAP directory that people log in with, and what its groups give.
type DirectoryConfig struct {
	LDAP  ldap.Config
	Rules people.GroupRules
}

// OpenIDConfig is the OpenID provider at which people can log in, and what its groups give.
type OpenIDConfig struct {
	Provider oidc.Config
	Rules    people.GroupRules
}

func (c *Config) dispatchSettings() dispatch.Settings {
	return dispatch.Settings{Grace: c.NodeGrace, HostMark: c.HostMark, MemoryMark: c.MemoryMark,
		InstanceDrain: c.InstanceDrain, MaxStarts: c.MaxStarts, Limits: c.Limits}
}
