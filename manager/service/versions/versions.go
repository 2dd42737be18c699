// Package versions implements the use cases for published versions: planning, publishing, listing, withdrawing, and
// exporting and importing version archives. A version is a frozen container, so package apps opens, starts and
// stops it.
//
// Invariants:
//   - A version is committed in one command, after all its content is in the content store.
//   - The files of personal volumes never become part of a version.
//   - A version in a project in which the actor has no role is reported as not found.
//   - An export contains no secret value.
//   - An import is buffered on disk and validated completely before anything is stored.
//   - An import stores content only under IDs that derive from it, and names no image.
package versions

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/limiter"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/bundlestore"
	"kiosc/manager/control/operation"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/files"
	"kiosc/manager/service/timeline"
	"kiosc/manager/service/volumes"
)

// ImageArchive keeps images in the content store; *imagearchive.Archive is one. Its errors are user-facing.
type ImageArchive interface {
	Keep(ctx context.Context, project string, image state.UsedImage, progress func(bytes int64)) error
}

// Config holds the dependencies of a Service.
type Config struct {
	Node       *consensus.Node
	Timeline   *timeline.Timeline
	Sealer     auth.Sealer
	Volumes    *volumes.Service
	Operations *operation.Executor
	// Reachable reports whether this manager can reach an agent. It is optional.
	Reachable func(node string) (reachable, shuttingDown bool)
	// ImageArchive and Bundles are nil in tests without a content store.
	ImageArchive ImageArchive
	Bundles      *bundlestore.Store
	Logger       *slog.Logger

	// The remaining fields are for version archives.
	Apps    *apps.Service
	Files   *files.Service
	Resolve Resolver
	// FileHost is the host name in the URLs of small files. It is empty if the site has none.
	FileHost string
	// Address is the site's URL, if it is known.
	Address string
	// Binary is the path of Kiosc's own binary.
	Binary string
}

// Service is safe for concurrent use.
type Service struct {
	cfg            Config
	store          *state.Store
	publishing     *operation.Handle[publishInput, string]
	archiveStreams *limiter.Limiter // by user ID
}

// New returns a Service, and registers its kind of operation.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, store: cfg.Node.Store(),
		archiveStreams: limiter.NewFair(maxArchiveStreams, maxUserArchiveStreams)}
	s.publishing = operation.Register(cfg.Operations, s.publishKind())
	return s
}

// Path is the permanent URL path of a version.
func Path(id string) string { return "/v/" + id + "/" }

// ErrNoVersion is returned for a version that does not exist or that the actor may not view.
var ErrNoVersion = fault.New(fault.NotFound, "The published version does not exist, or you do not have access to it.")

// View is a published or a withdrawn version.
type View struct {
	ID, Project string
	// App is the ID of the app's container. It is empty for an imported version without an app.
	App string
	// Name, Title and Revision are as in state.Version.
	Name, Title string
	Revision    uint64
	PublishedAt time.Time
	// Container and Contents are empty if the version is withdrawn, and Tombstone is nil if it is not.
	Container state.Container
	Contents
	Tombstone *state.Tombstone
	// Public ignores the site's setting. Check has a reason only for users who may read the log.
	Public bool
	Check  state.VersionCheck
	Damage state.Damage
	// AppStatus is empty if the version is withdrawn.
	AppStatus appstatus.Status
}

// Path is the version's permanent URL path.
func (v *View) Path() string { return Path(v.ID) }

// viewOf does not check that the actor may view the version.
func (s *Service) viewOf(tx *state.Tx, damages *state.DamageCheck, a auth.Actor, id string) (View, error) {
	t, withdrawn, err := tx.Tombstone(id)
	if err != nil || withdrawn {
		return View{ID: t.ID, Project: t.Project, App: t.Of, Name: t.Name, Title: t.Title, Revision: t.Revision,
			PublishedAt: t.PublishedAt, Tombstone: &t}, err
	}
	c, ok, err := tx.Version(id)
	if err != nil {
		return View{}, err
	} else if !ok {
		return View{}, ErrNoVersion
	}
	r, _, revisionErr := tx.Revision(id, c.Revision)
	_, public, publicErr := tx.PublicLink(id)
	check, err := tx.VersionCheck(id)
	damage, damageErr := damages.Of(&c)
	status, statusErr := s.cfg.Apps.StatusReader(tx).OfContainer(&c)
	if err := errors.Join(revisionErr, publicErr, err, damageErr, statusErr); err != nil {
		return View{}, err
	}
	if a.Check(tx, c.Project, auth.ViewLogs) != nil {
		check.Reason, check.ReasonMsg = "", ""
	}
	contents, err := contentsOf(tx, &c, r.Dependencies)
	v := c.Version
	return View{c.ID, c.Project, v.Of, v.Name, v.Title, v.Revision, v.At, c, contents, nil, public, check, damage,
		status}, err
}

// viewFor returns a version for an actor with a right in its project.
func (s *Service) viewFor(tx *state.Tx, a auth.Actor, id string, right auth.Right) (View, error) {
	v, err := s.viewOf(tx, tx.DamageCheck(), a, id)
	if err != nil {
		return View{}, err
	}
	if err = a.Check(tx, v.Project, right); err == nil {
		return v, nil
	}
	if a.Check(tx, v.Project, auth.ViewContainer) != nil {
		err = ErrNoVersion
	}
	return View{}, err
}

// Get returns a version by its ID.
func (s *Service) Get(a auth.Actor, id string) (v View, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		v, err = s.viewFor(tx, a, id, auth.ViewContainer)
		return err
	})
	return v, err
}

// List returns an app's versions, including withdrawn ones, newest first.
func (s *Service) List(a auth.Actor, app string) (list []View, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		c, err := apps.ContainerFor(tx, a, app, auth.ViewContainer)
		if err == nil {
			list, err = s.viewsOf(tx, a, tx.VersionIDsOf(c.ID))
		}
		return err
	})
	return list, err
}

// ListIn returns a project's versions that are not withdrawn, including those without an app, newest first.
func (s *Service) ListIn(a auth.Actor, project string) (list []View, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, project, auth.ViewContainer); err != nil {
			return err
		}
		containers, err := tx.VersionsIn(project)
		if err != nil {
			return err
		}
		var ids []string
		for _, c := range containers {
			ids = append(ids, c.ID)
		}
		list, err = s.viewsOf(tx, a, ids)
		return err
	})
	return list, err
}

func (s *Service) viewsOf(tx *state.Tx, a auth.Actor, ids []string) (list []View, err error) {
	damages := tx.DamageCheck()
	for _, id := range ids {
		v, err := s.viewOf(tx, damages, a, id)
		if err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	slices.SortStableFunc(list, func(a, b View) int { return b.PublishedAt.Compare(a.PublishedAt) })
	return list, nil
}

// Withdraw removes a version for good; see state.VersionWithdrawn. The reason is optional, and is shown to everyone who
// opens the version's URL. It does not wait for the Docker host.
func (s *Service) Withdraw(ctx context.Context, a auth.Actor, id, reason string) (v View, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		v, err = s.viewFor(tx, a, id, auth.WithdrawVersion)
		return err
	})
	if err != nil {
		return v, err
	}
	e := event(a, &v, "withdraw_version", msg.New("withdraw version %s of app {container}", v.Name))
	c := &state.VersionWithdrawn{ID: id, Reason: strings.TrimSpace(reason), User: a.User.Name, At: e.Time}
	if _, err := timeline.Act[state.Tombstone](ctx, s.cfg.Timeline, c, e); err != nil {
		return v, err
	}
	return s.Get(a, id)
}

// event is listed in the timeline of the version's app, if it has one.
func event(a auth.Actor, v *View, name string, description msg.Text) state.Event {
	subject := state.Container{ID: v.App, Project: v.Project}
	if subject.Spec.Title = v.Title; v.App == "" {
		subject.ID = v.ID
	}
	e := apps.ContainerEvent(a, &subject, name, description)
	e.Extra = map[string]string{"version": v.ID}
	return e
}
