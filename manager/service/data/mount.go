package data

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/datamount"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// DataMountView is a data mount as administrators see it.
type DataMountView = client.DataMountOf[msg.Text]

// DataUser is a container that refers to a data mount.
type DataUser = client.DataMountContainerOf[msg.Text]

// OfferedData lists the data mounts that a project has, by name; all of the site for an empty id, for administrators.
func (s *Service) OfferedData(a auth.Actor, project string) (offered []client.ProjectDataMount, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		check, list := a.CheckAdmin, tx.DataMounts
		if project != "" {
			check = func() error { return a.Check(tx, project, auth.ViewContainer) }
			list = func() ([]state.DataMount, error) { return tx.DataMountsOf(project) }
		}
		if err := check(); err != nil {
			return err
		}
		mounts, err := list()
		for _, m := range mounts {
			offered = append(offered, client.ProjectDataMount{Name: m.Name, Description: m.Description, Writable: m.Writable})
		}
		return err
	})
	return offered, err
}

// DataMounts lists all data mounts by name, for administrators.
func (s *Service) DataMounts(a auth.Actor) (views []DataMountView, err error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		mounts, err := tx.DataMounts()
		if err != nil {
			return err
		}
		namers, err := tx.ContainersByDataMount()
		if err != nil {
			return err
		}
		for _, m := range mounts {
			v, err := s.dataMountView(tx, &m, namers[m.Name])
			if err != nil {
				return err
			}
			views = append(views, v)
		}
		return nil
	})
	return views, err
}

// DataMount returns one data mount, for administrators.
func (s *Service) DataMount(a auth.Actor, name string) (view DataMountView, err error) {
	if err := a.CheckAdmin(); err != nil {
		return view, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		m, err := tx.DataMount(name)
		if err != nil {
			return err
		}
		namers, err := tx.ContainersByDataMount()
		if err != nil {
			return err
		}
		view, err = s.dataMountView(tx, &m, namers[name])
		return err
	})
	return view, err
}

func (s *Service) dataMountView(tx *state.Tx, m *state.DataMount,
	namers []state.Container) (v DataMountView, err error) {
	v = DataMountView{
		Name: m.Name,
		DataMountInput: client.DataMountInput{
			Source:      string(m.Source),
			Description: m.Description,
			Writable:    m.Writable,
			Hosts:       append([]string{}, m.Hosts...),
			Options:     m.Options,
		},
		Nodes:       []string{},
		AllProjects: m.All,
		Projects:    []client.DataMountProject{},
		Containers:  []DataUser{},
	}
	nodes, err := tx.Agents()
	if err != nil {
		return v, err
	}
	for _, n := range nodes {
		if m.On(&n) {
			v.Nodes = append(v.Nodes, n.Name)
		}
	}
	slices.Sort(v.Nodes)
	for _, id := range tx.ProjectsWithData(m.Name) {
		title, err := tx.FullTitle(id)
		if err != nil {
			return v, err
		}
		v.Projects = append(v.Projects, client.DataMountProject{ID: id, FullTitle: title})
	}
	slices.SortFunc(v.Projects, func(a, b client.DataMountProject) int {
		return strings.Compare(a.FullTitle, b.FullTitle)
	})
	statuses := appstatus.NewReader(tx, s.cfg.Hosts)
	for _, c := range namers {
		title, err := tx.FullTitle(c.Project)
		if err != nil {
			return v, err
		}
		status, err := statuses.OfContainer(&c)
		if err != nil {
			return v, err
		}
		v.Containers = append(v.Containers, DataUser{ID: c.ID, Title: c.Spec.Title, ProjectTitle: title,
			State: c.Status.Shown(), AppStatus: status.Text()})
	}
	slices.SortFunc(v.Containers, func(a, b DataUser) int {
		return cmp.Or(strings.Compare(a.ProjectTitle, b.ProjectTitle), strings.Compare(a.Title, b.Title))
	})
	return v, nil
}

// SetDataMount defines a data mount, in place of the one of this name, for administrators. Containers have it as it is
// defined from their next start on.
func (s *Service) SetDataMount(ctx context.Context, a auth.Actor, name string,
	in client.DataMountInput) (view DataMountView, err error) {
	if err := a.CheckAdmin(); err != nil {
		return view, err
	}
	m := state.DataMount{
		Name:        strings.TrimSpace(name),
		Description: strings.TrimSpace(in.Description),
		Source:      datamount.Source(strings.TrimSpace(in.Source)),
		Options:     strings.TrimSpace(in.Options),
		Writable:    in.Writable,
	}
	for _, host := range in.Hosts {
		if host = strings.TrimSpace(host); host != "" {
			m.Hosts = append(m.Hosts, host)
		}
	}
	if source, err := datamount.Parse(in.Source); err == nil {
		m.Source = source
	}
	if err := m.Validate(state.KnownLevel); err != nil {
		return view, err
	}
	wrong := make(fault.Fields)
	if dir := m.Source.System(); dir != "" {
		wrong.Add("source", msg.New("%s cannot be mounted, because %s is a system directory.",
			string(m.Source), string(dir)))
	}
	if m.Options != "" {
		if err := datamount.CheckOptions(m.Options); err != nil {
			wrong.Add("options", msg.New("The mount options are invalid: %s.", err))
		}
	}
	if err := wrong.Err(); err != nil {
		return view, err
	}
	e := dataEvent(a, m.Name, "", "data_mount_set", "define the data mount {mount}")
	e.Extra = map[string]string{"source": string(m.Source), "writable": strconv.FormatBool(m.Writable),
		"hosts": strings.Join(m.Hosts, ", "), "options": m.Options}
	if _, err := timeline.Act[state.DataMount](ctx, s.cfg.Timeline, &state.DataMountSet{Mount: m}, e); err != nil {
		return view, err
	}
	return s.DataMount(a, m.Name)
}

// RemoveDataMount removes a data mount, for administrators. It is refused while containers name it, unless it is
// forced: what runs goes on then, and can't be started again.
func (s *Service) RemoveDataMount(ctx context.Context, a auth.Actor, name string, force bool) error {
	if err := a.CheckAdmin(); err != nil {
		return err
	}
	e := dataEvent(a, name, "", "data_mount_remove", "remove the data mount {mount}")
	_, err := timeline.Act[state.DataMount](ctx, s.cfg.Timeline, &state.DataMountRemoved{Name: name, Force: force}, e)
	return err
}

// GiveDataMount lets a project, or all for an empty id, have a data mount, for administrators.
func (s *Service) GiveDataMount(ctx context.Context, a auth.Actor, name, project string) error {
	if err := a.CheckAdmin(); err != nil {
		return err
	}
	e := dataEvent(a, name, project, "data_mount_give", msg.New("grant %s access to the data mount "+
		"{mount}", whom(project)))
	_, err := timeline.Act[state.DataMount](ctx, s.cfg.Timeline, &state.DataMountGiven{Name: name, Project: project}, e)
	return err
}

// TakeDataMount is the reverse of GiveDataMount. What is said of the containers at RemoveDataMount holds here, too.
func (s *Service) TakeDataMount(ctx context.Context, a auth.Actor, name, project string, force bool) error {
	if err := a.CheckAdmin(); err != nil {
		return err
	}
	e := dataEvent(a, name, project, "data_mount_take", msg.New("revoke access to the data mount {mount} from "+
		"%s", whom(project)))
	_, err := timeline.Act[state.DataMount](ctx, s.cfg.Timeline,
		&state.DataMountTaken{Name: name, Project: project, Force: force}, e)
	return err
}

func whom(project string) msg.Text {
	if project == "" {
		return "all projects"
	}
	return "the project"
}

// dataEvent is an event about a data mount, which its description names {mount}, in a project or of the site.
func dataEvent(a auth.Actor, mount, project, name string, description msg.Text) state.Event {
	app := timeline.AppAdmin
	if project != "" {
		app = timeline.AppContainers
	}
	return timeline.NewEvent(a, app, project, name, description,
		state.EventObject{Label: "mount", Name: mount, Model: "DataMount", ID: mount})
}
