package projects

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// QuotaView is what a project, or the site, may have and has.
type QuotaView struct {
	Project string   `json:"project"` // id; empty for the site
	Title   msg.Text `json:"title"`
	Running Share    `json:"running"` // containers
	CPUs    Share    `json:"cpus"`    // thousandths
	Memory  Share    `json:"memory"`  // bytes
	Files   Share    `json:"files"`   // bytes
	Images  Share    `json:"images"`  // bytes
	// Volume and Layer are the own size limits, without those that a project inherits from the site.
	Volume, Layer state.SizeLimit `json:"-"`
	// Defaults are the own default limits, likewise.
	Defaults state.Limits `json:"-"`
}

// Share is how much of something is used, and how much there is: nil for no quota.
type Share struct {
	Used  int64  `json:"used"`
	Limit *int64 `json:"limit"`
}

// Any tells whether there is a quota of anything.
func (v QuotaView) Any() bool {
	return v.Running.Limit != nil || v.CPUs.Limit != nil || v.Memory.Limit != nil || v.Files.Limit != nil ||
		v.Images.Limit != nil
}

// SiteTitle stands for the whole site where projects have their titles.
const SiteTitle = "Whole site"

func quotaView(tx *state.Tx, project string, title msg.Text) (v QuotaView, err error) {
	v = QuotaView{Project: project, Title: title}
	var q state.Quota
	var used state.Used
	var files state.FileUsage
	if project == "" {
		if q, used, err = tx.SiteQuota(); err == nil {
			files, err = tx.FileUsage()
		}
	} else if q, used, err = tx.QuotaOf(project); err == nil {
		files, err = tx.FileUsageOf(project)
	}
	v.Running, v.CPUs = Share{used.Running, q.Running}, Share{used.MilliCPUs, q.MilliCPUs}
	v.Memory, v.Files = Share{used.MemoryBytes, q.MemoryBytes}, Share{files.Bytes, q.FileBytes}
	if v.Images.Limit = q.ImageBytes; err == nil {
		v.Images.Used, err = tx.PushedBytes(project)
	}
	v.Volume, v.Layer, v.Defaults = q.Volume, q.Layer, q.Defaults
	return v, err
}

// Quota tells what a project may have and has, to those who see its containers.
func (s *Service) Quota(a auth.Actor, project string) (v QuotaView, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, project, auth.ViewContainer); err != nil {
			return err
		}
		p, _, err := tx.Project(project)
		if err != nil {
			return err
		}
		v, err = quotaView(tx, project, msg.Verbatim(p.Title))
		return err
	})
	return v, err
}

// SiteQuota is Quota for the whole site, for administrators.
func (s *Service) SiteQuota(a auth.Actor) (v QuotaView, err error) {
	if err := a.CheckAdmin(); err != nil {
		return v, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		v, err = quotaView(tx, "", SiteTitle)
		return err
	})
	return v, err
}

// Quotas lists the site, then all projects by title, for administrators.
func (s *Service) Quotas(a auth.Actor) ([]QuotaView, error) {
	return s.QuotaPage(a, func(all []Ref) []Ref { return all })
}

// QuotaPage is Quotas for the site and the projects that pick selects.
func (s *Service) QuotaPage(a auth.Actor, pick func([]Ref) []Ref) (views []QuotaView, err error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		projects, err := tx.ProjectSummaries()
		if err != nil {
			return err
		}
		refs := make([]Ref, 0, len(projects))
		for _, p := range projects {
			if p.Type == state.TypeProject {
				refs = append(refs, Ref{p.ID, p.Title})
			}
		}
		slices.SortFunc(refs, func(a, b Ref) int {
			return cmp.Or(strings.Compare(a.Title, b.Title), strings.Compare(a.ID, b.ID))
		})
		for _, p := range pick(refs) {
			v, err := quotaView(tx, p.ID, msg.Verbatim(p.Title))
			if err != nil {
				return err
			}
			views = append(views, v)
		}
		site, err := quotaView(tx, "", SiteTitle)
		views = slices.Insert(views, 0, site)
		return err
	})
	return views, err
}

// SetQuota changes the quota of a project, or the site's where project is empty, for administrators.
func (s *Service) SetQuota(ctx context.Context, a auth.Actor, project string,
	change spec.QuotaChange) (v QuotaView, err error) {
	if err := a.CheckAdmin(); err != nil {
		return v, err
	}
	var q state.Quota
	err = s.store.View(func(tx *state.Tx) error {
		if project == "" {
			q, _, err = tx.SiteQuota()
		} else {
			q, _, err = tx.QuotaOf(project)
		}
		return err
	})
	if err != nil {
		return v, err
	}
	for _, one := range []struct {
		now *(*int64)
		to  **int64
	}{{&q.Running, change.Running}, {&q.MilliCPUs, change.MilliCPUs}, {&q.MemoryBytes, change.MemoryBytes},
		{&q.FileBytes, change.FileBytes}, {&q.ImageBytes, change.ImageBytes}} {
		if one.to != nil {
			*one.now = *one.to
		}
	}
	if err := changeLimits(&q, change); err != nil {
		return v, err
	}
	e := timeline.NewEvent(a, timeline.AppAdmin, project, "quota_set", quotaEvent(project))
	if _, err = timeline.Act[state.Quota](ctx, s.cfg.Timeline,
		&state.QuotaSet{Project: project, Quota: q, User: a.User.Name, At: timeline.Now()}, e); err != nil {
		return v, err
	}
	if project == "" {
		return s.SiteQuota(a)
	}
	return s.Quota(a, project)
}

func changeLimits(q *state.Quota, change spec.QuotaChange) error {
	wrong := make(fault.Fields)
	setAtLeast := func(field string, limit *int64, to **int64, least int64, tooLow msg.Text) {
		switch {
		case to == nil:
		case *to == nil:
			*limit = 0
		case **to < least:
			wrong.Add(field, tooLow)
		default:
			*limit = **to
		}
	}
	set := func(field string, limit *int64, to **int64) {
		setAtLeast(field, limit, to, spec.MinDiskLimit, "A size limit must be at least 1 MiB.")
	}
	setAtLeast("cpu_default", &q.Defaults.MilliCPUs, change.CPUDefault, state.MinLimits.MilliCPUs,
		"Docker needs a limit of at least 0.01 CPUs.")
	setAtLeast("memory_default", &q.Defaults.MemoryBytes, change.MemoryDefault, state.MinLimits.MemoryBytes,
		"Docker needs a limit of at least 6 MiB.")
	set("volume_default", &q.Volume.Default, change.VolumeDefault)
	set("volume_max", &q.Volume.Max, change.VolumeMax)
	set("layer_default", &q.Layer.Default, change.LayerDefault)
	set("layer_max", &q.Layer.Max, change.LayerMax)
	for field, limit := range map[string]state.SizeLimit{"volume_default": q.Volume, "layer_default": q.Layer} {
		if limit.Max > 0 && limit.Default > limit.Max {
			wrong.Add(field, "The default cannot exceed the maximum.")
		}
	}
	return wrong.Err()
}

// Named finds a project by its id or its title, for administrators. It is empty for the name of the site.
func (s *Service) Named(a auth.Actor, name string) (project string, err error) {
	if err := a.CheckAdmin(); err != nil || name == SiteName {
		return "", err
	}
	var found []string
	err = s.store.View(func(tx *state.Tx) error {
		projects, err := tx.ProjectSummaries()
		for _, p := range projects {
			if p.Type == state.TypeProject && (p.ID == name || p.Title == name) {
				found = append(found, p.ID)
			}
		}
		return err
	})
	switch {
	case err != nil:
		return "", err
	case len(found) == 0:
		return "", fault.New(fault.NotFound, msg.New("The project %s does not exist.", name))
	case len(found) > 1:
		return "", fault.New(fault.Conflict, msg.New("More than one project is named %s. Specify the UUID "+
			"instead.", name))
	}
	return found[0], nil
}

// SiteName stands for the whole site where commands name a project.
const SiteName = "site"

func quotaEvent(project string) msg.Text {
	if project == "" {
		return "set the quota of the site"
	}
	return "set the quota of the project"
}
