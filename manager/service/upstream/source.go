package upstream

import (
	"context"
	"crypto/x509"
	"strings"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/site"
	"kiosc/manager/service/timeline"
)

// Settings are what the operator decides of the upstream site. They must be the same on all managers. The zero value is
// a site that stands alone, and may give projects to others.
type Settings struct {
	// Target says that projects, users and roles are taken over from another site.
	Target bool
	// Enable lets the leader sync by itself, every Interval; without, only when it is asked to.
	Enable   bool
	Interval time.Duration // 0 for DefaultSyncInterval
	// NoCreate says that people create no projects here beside those that are taken over.
	NoCreate bool
	// DefaultAdmin is the name of the user who owns what somebody owns at the upstream site who can't be taken over;
	// empty for DefaultAdmin.
	DefaultAdmin string
	// URL and Secret are of the upstream site; both empty for one that is set on the admin page.
	URL, Secret string
	// CAs may have signed its certificate; nil for those of the system.
	CAs *x509.CertPool
	// AllowPlain lets the secret go over the network without TLS.
	AllowPlain bool
}

// What SODAR has by default.
const (
	DefaultSyncInterval = 5 * time.Minute
	DefaultAdmin        = "admin"
)

// UpstreamTask is the name of the periodic task that syncs with the upstream site.
const SyncTask = "upstream-sync"

var (
	errNoTarget = fault.New(fault.Conflict, "This site is not a target site. To sync with an upstream site, set "+
		"PROJECTROLES_SITE_MODE=TARGET on all managers.")
	errNoSource = fault.New(fault.Conflict, "No upstream site is configured. Enter its URL and secret in the "+
		"administration area, or set KIOSC_UPSTREAM_URL and KIOSC_UPSTREAM_SECRET.")
)

// CreatesHere tells whether people may create projects here at all.
func (s Settings) CreatesHere() bool { return !s.Target || !s.NoCreate }

// View is the status of the sync with the upstream site.
type View = client.UpstreamOf[msg.Text]

// Status tells how this site stands to the upstream one, for superusers.
func (s *Service) Status(ctx context.Context, a auth.Actor) (view View, err error) {
	if err := a.CheckAdmin(); err != nil {
		return view, err
	}
	set := s.cfg.Settings
	view = View{
		Target:       set.Target,
		Enabled:      set.Enable,
		Interval:     s.SyncInterval(),
		CreatesHere:  set.CreatesHere(),
		LocalUsers:   s.cfg.LocalUsers(),
		DefaultAdmin: s.SyncOptions().DefaultAdmin,
		URL:          set.URL,
		BySettings:   set.URL != "",
	}
	err = s.store.View(func(tx *state.Tx) error {
		if err := countSynced(tx, &view); err != nil {
			return err
		}
		result, ok, err := tx.UpstreamResult()
		if ok {
			view.Result = resultView(&result)
		}
		if err != nil || view.BySettings {
			return err
		}
		site, _, err := tx.UpstreamSite()
		view.Name, view.URL = site.Name, site.URL
		return err
	})
	if err != nil || !set.Target {
		return view, err
	}
	all, err := s.cfg.Site.Tasks(ctx, a)
	for i := range all {
		if all[i].Name == SyncTask {
			view.Task = &all[i]
		}
	}
	return view, err
}

func resultView(r *state.UpstreamResult) *client.UpstreamResultOf[msg.Text] {
	view := &client.UpstreamResultOf[msg.Text]{
		Error:     r.Error,
		Skipped:   r.Skipped,
		Since:     r.Since,
		ChangedAt: r.ChangedAt,
		Users:     client.UpstreamCounts(r.Users),
		Projects:  client.UpstreamCounts(r.Projects),
		Roles:     client.UpstreamCounts(r.Roles),
	}
	if r.Skips != nil { // the response distinguishes null from an empty list
		view.Skips = []client.UpstreamSkipOf[msg.Text]{}
	}
	for _, s := range r.Skips {
		view.Skips = append(view.Skips,
			client.UpstreamSkipOf[msg.Text]{Kind: s.Kind, Name: s.Name, Reason: msg.Stored(s.Reason, s.ReasonMsg)})
	}
	return view
}

func countSynced(tx *state.Tx, v *View) error {
	projects, err := tx.Projects()
	if err != nil {
		return err
	}
	for _, p := range projects {
		switch {
		case !p.Upstream:
		case p.Type == state.TypeCategory:
			v.Categories++
		default:
			v.Projects++
		}
	}
	users, err := tx.Users()
	for _, u := range users {
		if u.Upstream {
			v.Users++
		}
	}
	return err
}

// SyncInterval is how often the leader syncs.
func (s *Service) SyncInterval() time.Duration {
	if s.cfg.Interval > 0 {
		return s.cfg.Interval
	}
	return DefaultSyncInterval
}

// SyncOptions are what the settings say of the sync.
func (s *Service) SyncOptions() Options {
	o := Options{LocalUsers: s.cfg.LocalUsers(), DefaultAdmin: s.cfg.DefaultAdmin}
	if o.DefaultAdmin == "" {
		o.DefaultAdmin = DefaultAdmin
	}
	return o
}

// Source is the upstream site with its secret. It is for the sync alone, and is never shown.
func (s *Service) Source() (Source, error) {
	set := s.cfg.Settings
	source := Source{URL: set.URL, Secret: set.Secret, CAs: set.CAs, AllowPlain: set.AllowPlain}
	if set.URL != "" {
		return source, nil
	}
	err := s.store.View(func(tx *state.Tx) error {
		site, ok, err := tx.UpstreamSite()
		if err != nil {
			return err
		}
		if !ok {
			return errNoSource
		}
		secret, err := s.cfg.Sealer.Open(site.Sealed, state.UpstreamContext(site.ID))
		source.URL, source.Secret = site.URL, string(secret)
		return err
	})
	return source, err
}

// Sync syncs with the upstream site now, for superusers, and waits for the end as RunTask does.
func (s *Service) Sync(ctx context.Context, a auth.Actor) (site.TaskStatus, error) {
	if err := a.CheckAdmin(); err != nil {
		return site.TaskStatus{}, err
	}
	if !s.cfg.Target {
		return site.TaskStatus{}, errNoTarget
	}
	return s.cfg.Site.RunTask(ctx, a, SyncTask)
}

// maxSecret bounds the secret of a remote site, in bytes.
const maxSecret = 1024

// SetSource sets the upstream site. Only superusers may. A secret is kept only for the address that it was given for.
func (s *Service) SetSource(ctx context.Context, a auth.Actor, in client.UpstreamInput) error {
	if err := a.CheckAdmin(); err != nil {
		return err
	}
	if s.cfg.URL != "" {
		return fault.New(fault.Conflict, "The upstream site is set by KIOSC_UPSTREAM_URL and cannot be changed here.")
	}
	in.Name, in.URL, in.Secret = strings.TrimSpace(in.Name), strings.TrimRight(notation.URL(in.URL), "/"),
		notation.Trim(in.Secret)
	if _, err := CheckURL(in.URL, s.cfg.AllowPlain); err != nil {
		return fault.Field("url", msg.OfError(err))
	}
	var site state.RemoteSite
	var known bool
	err := s.store.View(func(tx *state.Tx) (err error) {
		site, known, err = tx.UpstreamSite()
		return err
	})
	if err != nil {
		return err
	}
	if !known {
		site = state.RemoteSite{ID: uuid.NewString(), Upstream: true, CreatedAt: timeline.Now()}
	}
	switch keep := in.Secret == "" || in.Secret == spec.Masked; {
	case len(in.Secret) > maxSecret:
		return fault.Field("secret", "The secret is too long.")
	case keep && (!known || site.URL != in.URL):
		return fault.Field("secret", "Enter the secret that the upstream site has configured for this site.")
	case !keep:
		if site.Sealed, err = s.cfg.Sealer.Seal([]byte(in.Secret), state.UpstreamContext(site.ID)); err != nil {
			return err
		}
	}
	site.Name, site.URL = in.Name, in.URL
	e := timeline.NewEvent(a, timeline.AppProjects, "", "remote_site_update", "set the upstream site {site}",
		siteObject(site))
	_, err = timeline.Act[state.RemoteSite](ctx, s.cfg.Timeline, &state.RemoteSiteSet{Site: site}, e)
	return err
}

// RemoveSource forgets the upstream site and its secret. What was taken over stays as it is. Only superusers may.
func (s *Service) RemoveSource(ctx context.Context, a auth.Actor) error {
	if err := a.CheckAdmin(); err != nil {
		return err
	}
	var site state.RemoteSite
	err := s.store.View(func(tx *state.Tx) (err error) {
		var ok bool
		if site, ok, err = tx.UpstreamSite(); err == nil && !ok {
			err = errNoSite
		}
		return err
	})
	if err != nil {
		return err
	}
	e := timeline.NewEvent(a, timeline.AppProjects, "", "remote_site_delete", "remove the upstream site {site}",
		siteObject(site))
	_, err = timeline.Act[state.RemoteSite](ctx, s.cfg.Timeline, &state.RemoteSiteRemoved{ID: site.ID}, e)
	return err
}

// maxReleased is how many things are released by one command.
const maxReleased = 5000

// Release makes projects that were taken over be changed here. What the upstream site still has is taken over again by
// the next sync. Only superusers may.
func (s *Service) Release(ctx context.Context, a auth.Actor,
	in client.ReleaseInput) (released state.UpstreamTally, err error) {
	if err := a.CheckAdmin(); err != nil {
		return released, err
	}
	var projects, users []string
	err = s.store.View(func(tx *state.Tx) error {
		projects, users, err = toRelease(tx, in)
		return err
	})
	for (len(projects) > 0 || len(users) > 0) && err == nil {
		c := &state.UpstreamTaken{ID: uuid.NewString(), At: timeline.Now()}
		c.Released, projects = cutAt(projects, maxReleased)
		c.ReleasedUsers, users = cutAt(users, maxReleased)
		e := timeline.NewEvent(a, timeline.AppProjects, "", "remote_release",
			"release projects from the upstream site")
		e.Extra = map[string]string{"projects": timeline.ShortList(c.Released)}
		var part state.UpstreamTally
		part, err = timeline.Act[state.UpstreamTally](ctx, s.cfg.Timeline, c, e)
		released.Projects.Changed += part.Projects.Changed
		released.Users.Changed += part.Users.Changed
	}
	return released, err
}

func cutAt(list []string, n int) (first, rest []string) {
	n = min(n, len(list))
	return list[:n], list[n:]
}

func toRelease(tx *state.Tx, in client.ReleaseInput) (projects, users []string, err error) {
	for _, name := range in.Projects {
		p, err := projectNamed(tx, name)
		if err != nil {
			return nil, nil, err
		}
		if !p.Upstream {
			return nil, nil, fault.New(fault.Conflict, msg.New(`"%s" does not come from the upstream site.`, p.Title))
		}
		projects = append(projects, p.ID)
	}
	if !in.All {
		return projects, nil, nil
	}
	all, err := tx.Projects()
	if err != nil {
		return nil, nil, err
	}
	projects = nil
	for _, p := range all {
		if p.Upstream {
			projects = append(projects, p.ID)
		}
	}
	people, err := tx.Users()
	for _, u := range people {
		if u.Upstream {
			users = append(users, u.ID)
		}
	}
	return projects, users, err
}
