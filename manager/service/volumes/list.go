package volumes

import (
	"cmp"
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
	// Deleted adds the deleted volumes that can be recovered.
	Deleted bool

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
		if list, err = r.list(f); err != nil || len(list) > 0 || f.Project == "" || a.Administers() {
			return err
		}
		return a.Check(r.tx, f.Project, auth.ViewVolumes)
	})
	return list, err
}

func (r *reader) list(f Filter) (list []Volume, err error) {
	records, err := r.tx.VolumeRecords(f.Project)
	if err != nil {
		return nil, err
	}
	for _, record := range records {
		if f.Host != "" && (record.Host != f.Host || record.Lost) && !slices.Contains(record.Copies, f.Host) {
			continue
		}
		info, visible, err := r.describe(record.VolumeRef, record.Owner, f)
		if err != nil {
			return nil, err
		}
		if !visible {
			continue
		}
		v, err := r.current(info)
		if err != nil {
			return nil, err
		}
		if v.Recorded() {
			list = append(list, v)
		}
	}
	var gone []state.SnapshotRepository
	if f.Deleted && f.Host == "" {
		if gone, err = r.tx.DeletedVolumes(f.Project); err != nil {
			return nil, err
		}
	}
	for i := range gone {
		info, visible, err := r.describe(gone[i].Volume, gone[i].Owner, f)
		if err != nil {
			return nil, err
		}
		if visible {
			list = append(list, r.deleted(info, &gone[i]))
		}
	}
	slices.SortStableFunc(list, func(a, b Volume) int {
		return cmp.Or(human.Compare(a.ProjectTitle, b.ProjectTitle), cmp.Compare(a.Project, b.Project),
			human.Compare(a.Pattern(), b.Pattern()), human.Compare(a.Owner.Name, b.Owner.Name))
	})
	return list, nil
}

// describe skips the volumes that are filtered out or hidden, if possible before it reads their containers. owner is
// the recorded one, and may be empty for a personal volume of an earlier release.
func (r *reader) describe(ref state.VolumeRef, owner string, f Filter) (v state.VolumeInfo, visible bool, err error) {
	if f.owner != "" && !strings.Contains(ref.Name, f.owner) {
		return v, false, nil
	}
	in, err := r.accessTo(ref.Project)
	if err != nil || !in.sees(owner) && (owner != "" || !strings.Contains(ref.Name, r.actor.User.ID)) {
		return v, false, err
	}
	v, err = r.volumes.Describe(ref)
	owner = cmp.Or(owner, v.Owner.ID)
	return v, in.sees(owner) && (f.owner == "" || f.owner == owner), err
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
			info, visible, err := r.describe(ref, "", Filter{})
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
