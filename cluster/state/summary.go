package state

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/human"
	"kiosc/cluster/store"
)

// ProjectSummaries is Projects without the readmes. The results are shared and must not be changed.
func (tx *Tx) ProjectSummaries() ([]*Project, error) {
	return tx.caches().projects.scan(tx, bucketProjects, nil, func(id string) (Project, error) {
		p, _, err := tx.Project(id)
		p.Readme = ""
		return p, err
	})
}

// ContainerSummary has what lists sort, filter and count by.
type ContainerSummary struct {
	ID, Project, Title, Description, Repository, Image, Picture string
	Labels, FormerTitles                                        []string
	CreatedAt, ModifiedAt                                       time.Time
	// TitleKey is the title's human.SortKey.
	TitleKey string
	Status
	IsVersion, Asleep, IsPool bool
	// Node, Serves and Rollout describe the primary instance, and are empty for a pool.
	Node    string
	Serves  bool
	Rollout Rollout
}

// Summary returns the workload's entry in lists.
func (w *Workload) Summary() ContainerSummary {
	s := ContainerSummary{
		ID:           w.ID,
		Project:      w.Project,
		Title:        w.Spec().Title,
		TitleKey:     human.SortKey(w.Spec().Title),
		Description:  w.Spec().Description,
		Repository:   w.Spec().Repository,
		Image:        w.Spec().Image(),
		Picture:      w.Container.Picture,
		Labels:       w.Spec().LabelTexts(),
		FormerTitles: w.Container.FormerTitles,
		CreatedAt:    w.CreatedAt,
		ModifiedAt:   w.Container.ModifiedAt,
		Status:       *w.Status(),
		IsVersion:    w.Container.Version != nil,
		Asleep:       w.Asleep(),
		IsPool:       w.IsPool(),
	}
	if !s.IsPool {
		s.Node, s.Serves, s.Rollout = w.Instance.Node, w.Instance.Serves(), RolloutOf(w, nil)
	}
	return s
}

// ContainerSummaries returns all containers, ordered by ID. The results are shared and must not be changed.
func (tx *Tx) ContainerSummaries() ([]*ContainerSummary, error) {
	// The revision needs no check: the settings in a summary change only with the number in the container's record.
	l := tx.layout()
	return tx.caches().containers.scan(tx, l.containers(), l.instances(), func(id string) (ContainerSummary, error) {
		c, _, err := l.container(id)
		return new(c.Workload()).Summary(), err
	})
}

// ContainersByIDPrefix returns the containers whose ID begins with prefix, ordered by ID.
func (tx *Tx) ContainersByIDPrefix(prefix string) (list []*ContainerSummary, err error) {
	l := tx.layout()
	for id := range tx.all(l.containers(), []byte(prefix)) {
		c, _, err := l.container(string(id))
		if err != nil {
			return nil, err
		}
		list = append(list, new(new(c.Workload()).Summary()))
	}
	return list, nil
}

// ImageSource describes where a container's image comes from.
type ImageSource struct {
	// Repository is in the form of ShortImage.
	Project, Repository, Registry string
	// HasLogin means that the container has a registry login of its own.
	HasLogin bool
	// PulledFrom is the registry of the image that the container last used; empty if that image was not pulled.
	PulledFrom string
}

// ImageSources returns an entry for each container. The results are shared and must not be changed.
func (tx *Tx) ImageSources() ([]*ImageSource, error) {
	l := tx.layout()
	return tx.caches().images.scan(tx, l.containers(), l.instances(), func(id string) (ImageSource, error) {
		c, _, err := l.container(id)
		source := ImageSource{
			Project:    c.Project,
			Repository: ShortImage(c.Spec.Repository),
			Registry:   RegistryOf(c.Spec.Image()),
			HasLogin:   c.Spec.RegistryUser != "",
		}
		if c.Status.Used.Digest != "" {
			source.PulledFrom = RegistryOf(c.Status.Used.Name)
		}
		return source, err
	})
}

// TemplateSummary has the texts by which a template is found.
type TemplateSummary struct{ ID, Project, Title, Description, Image string }

// TemplateSummaries returns all templates, ordered by ID. The results are shared and must not be changed.
func (tx *Tx) TemplateSummaries() ([]*TemplateSummary, error) {
	return tx.caches().templates.scan(tx, bucketTemplates, nil, func(id string) (TemplateSummary, error) {
		t, _, err := tx.Template(id)
		return TemplateSummary{t.ID, t.Project, t.Title, t.Description, t.Image()}, err
	})
}

// metaUserWrites counts changes to users from level 6. Any user may list the others, which must not need a
// scan.
var metaUserWrites = []byte("user_writes")

func (tx *Tx) putUser(u User) error {
	return errors.Join(tx.put(bucketUsers, []byte(u.ID), u), tx.countUserWrite())
}

func (tx *Tx) countUserWrite() error {
	if tx.FeatureLevel() < ReleaseA3110a68 {
		return nil
	}
	return tx.putRaw(store.Meta, metaUserWrites, be64(tx.userWrites()+1))
}

func (tx *Tx) userWrites() uint64 {
	if v := tx.raw(store.Meta, metaUserWrites); v != nil {
		return binary.BigEndian.Uint64(v)
	}
	return 0
}

type userList struct {
	writes      uint64
	all, active []*User
}

// UserSummaries returns all users and the active ones by name, without password hashes. The slices and the users are
// shared and must not be changed.
func (tx *Tx) UserSummaries() (all, active []*User, err error) {
	caches, writes := tx.caches(), tx.userWrites()
	if list := caches.userList.Load(); list != nil && writes > 0 && list.writes == writes {
		return list.all, list.active, nil
	}
	all, err = caches.users.scan(tx, bucketUsers, nil, func(id string) (User, error) {
		u, _, err := tx.User(id)
		u.PasswordHash = ""
		return u, err
	})
	if err != nil {
		return nil, nil, err
	}
	slices.SortFunc(all, func(a, b *User) int { return cmp.Compare(a.Name, b.Name) })
	active = slices.DeleteFunc(slices.Clone(all), func(u *User) bool { return !u.Active })
	caches.userList.Store(&userList{writes, all, active})
	return all, active, nil
}
