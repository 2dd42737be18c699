package volumes

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"kiosc/cluster/human"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// Filter selects volumes. The zero value selects all existing and lost ones that the actor may see.
type Filter struct {
	Project string
	// Host is the name or ID of the host with the current copy or a conflict. It is for administrators.
	Host string
	// Mine selects the actor's personal volumes.
	Mine bool
	// Deleted adds the deleted volumes that can be recovered, or whose files are kept for a final snapshot.
	Deleted bool
	// Pick is optional, and selects the entries that are returned as volumes.
	Pick func([]Entry) []Entry

	owner string
}

// List returns the volumes that the actor may see, sorted by project, name and owner.
func (s *Service) List(a auth.Actor, f Filter) (list []Volume, err error) {
	if a.App != "" {
		return nil, errNoVolume
	}
	if f.Host != "" {
		host, err := s.cfg.Site.DockerHost(a, f.Host)
		if err != nil {
			return nil, err
		}
		f.Host = host.ID
	}
	if f.Mine {
		if f.owner = a.User.ID; a.Console {
			return nil, a.CheckOwn(auth.ListOwnVolumes)
		}
	}
	err = s.read(a, func(r *reader) error {
		entries, err := r.entries(f)
		if err == nil && len(entries) == 0 && f.Project != "" && !a.Administers() {
			err = a.Check(r.tx, f.Project, auth.ViewVolumes)
		}
		if err != nil {
			return err
		}
		if f.Pick != nil {
			entries = f.Pick(entries)
		}
		list, err = r.volumesOf(entries)
		return err
	})
	return list, err
}

// Entry is a volume in a list. Unlike a Volume, it is cheap enough to build for the whole site.
type Entry struct {
	state.VolumeRef
	// Pattern is as in Volume. The others are names.
	Pattern, ProjectTitle, FormerProjectTitle, Owner, Host string

	deleted *state.SnapshotRepository
	at      int // breaks ties within a project
}

func (r *reader) list(f Filter) (list []Volume, err error) {
	entries, err := r.entries(f)
	if err != nil {
		return nil, err
	}
	return r.volumesOf(entries)
}

func (r *reader) volumesOf(entries []Entry) (list []Volume, err error) {
	for _, e := range entries {
		info, err := r.volumes.Describe(e.VolumeRef)
		if err != nil {
			return nil, err
		}
		var v Volume
		if e.deleted != nil {
			v, err = r.deleted(info, e.deleted)
		} else {
			v, err = r.current(info)
		}
		if err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	return list, nil
}

// projects returns the IDs of the projects that can have volumes for a filter, or one empty ID for all projects.
func (r *reader) projects(f Filter) ([]string, error) {
	switch {
	case f.Project == "" && f.owner != "":
		return r.tx.ProjectsWithVolumesOf(f.owner), nil
	case f.Project != "" || r.actor.User.Superuser:
		return []string{f.Project}, nil
	}
	roles, err := r.tx.EffectiveRoles(r.actor.User.ID)
	ids := slices.AppendSeq(r.tx.ProjectsWithVolumesOf(r.actor.User.ID), maps.Keys(roles))
	slices.Sort(ids)
	return slices.Compact(ids), err
}

func (r *reader) entries(f Filter) (entries []Entry, err error) {
	projects, err := r.projects(f)
	for _, project := range projects {
		more, err := r.entriesIn(project, f)
		if err != nil {
			return nil, err
		}
		entries = append(entries, more...)
	}
	slices.SortFunc(entries, func(a, b Entry) int {
		if a.Project != b.Project {
			return cmp.Or(human.Compare(a.ProjectTitle, b.ProjectTitle), cmp.Compare(a.Project, b.Project))
		}
		return cmp.Or(human.Compare(a.Pattern, b.Pattern), human.Compare(a.Owner, b.Owner), cmp.Compare(a.at, b.at))
	})
	return entries, err
}

func (r *reader) entriesIn(project string, f Filter) (entries []Entry, err error) {
	records, err := r.tx.VolumeRecords(project)
	if err != nil {
		return nil, err
	}
	add := func(record state.Volume, gone *state.SnapshotRepository) error {
		e, visible, err := r.entry(record, gone, f)
		if e.at = len(entries); visible {
			entries = append(entries, e)
		}
		return err
	}
	for _, record := range records {
		if f.Host != "" && (record.Host != f.Host || record.Lost) && !slices.Contains(record.Copies, f.Host) {
			continue
		}
		if _, known := r.nodes[record.Host]; !known { // the volumes of a removed host are lost
			if record, err = r.tx.Volume(record.VolumeRef); err != nil {
				return nil, err
			}
		}
		if record.Lost || r.nodes[record.Host].ID != "" && !record.Reserved {
			if err := add(record, nil); err != nil {
				return nil, err
			}
		}
	}
	if !f.Deleted || f.Host != "" {
		return entries, nil
	}
	gone, err := r.tx.DeletedVolumes(project)
	for i := range gone {
		record, err := r.tx.Volume(gone[i].Volume)
		if err := cmp.Or(err, add(record, &gone[i])); err != nil {
			return nil, err
		}
	}
	return entries, err
}

// entry reports whether a volume is in the list. gone is set for a deleted volume. The recorded owner may be empty for
// a personal volume of an earlier release.
func (r *reader) entry(record state.Volume, gone *state.SnapshotRepository,
	f Filter) (e Entry, visible bool, err error) {
	if f.owner != "" && !strings.Contains(record.Name, f.owner) {
		return e, false, nil
	}
	in, err := r.accessTo(record.Project)
	if err != nil {
		return e, false, err
	}
	v, recorded := Volume{}, record.Owner
	v.VolumeRef = record.VolumeRef
	if v.Owner, err = r.volumes.OwnerOf(&record); err != nil {
		return e, false, err
	}
	if gone != nil {
		v.VolumeInfo, recorded = deletedInfo(v.VolumeInfo, gone), gone.Owner
	} else if !record.Lost {
		v.Host = r.nodes[record.Host]
	}
	e = Entry{
		VolumeRef:    record.VolumeRef,
		Pattern:      v.Pattern(),
		ProjectTitle: in.project.Title,
		Owner:        v.Owner.Name,
		Host:         v.Host.Name,
		deleted:      gone,
	}
	if gone != nil && e.ProjectTitle == "" {
		e.FormerProjectTitle = gone.ProjectTitle
	}
	owner := cmp.Or(recorded, v.Owner.ID)
	return e, in.sees(owner) && (f.owner == "" || f.owner == owner) &&
		(in.sees(recorded) || strings.Contains(record.Name, r.actor.User.ID)), nil
}

// describe skips a hidden volume, if possible before it reads the project's containers.
func (r *reader) describe(ref state.VolumeRef) (v state.VolumeInfo, visible bool, err error) {
	in, err := r.accessTo(ref.Project)
	if err != nil || !in.sees("") && !strings.Contains(ref.Name, r.actor.User.ID) {
		return v, false, err
	}
	v, err = r.volumes.Describe(ref)
	return v, in.sees(v.Owner.ID), err
}

// MountedBy returns the volumes of an app that the actor may see. Of personal volumes, these are the visitor's, who is
// optional.
func (s *Service) MountedBy(a auth.Actor, project string, mounts []spec.VolumeMount,
	visitor string) (list []Volume, err error) {
	err = s.read(a, func(r *reader) error {
		for _, m := range mounts {
			if m.Personal() && visitor == "" {
				continue
			}
			ref := state.VolumeRef{Project: project, Name: strings.ReplaceAll(m.Name, spec.UserPlaceholder, visitor)}
			info, visible, err := r.describe(ref)
			if err != nil {
				return err
			}
			if !visible {
				continue
			}
			v, err := r.current(info)
			if err != nil {
				return err
			}
			if v.Status != client.VolumeNotCreated {
				list = append(list, v)
			}
		}
		return nil
	})
	return list, err
}
