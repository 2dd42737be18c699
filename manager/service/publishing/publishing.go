// Package publishing turns the separate requests of a publishing client, such as rsconnect, into one deployment. A
// state.DeploymentDraft collects the name, the title, the variables and the upload; package deploy does the rest.
//
// Invariants:
//   - An app changes only through a deployment, so a failure also undoes its variables.
//   - Clients find and change only the project's containers that run deployed code, and no published version.
//   - Variables and kiosc.yaml are sealed in the draft, and no result contains their values.
package publishing

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/bundles"
	"kiosc/manager/service/deploy"
)

// Config holds the dependencies of a Service.
type Config struct {
	Node    *consensus.Node
	Sealer  auth.Sealer
	Apps    *apps.Service
	Bundles *bundles.Service
	Deploy  *deploy.Service
}

// Service is safe for concurrent use.
type Service struct {
	cfg   Config
	store *state.Store
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, store: cfg.Node.Store()} }

// App is a container as clients see it, or one that its first deployment will create.
type App struct {
	ID, Name, Title       string
	CreatedAt, DeployedAt time.Time
	// Running means that an instance serves the app.
	Running bool
}

const maxName = 255 // characters

// notInName matches what does not fit into the names of the files in which clients record a deployment.
var notInName = regexp.MustCompile(`[^\pL\pM\pN._-]`)

// nameOf derives a name for a container that no client has created.
func nameOf(c *state.Container) string {
	return cmp.Or(c.PublishName, notInName.ReplaceAllString(c.Spec.Title, "_"))
}

func hasName(c *state.Container, name string) bool {
	return nameOf(c) == name || c.PublishName == "" && c.Spec.Title == name
}

func publishable(c *state.Container) bool { return c.Spec.IsRuntime() && c.Version == nil }

func appOf(c *state.Container) App {
	return App{
		ID:         c.ID,
		Name:       nameOf(c),
		Title:      c.Spec.Title,
		CreatedAt:  c.CreatedAt,
		DeployedAt: c.Deployment.At,
		Running:    c.Status.State == state.Running,
	}
}

// containers returns the project's containers with a name, or all, oldest first.
func (s *Service) containers(a auth.Actor, project, name string, right auth.Right) (list []state.Container, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, project, right); err != nil {
			return err
		}
		list, err = tx.AppsOf(project)
		return err
	})
	slices.Reverse(list)
	return slices.DeleteFunc(list, func(c state.Container) bool { return name != "" && !hasName(&c, name) }), err
}

// List returns the apps with a name, or all if it is empty.
func (s *Service) List(a auth.Actor, project, name string) ([]App, error) {
	all, err := s.containers(a, project, name, auth.ViewContainer)
	var list []App
	for i := range all {
		if publishable(&all[i]) {
			list = append(list, appOf(&all[i]))
		}
	}
	return list, err
}

// Get returns an app.
func (s *Service) Get(ctx context.Context, a auth.Actor, project, id string) (App, error) {
	d, err := s.open(ctx, a, project, id, auth.ViewContainer)
	if err != nil {
		return App{}, err
	}
	return d.app(), nil
}

// Create reserves an ID for a new app. The title is optional.
func (s *Service) Create(ctx context.Context, a auth.Actor, project, name, title string) (App, error) {
	if err := a.CheckIn(s.store, project, auth.CreateContainer); err != nil {
		return App{}, err
	}
	if name = strings.TrimSpace(name); name == "" || len([]rune(name)) > maxName || !human.ValidText(name) {
		return App{}, fault.New(fault.Invalid, msg.New("The app needs a name of up to %d characters.", maxName))
	}
	d := &draft{record: state.DeploymentDraft{Project: project, App: uuid.NewString(), User: a.User.ID, Name: name}}
	if err := cmp.Or(s.checkName(a, project, name), d.setTitle(title)); err != nil {
		return App{}, err
	}
	err := s.save(ctx, d)
	return d.app(), err
}

// checkName rejects the name of a new app if a container has it.
func (s *Service) checkName(a auth.Actor, project, name string) error {
	switch same, err := s.containers(a, project, name, auth.CreateContainer); {
	case err != nil || len(same) == 0:
		return err
	case publishable(&same[0]):
		return fault.New(fault.Conflict, msg.New("The project already has an app named \"%s\". Choose another name, or "+
			"publish to that app. Its ID is %s.", name, same[0].ID))
	default:
		return errNoCode(&same[0])
	}
}

func errNoCode(c *state.Container) error {
	return fault.New(fault.Invalid, msg.New("The app \"%s\" was not deployed from code, or is a published version, "+
		"and was left unchanged. Publish under another name.", c.Spec.Title))
}

// SetTitle renames an app with its next deployment.
func (s *Service) SetTitle(ctx context.Context, a auth.Actor, project, id, title string) (App, error) {
	d, err := s.open(ctx, a, project, id, auth.EditContainer)
	if err == nil {
		d.rebase()
		err = d.setTitle(title)
	}
	if err != nil {
		return App{}, err
	}
	return d.app(), s.save(ctx, d)
}

func (d *draft) setTitle(title string) error {
	if d.Title = strings.TrimSpace(title); len([]rune(d.Title)) > spec.MaxTitle {
		return fault.New(fault.Invalid, msg.New("A title can have up to %d characters.", spec.MaxTitle))
	}
	return nil
}
