package state

import (
	"maps"
	"slices"
	"strings"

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
	for _, m := range c.Volumes {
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
