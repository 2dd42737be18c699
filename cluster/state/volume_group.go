package state

import (
	"maps"
	"slices"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// MountedTogether returns the names of a volume and of all that must stay on its host, because an instance could mount
// them together with it, directly or through others.
func (vs *Volumes) MountedTogether(r VolumeRef) ([]string, error) {
	group, _, err := vs.neighbors(r)
	return group, err
}

// NeighborHosts returns the other hosts with volumes that an instance could mount together with this one.
func (vs *Volumes) NeighborHosts(r VolumeRef) ([]string, error) {
	_, hosts, err := vs.neighbors(r)
	return hosts, err
}

func (vs *Volumes) neighbors(r VolumeRef) (group, hosts []string, err error) {
	first, err := vs.tx.Volume(r)
	if err != nil {
		return nil, nil, err
	}
	seen, others := map[string]bool{r.Name: true}, make(map[string]bool)
	expanded := make(map[[2]string]bool) // container, visitor
	group = []string{r.Name}
	for i := 0; i < len(group); i++ {
		v, err := vs.Describe(VolumeRef{r.Project, group[i]})
		if err != nil {
			return nil, nil, err
		}
		for _, c := range v.Containers {
			if expanded[[2]string{c.ID, ""}] || expanded[[2]string{c.ID, v.Owner.ID}] {
				continue
			}
			expanded[[2]string{c.ID, v.Owner.ID}] = true
			for _, name := range vs.namesOf(&c, v.Owner.ID) {
				if seen[name] {
					continue
				}
				seen[name] = true
				switch other, err := vs.tx.Volume(VolumeRef{r.Project, name}); {
				case err != nil:
					return nil, nil, err
				case other.exists() && other.Host == first.Host:
					group = append(group, name)
				case other.exists():
					others[other.Host] = true
				}
			}
		}
	}
	return group, slices.Sorted(maps.Keys(others)), nil
}

// namesOf returns the volumes that a container mounts for a visitor, or for anyone if visitor is empty.
func (vs *Volumes) namesOf(c *Container, visitor string) (names []string) {
	prefix := key(c.Project, "")
	for _, m := range c.Spec.Volumes {
		switch {
		case !m.Personal():
			names = append(names, m.Name)
		case visitor != "":
			names = append(names, strings.ReplaceAll(m.Name, spec.UserPlaceholder, visitor))
		default:
			for k := range vs.tx.all(bucketVolumes, prefix) {
				if name := string(k[len(prefix):]); m.VisitorIn(name) != "" && visitorID.MatchString(name) {
					names = append(names, name)
				}
			}
		}
	}
	return names
}

// CheckSharedHost refuses a container that shares volumes with others, if each could run somewhere but no Docker host
// suits them all.
func (vs *Volumes) CheckSharedHost(c *Container) error {
	others, err := vs.containersOf(c.Project)
	if err != nil {
		return err
	}
	agents, err := vs.tx.Agents()
	if err != nil {
		return err
	}
	hosts := vs.tx.suiting(agents, c)
	group, seen := []Container{*c}, map[string]bool{c.ID: true}
	for i := 0; i < len(group) && len(hosts) > 0; i++ {
		for _, other := range others {
			shared := slices.IndexFunc(other.Spec.Volumes, func(v spec.VolumeMount) bool {
				return slices.ContainsFunc(group[i].Spec.Volumes, func(own spec.VolumeMount) bool {
					return own.Name == v.Name
				})
			})
			if shared < 0 || seen[other.ID] || len(vs.tx.suiting(agents, &other)) == 0 {
				continue
			}
			group, seen[other.ID] = append(group, other), true
			if hosts = vs.tx.suiting(hosts, &other); len(hosts) == 0 {
				return fault.Field("volumes", msg.New("This app must run on the same Docker host as %s, which mounts "+
					"the volume %s. No host meets the placement constraints and has the data mounts of both.",
					other.Spec.Title, other.Spec.Volumes[shared].Name))
			}
		}
	}
	return nil
}

// suiting returns the hosts that meet a container's placement constraints and have its data mounts.
func (tx *Tx) suiting(hosts []Node, c *Container) []Node {
	data, _ := tx.DataOf(c.Project, &c.Spec) // unknown data mounts are reported elsewhere
	return slices.DeleteFunc(slices.Clone(hosts), func(n Node) bool {
		return slices.ContainsFunc(data, func(m DataMount) bool { return !m.On(&n) }) ||
			slices.ContainsFunc(c.Spec.Constraints, func(text string) bool {
				constraint, err := spec.ParseConstraint(text)
				return err != nil || !n.Meets(constraint)
			})
	})
}
