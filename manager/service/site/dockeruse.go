package site

import (
	"cmp"
	"slices"
	"strings"

	"github.com/distribution/reference"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/client"
)

// claims is what the state has a use for of what Docker hosts have.
type claims struct {
	cluster    string
	containers map[string]bool
	images     map[string]string // a container, by the full name of its image
	hashes     map[string]string // a container, by the ID or digest of its image
}

func readClaims(tx *state.Tx) (c claims, err error) {
	c = claims{
		containers: make(map[string]bool),
		images:     make(map[string]string),
		hashes:     make(map[string]string),
	}
	cluster, _, err := tx.Cluster()
	if err != nil {
		return c, err
	}
	c.cluster = cluster.ID
	projects, err := tx.ProjectSummaries()
	if err != nil {
		return c, err
	}
	for _, p := range projects {
		all, err := tx.ContainersOf(p.ID)
		if err != nil {
			return c, err
		}
		instances, err := tx.InstancesIn(p.ID)
		if err != nil {
			return c, err
		}
		for _, one := range all {
			current, _, err := tx.Revision(one.ID, one.Revision)
			if err != nil {
				return c, err
			}
			c.claimImages(p.ID, p.Title+" / "+one.Spec.Title, one.Spec.Image(), one.Status.Used, one.Status.Pinned,
				current.Resolved)
		}
		for _, one := range instances {
			c.containers[one.ID] = true
			c.claimImages(p.ID, p.Title+" / "+one.Spec.Title, one.Spec.Image(), one.Status.Used, one.Status.Pinned)
		}
	}
	return c, nil
}

// claimImages claims an image name and the exact images behind it, which lose their tag when it moves, and the
// copies of those.
func (c *claims) claimImages(project, container, name string, exact ...state.UsedImage) {
	c.images[fullName(name)] = container
	for _, image := range exact {
		if image.ID == "" || image.Name != name {
			continue
		}
		c.hashes[image.ID], c.hashes[image.Hash()] = container, container
		c.images[wire.CopyTag(project, image.Hash())] = container
	}
}

// fullName is the one way to write the name of an image; empty where it has no valid one.
func fullName(image string) string {
	named, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return ""
	}
	if by, ok := named.(reference.Digested); ok { // the tag doesn't count
		return reference.TrimNamed(named).String() + "@" + by.Digest().String()
	}
	return reference.TagNameOnly(named).String()
}

func (c *claims) fill(host *DockerHost, stock *wire.Resources) {
	for _, one := range stock.Containers {
		host.Containers = append(host.Containers, client.DockerContainer{
			ID:        one.DockerID,
			Name:      one.Name,
			Image:     one.Image,
			State:     one.State,
			Ownership: c.ownership(one),
		})
	}
	for _, n := range stock.Networks {
		host.Networks = append(host.Networks, client.DockerNetwork{
			ID:      n.ID,
			Name:    n.Name,
			Driver:  n.Driver,
			Subnet:  n.Subnet,
			Gateway: n.Gateway,
			Ours:    n.Ours,
			Used:    max(n.Used, len(n.Containers)),
			UsedBy:  some(n.Containers),
		})
	}
	for _, i := range stock.Images {
		host.Images = append(host.Images, DockerImage{
			ID:        i.ID,
			Tags:      some(i.Tags),
			Size:      i.Size,
			Used:      i.Used,
			UsedBy:    some(i.UsedBy),
			RemovalOf: c.image(i),
		})
	}
	host.refs = make(map[string]state.VolumeRef)
	for _, v := range stock.Volumes {
		host.Volumes = append(host.Volumes, DockerVolume{
			Name:       v.Name,
			Driver:     v.Driver,
			Mountpoint: v.Mountpoint,
			Size:       v.Size,
			Ours:       v.Ours,
			Used:       v.Used,
			UsedBy:     some(v.UsedBy),
			RemovalOf:  c.volume(v),
		})
		host.refs[v.Name] = state.VolumeRef{Project: v.Project, Name: v.Volume}
	}
}

// some is never nil, which JSON would have as null.
func some(list []string) []string { return append([]string{}, list...) }

func (c *claims) ownership(one wire.DockerContainer) client.Ownership {
	switch {
	case one.Self:
		return client.OwnershipSelf
	case one.Cluster == "":
		return client.OwnershipForeign
	case one.Cluster != c.cluster:
		return client.OwnershipSibling
	case c.containers[one.Container]:
		return client.OwnershipKnown
	}
	return client.OwnershipOrphan
}

// image tells whether an image can be removed. One that a container needs for its next start is never swept away.
func (c *claims) image(i wire.DockerImage) Removal {
	if i.Used > 0 {
		return Removal{}
	}
	title := c.hashes[i.ID]
	for _, name := range slices.Concat(i.Tags, i.Digests) {
		_, digest, _ := strings.Cut(name, "@")
		title = cmp.Or(title, c.images[fullName(name)], c.hashes[digest])
	}
	if title != "" {
		return Removal{Can: true, Note: msg.New("The app %s needs this image to start.", title)}
	}
	return Removal{Can: true, Prunable: true}
}

// volume tells whether a volume can be removed. What may hold somebody's data is never swept away, and what may be in
// use though no Docker container has it is not removed.
func (c *claims) volume(v wire.DockerVolume) Removal {
	switch {
	case v.Used > 0:
		return Removal{}
	case v.Cluster != "" && v.Cluster != c.cluster:
		return Removal{Note: "Managed by another Kiosc cluster."}
	case v.Cluster == "" && v.Ours: // an agent of before there were removals
		return Removal{Note: "Created by Kiosc. Upgrade the host's agent to see which app uses it."}
	case v.Cluster == "" && v.Anonymous:
		return Removal{Can: true, Prunable: true}
	case v.Cluster == "":
		return Removal{Can: true, Note: "Not created by Kiosc. It may contain user data."}
	case v.Project == "": // an NFS export of a data mount
		return Removal{Can: true, Prunable: true}
	}
	return Removal{} // see describeVolumes
}
