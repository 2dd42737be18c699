// Package service wires a manager's services together and maps their errors to HTTP status codes. Each use case is
// implemented once, in a subpackage; the web UI, the REST API, the CLI and the proxy call it and decide nothing.
//
// Invariants of every service:
//   - Every exported method that takes an auth.Actor checks its permissions before reading or changing anything.
//   - Services do not depend on HTTP handlers, Docker or agents. Imports point one way: templates, images and sharing
//     use apps; files uses projects; apps and projects use people; upstream uses site; all use timeline and auth.
package service

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/consensus"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
	"kiosc/manager/control/bundlestore"
	"kiosc/manager/control/operation"
	"kiosc/manager/external/oidc"
	"kiosc/manager/node/health"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/bundles"
	"kiosc/manager/service/checks"
	"kiosc/manager/service/data"
	"kiosc/manager/service/deploy"
	"kiosc/manager/service/files"
	"kiosc/manager/service/images"
	"kiosc/manager/service/importer"
	"kiosc/manager/service/notices"
	"kiosc/manager/service/operations"
	"kiosc/manager/service/people"
	"kiosc/manager/service/projects"
	"kiosc/manager/service/publishing"
	"kiosc/manager/service/search"
	"kiosc/manager/service/sharing"
	"kiosc/manager/service/site"
	"kiosc/manager/service/templates"
	"kiosc/manager/service/timeline"
	"kiosc/manager/service/upstream"
	"kiosc/manager/service/versions"
	"kiosc/manager/service/volumes"
)

// Services are those of one manager. They are safe for use by many goroutines.
type Services struct {
	Timeline  *timeline.Timeline
	People    *people.Service
	Site      *site.Service
	Upstream  *upstream.Service
	Projects  *projects.Service
	Files     *files.Service
	Apps      *apps.Service
	Templates *templates.Service
	Images    *images.Service
	Bundles   *bundles.Service
	Deploy    *deploy.Service
	Data      *data.Service
	Sharing   *sharing.Service
	Search    *search.Service
	Importer  *importer.Service
	Notices   *notices.Service
	Volumes   *volumes.Service
	Versions  *versions.Service
	Checks    *checks.Service

	Operations *operations.Service
	Publishing *publishing.Service
}

// Config is what the services work with. Tests leave out what they don't ask for.
type Config struct {
	Node   *consensus.Node
	Health *health.Health
	Sealer auth.Sealer
	Site   Settings
	// Now has Site with what administrators have changed since, and Check is site.Config's CheckSettings; nil for both
	// where they can't change anything.
	Now   func() *Settings
	Check func(values map[string]string) (mistakes map[string]msg.Text)

	Directories []people.DirectoryWithRules
	OpenID      *oidc.Client // nil for none
	OpenIDRules people.GroupRules

	Operations   *operation.Executor
	Cluster      site.Cluster
	Tasks        site.Tasks
	Resources    site.Resources
	Rotations    site.Rotations
	Backups      site.Backups
	Content      site.ContentStore
	Recovery     func(context.Context) (*site.Recovery, error)
	Facts        func() (checks.Facts, error)
	Progress     apps.Progress
	Usage        apps.Usage
	Images       images.Checker
	ImageStore   func(context.Context) (blob.Store, error)
	Bundles      *bundlestore.Store
	ImageArchive versions.ImageArchive
	Resolve      versions.Resolver
	Hosts        apps.Hosts
	Transfers    transfer.Runner
	Reachable    func(node string) (reachable, shuttingDown bool) // optional
	Snapshots    volumes.Snapshots
	Moved        func(state.Access)
	Reads        timeline.Reads
	CannotBuild  deploy.NetworkCheck // optional
	// Screenshot is that of apps.Config.
	Screenshot func(ctx context.Context, of apps.ScreenshotTarget) ([]byte, error)

	// Address is that at which people open Kiosc, without a slash at its end; empty where it isn't known.
	Address string
	// Dir is where a dry run of an import has its copy of the state; empty for the system's own directory for such
	// files.
	Dir string
	// Binary replaces the running binary in version archives.
	Binary string

	Logger *slog.Logger
}

// Settings are what the site decides. They must be the same on all managers. The zero value has the defaults.
type Settings struct {
	// MaxInactivityDays is how many days an app may be unused at most; 0 for apps.DefaultMaxInactivity.
	MaxInactivityDays int
	// ActionMinDelay is how long after a user's action on a container the next one is refused; 0 for no such delay.
	ActionMinDelay time.Duration
	// MaxOwnInstances is how many apps a user can have an own instance of; 0 for any number.
	MaxOwnInstances int
	// ShareLinks lets people without an account open apps by links, and MaxLinkDays is how many days a link is valid at
	// most; 0 for sharing.DefaultLinkDays.
	ShareLinks  bool
	MaxLinkDays int
	// PublicVersions lets owners open published versions to anyone.
	PublicVersions bool
	Files          files.Settings
	// DelegateLimit is how many delegates a project may have; 0 for any number.
	DelegateLimit int
	// InviteLife is how long an invite is valid; 0 for projects.DefaultInviteLife.
	InviteLife time.Duration
	// SessionLife is how long a login lasts at most, SessionIdle how long one that isn't used; 0 for the defaults.
	SessionLife, SessionIdle time.Duration
	// UnencryptedBackups says which clients get backups in the unencrypted format.
	UnencryptedBackups site.BackupPolicy
	// KeepTimeline is how long events of the timeline are kept; 0 for always.
	KeepTimeline time.Duration
	// KeepStatistics is how long usage statistics are kept; 0 for always.
	KeepStatistics time.Duration
	// LocalUsers says that the invited may make an account with a password of Kiosc's own, and that users with a
	// password of the upstream site's own are taken over who are here.
	LocalUsers bool
	Branding   site.Branding
	// Mail sends the links of invites; nil where the site has no mail server.
	Mail     projects.Mailer
	Upstream upstream.Settings
	// Shown are all settings of this manager as it was started.
	Shown []site.Setting
}

// New makes the services.
func New(cfg Config) *Services {
	s, set, now, attempts := &Services{}, cfg.Site, cfg.Now, &auth.Attempts{}
	if now == nil {
		now = func() *Settings { return &set }
	}
	if cfg.Check == nil {
		cfg.Check = func(map[string]string) map[string]msg.Text { return nil }
	}
	s.Timeline = timeline.New(timeline.Config{Node: cfg.Node, Health: cfg.Health, Reads: cfg.Reads, Logger: cfg.Logger})
	s.People = people.New(people.Config{
		Node:           cfg.Node,
		Timeline:       s.Timeline,
		Sealer:         cfg.Sealer,
		Attempts:       attempts,
		Directories:    cfg.Directories,
		OpenID:         cfg.OpenID,
		OpenIDRules:    cfg.OpenIDRules,
		SessionLife:    func() time.Duration { return now().SessionLife },
		SessionIdle:    func() time.Duration { return now().SessionIdle },
		ShareLinks:     func() bool { return now().ShareLinks },
		PublicVersions: func() bool { return now().PublicVersions },
		Logger:         cfg.Logger,
	})
	s.Site = site.New(site.Config{
		Node:          cfg.Node,
		Health:        cfg.Health,
		Timeline:      s.Timeline,
		Cluster:       cfg.Cluster,
		Tasks:         cfg.Tasks,
		Resources:     cfg.Resources,
		Rotations:     cfg.Rotations,
		Backups:       cfg.Backups,
		Content:       cfg.Content,
		Recovery:      cfg.Recovery,
		Settings:      set.Shown,
		Branding:      func() site.Branding { return now().Branding },
		CheckSettings: cfg.Check,
		Logger:        cfg.Logger,

		UnencryptedBackups: func() site.BackupPolicy { return now().UnencryptedBackups },
	})
	s.Upstream = upstream.New(upstream.Config{
		Settings:   set.Upstream,
		Node:       cfg.Node,
		Timeline:   s.Timeline,
		Site:       s.Site,
		Sealer:     cfg.Sealer,
		Attempts:   attempts,
		LocalUsers: func() bool { return now().LocalUsers },
		Logger:     cfg.Logger,
	})
	s.Projects = projects.New(projects.Config{
		Store:         cfg.Node.Store(),
		Timeline:      s.Timeline,
		Hosts:         cfg.Hosts,
		CreatesHere:   set.Upstream.CreatesHere(),
		FilesOff:      set.Files.Off,
		DelegateLimit: func() int { return now().DelegateLimit },
		InviteLife:    func() time.Duration { return now().InviteLife },
		LocalUsers:    func() bool { return now().LocalUsers },
		AdminSignUp:   cfg.adminSignUp,
		Mail:          set.Mail,
		Logger:        cfg.Logger,
	})
	s.Files = files.New(files.Config{
		Settings: func() files.Settings { return now().Files },
		Node:     cfg.Node,
		Timeline: s.Timeline,
		Scarce:   func() bool { return cfg.Cluster != nil && cfg.Cluster.Scarce() },
		Logger:   cfg.Logger,
	})
	s.Notices = notices.New(notices.Config{Store: cfg.Node.Store(), Timeline: s.Timeline, Address: cfg.Address,
		Mail: set.Mail})
	s.Search = search.New(cfg.Node.Store(), set.Files.Off)
	s.Apps = apps.New(apps.Config{
		Node:              cfg.Node,
		Timeline:          s.Timeline,
		People:            s.People,
		Sealer:            cfg.Sealer,
		Progress:          cfg.Progress,
		Usage:             cfg.Usage,
		Hosts:             cfg.Hosts,
		Moved:             cfg.Moved,
		Screenshot:        cfg.Screenshot,
		MaxInactivityDays: func() int { return now().MaxInactivityDays },
		ActionMinDelay:    func() time.Duration { return now().ActionMinDelay },
		MaxOwnInstances:   func() int { return now().MaxOwnInstances },
		ShareLinks:        func() bool { return now().ShareLinks },
		PublicVersions:    func() bool { return now().PublicVersions },
		Logger:            cfg.Logger,
	})
	s.Templates = templates.New(templates.Config{Node: cfg.Node, Timeline: s.Timeline, Apps: s.Apps})
	s.Images = images.New(images.Config{
		Node:     cfg.Node,
		Timeline: s.Timeline,
		Apps:     s.Apps,
		Sealer:   cfg.Sealer,
		Checker:  cfg.Images,
		Content:  cfg.ImageStore,
		Logger:   cfg.Logger,
	})
	s.Bundles = bundles.New(bundles.Config{Node: cfg.Node, Timeline: s.Timeline, Store: cfg.Bundles})
	s.Deploy = deploy.New(deploy.Config{
		Node:        cfg.Node,
		Apps:        s.Apps,
		Templates:   s.Templates,
		Bundles:     s.Bundles,
		Store:       cfg.Bundles,
		CannotBuild: cfg.CannotBuild,
	})
	s.Publishing = publishing.New(publishing.Config{
		Node:    cfg.Node,
		Sealer:  cfg.Sealer,
		Apps:    s.Apps,
		Bundles: s.Bundles,
		Deploy:  s.Deploy,
	})
	s.Data = data.New(data.Config{Node: cfg.Node, Timeline: s.Timeline, Hosts: cfg.Hosts})
	s.Volumes = volumes.New(volumes.Config{
		Node:      cfg.Node,
		Timeline:  s.Timeline,
		Site:      s.Site,
		Cluster:   cfg.Cluster,
		Runner:    cfg.Transfers,
		Snapshots: cfg.Snapshots,
		Logger:    cfg.Logger,
	})
	s.Versions = versions.New(versions.Config{
		Node:         cfg.Node,
		Timeline:     s.Timeline,
		Sealer:       cfg.Sealer,
		Volumes:      s.Volumes,
		Operations:   cfg.Operations,
		Reachable:    cfg.Reachable,
		ImageArchive: cfg.ImageArchive,
		Bundles:      cfg.Bundles,
		Apps:         s.Apps,
		Files:        s.Files,
		Resolve:      cfg.Resolve,
		FileHost:     set.Files.Host(),
		Address:      cfg.Address,
		Binary:       cmp.Or(cfg.Binary, "/proc/self/exe"),
		Logger:       cfg.Logger,
	})
	s.Operations = operations.New(operations.Config{
		Store:    cfg.Node.Store(),
		Health:   cfg.Health,
		Executor: cfg.Operations,
		Volumes:  s.Volumes,
	})
	s.Sharing = sharing.New(sharing.Config{
		Node:           cfg.Node,
		Timeline:       s.Timeline,
		People:         s.People,
		ShareLinks:     func() bool { return now().ShareLinks },
		PublicVersions: func() bool { return now().PublicVersions },
		Apps:           s.Apps,
		MaxLinkDays:    func() int { return now().MaxLinkDays },
		Attempts:       attempts,
	})
	s.Checks = checks.New(checks.Config{
		Store:    cfg.Node.Store(),
		Timeline: s.Timeline,
		Site:     s.Site,
		People:   s.People,
		Images:   s.Images,
		Apps:     s.Apps,
		Facts:    cfg.Facts,
	})
	s.Importer = importer.New(importer.Config{
		Node:              cfg.Node,
		Timeline:          s.Timeline,
		Sealer:            cfg.Sealer,
		Files:             s.Files.Limits,
		MaxInactivityDays: s.Apps.MaxInactivity,
		DelegateLimit:     func() int { return now().DelegateLimit },
		Start: func(ctx context.Context, a auth.Actor, container string) error {
			_, err := s.Apps.Act(ctx, a, container, state.Start)
			return err
		},
		DefaultAdmin: func() string { return s.Upstream.SyncOptions().DefaultAdmin },
		Scarce:       func() bool { return cfg.Cluster != nil && cfg.Cluster.Scarce() },
		Issuer:       cfg.OpenID.Issuer(),
		Dir:          cfg.Dir,
		Logger:       cfg.Logger,
	})
	return s
}
