package state

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// Volumes applies the ownership rule, which all mounts, lists, confirmations and deletions use:
//
//   - A volume whose name contains a visitor's id is personal. Only that visitor's instances mount it, and it is never
//     deleted with a container or a project.
//   - Any other volume belongs to its project, and is deleted with the last container that names it.
//   - An administrator can remove a volume only if nobody can use it any more.
//
// Volumes caches container definitions, so it must not be kept while they change.
type Volumes struct {
	tx         *Tx
	containers map[string][]Container // by project; only those with volumes
}

// Volumes returns the ownership rule for this transaction.
func (tx *Tx) Volumes() *Volumes { return &Volumes{tx, make(map[string][]Container)} }

func (vs *Volumes) containersOf(project string) ([]Container, error) {
	if list, ok := vs.containers[project]; ok {
		return list, nil
	}
	list, err := vs.tx.ContainersOf(project)
	if err != nil {
		return nil, err
	}
	vs.containers[project] = slices.DeleteFunc(list, func(c Container) bool { return len(c.Spec.Volumes) == 0 })
	return vs.containers[project], nil
}

const uuidPattern = `[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}`

// visitorID matches the id of a user or of a share link's visitor.
var visitorID = regexp.MustCompile(linkVisitor + uuidPattern + `\.[0-9]+|` + uuidPattern)

// visitorOf returns the id of the visitor who owns a volume, or "" for a project's volume.
func (vs *Volumes) visitorOf(h *Volume) (string, error) {
	r := h.VolumeRef
	if h.Owner != "" || len(r.Name) < spec.UserIDLength {
		return h.Owner, nil
	}
	for i := range len(r.Name) - spec.UserIDLength + 1 {
		if id := r.Name[i : i+spec.UserIDLength]; vs.tx.raw(bucketUsers, []byte(id)) != nil {
			return id, nil
		}
	}
	if h.Host == "" && vs.tx.FeatureLevel() >= Level7 { // a deleted volume stays personal while it has snapshots
		repositories, err := vs.tx.RepositoriesOf(r)
		if i := slices.IndexFunc(repositories, func(one SnapshotRepository) bool {
			return namesVisitor(r.Name, one.Owner)
		}); i >= 0 {
			return repositories[i].Owner, err
		} else if err != nil {
			return "", err
		}
	}
	containers, err := vs.containersOf(r.Project)
	matched, literal := "", false
	for _, c := range containers {
		for _, v := range c.Spec.Volumes {
			literal = literal || v.Name == r.Name
			// "w-{user}2" of a link's first visitor reads like "w-{user}" of its twelfth. The first is more likely.
			id := v.VisitorIn(r.Name)
			if id != "" && visitorID.FindString(id) == id && (matched == "" || len(id) < len(matched)) {
				matched = id
			}
		}
	}
	if id := visitorID.FindString(r.Name); isLinkVisitor(id) {
		return cmp.Or(matched, id), err
	}
	// The UUID is no user's, such as that of a data set. A pattern never claims a volume recorded as the project's.
	if literal || h.Host != "" {
		return "", err
	}
	return matched, err // a user whom a restored backup does not know
}

// adoptedOwner returns the owner of a volume that a host or the store has and the state does not, usually because the
// state comes from a backup. Its user and its container may be unknown, too, so any ID in its name makes it personal.
// The exception is a name that a container spelled out before the restore; a later one could be a member's attempt to
// claim the files.
func (vs *Volumes) adoptedOwner(r VolumeRef) (string, error) {
	if vs.tx.FeatureLevel() < Level7 {
		return "", nil
	}
	h, err := vs.tx.Volume(r)
	if err != nil {
		return "", err
	}
	if owner, err := vs.visitorOf(&h); err != nil || owner != "" || h.Host != "" {
		return owner, err
	}
	containers, err := vs.containersOf(r.Project)
	content, unreadable := vs.tx.ContentStore()
	if err := cmp.Or(err, unreadable); err != nil {
		return "", err
	}
	for _, c := range containers {
		if (content.RestoredAt.IsZero() || c.ModifiedAt.Before(content.RestoredAt)) &&
			slices.ContainsFunc(c.Spec.Volumes, func(m spec.VolumeMount) bool { return m.Name == r.Name }) {
			return "", nil
		}
	}
	return visitorID.FindString(r.Name), nil
}

func namesVisitor(volume, visitor string) bool {
	return visitor != "" && strings.Contains(volume, visitor)
}

// CheckMounts refuses mounts of personal volumes, except those of the visitor, who is optional.
func (vs *Volumes) CheckMounts(project string, mounts []spec.VolumeMount, visitor string) error {
	for _, v := range mounts {
		h, err := vs.tx.Volume(VolumeRef{project, v.Name})
		if err != nil {
			return err
		}
		if v.Personal() || h.Host == "" && namesVisitor(v.Name, visitor) {
			continue
		}
		owner, err := vs.visitorOf(&h)
		if err != nil {
			return err
		}
		if owner != "" && owner != visitor {
			return fault.Field("volumes", msg.New("The volume %s is personal, so only its owner's instances can "+
				"mount it. Choose another name, or use %s with per-user instances.", v.Name, spec.UserPlaceholder))
		}
	}
	return nil
}

// VolumeInfo describes the owner and the location of a volume.
type VolumeInfo struct {
	VolumeRef
	// ProjectTitle is empty if the project no longer exists.
	ProjectTitle string
	// Owner is the zero User for a project's volume. It is not Active if the account is deactivated or unknown, or if
	// the share link no longer exists.
	Owner User
	// Containers are those that would mount the volume, directly or in the owner's instance.
	Containers []Container

	record Volume
}

// Personal reports whether the volume belongs to a visitor.
func (v *VolumeInfo) Personal() bool { return v.Owner.ID != "" }

// Home returns the id of the node on which containers use the volume, if any.
func (v *VolumeInfo) Home() string { return v.record.home() }

// IsCopyOn reports whether a volume with this name on the node is a conflict.
func (v *VolumeInfo) IsCopyOn(node string) bool {
	return v.Home() != "" && v.Home() != node && slices.Contains(v.record.Copies, node) ||
		slices.Contains(v.record.Stale, node)
}

// Conflicts returns the nodes with another copy, such as the former host after a failover.
func (v *VolumeInfo) Conflicts() []string { return v.record.Copies }

// deleting reports whether the volume is being deleted with its containers.
func (v *VolumeInfo) deleting() bool {
	return !v.Personal() && len(v.Containers) > 0 &&
		!slices.ContainsFunc(v.Containers, func(c Container) bool { return !c.Status.deleting() })
}

func (v *VolumeInfo) label() string {
	label := cmp.Or(v.ProjectTitle, v.Project) + " / " + v.Name
	if v.Personal() {
		label += " (" + v.Owner.Name + ")"
	}
	return label
}

// Describe returns what is known about a volume, even if it has no record.
func (vs *Volumes) Describe(r VolumeRef) (v VolumeInfo, err error) {
	v.VolumeRef = r
	if v.record, err = vs.tx.Volume(r); err != nil {
		return v, err
	}
	visitor, err := vs.visitorOf(&v.record)
	if err != nil {
		return v, err
	}
	containers, err := vs.containersOf(r.Project)
	if err != nil {
		return v, err
	}
	mounts := func(named spec.VolumeMount) bool {
		if visitor != "" {
			return named.VisitorIn(r.Name) == visitor
		}
		return named.Name == r.Name
	}
	for i := range containers {
		if slices.ContainsFunc(containers[i].Spec.Volumes, mounts) {
			v.Containers = append(v.Containers, containers[i])
		}
	}
	if visitor != "" {
		if v.Owner, err = vs.owner(visitor, containers); err != nil {
			return v, err
		}
	}
	project, _, err := vs.tx.Project(r.Project)
	v.ProjectTitle = project.Title
	return v, err
}

// OwnerOf returns the Owner that Describe would, if possible without reading containers.
func (vs *Volumes) OwnerOf(h *Volume) (User, error) {
	visitor, err := vs.visitorOf(h)
	if err != nil || visitor == "" {
		return User{}, err
	}
	var containers []Container
	if isLinkVisitor(visitor) {
		if containers, err = vs.containersOf(h.Project); err != nil {
			return User{}, err
		}
	}
	return vs.owner(visitor, containers)
}

// MayBePersonal reports whether a volume is personal, or cannot be read from the state.
func (s *Store) MayBePersonal(r VolumeRef) bool {
	var v VolumeInfo
	err := s.View(func(tx *Tx) (err error) {
		v, err = tx.Volumes().Describe(r)
		return err
	})
	return err != nil || v.Personal()
}

// owner looks up a user, or the visitor of a link to one of the containers. An unknown one is named by its id.
func (vs *Volumes) owner(id string, containers []Container) (User, error) {
	if u, known, err := vs.tx.User(id); err != nil || known {
		return u, err
	}
	link, number, _ := strings.Cut(strings.TrimPrefix(id, linkVisitor), ".")
	place, _ := strconv.Atoi(number) // only for the name
	for i := range containers {
		if l, ok, err := vs.tx.LinkOf(containers[i].ID, link); err != nil || ok {
			return User{ID: id, Name: l.UserName(place), Active: true}, err
		}
	}
	return User{ID: id, Name: id}, nil
}

// On returns the volumes on a node, including conflicts.
func (vs *Volumes) On(node string) (list []VolumeInfo, err error) {
	records, err := vs.tx.volumeRecordsOn(node)
	for _, one := range records {
		if one.home() == "" && !slices.Contains(one.Stale, node) {
			continue
		}
		v, err := vs.Describe(one.VolumeRef)
		if err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	return list, err
}

// KeptOn reports whether the volume with this name on a node is a deleted one that waits for its final snapshot.
func (vs *Volumes) KeptOn(v *VolumeInfo, node string) bool {
	return vs.tx.FeatureLevel() >= Level7 && vs.tx.holdsVolume(node, v.VolumeRef)
}

// Removable reports whether an administrator may remove the volume from a node.
func (vs *Volumes) Removable(v *VolumeInfo, node string) (bool, error) {
	if vs.KeptOn(v, node) {
		return false, nil
	}
	if len(v.Containers) == 0 || v.Personal() && !v.Owner.Active {
		return true, nil
	}
	if !v.IsCopyOn(node) || v.record.Reserved || v.record.Review != nil || vs.tx.AwaitsVolumesOf(v.Home()) {
		return false, nil
	}
	home, _, err := vs.tx.Node(v.Home())
	if err != nil || home.Health == Down { // the copy may be all that is left
		return false, err
	}
	here, _, err := vs.tx.Node(node)
	// If a machine has joined twice, the "copy" is the volume itself.
	return here.EngineID == "" || here.EngineID != home.EngineID, err
}

// VolumeFate lists, by name, what deleting containers does to their volumes.
type VolumeFate struct {
	Deleted []string
	// Saved are those of the Deleted that get a final snapshot first.
	Saved []string
	// Kept are the project's volumes that stay, usually because another container names them.
	Kept []string
	// Personal volumes always stay. Their names may contain UserPlaceholder.
	Personal []string
}

func (f *VolumeFate) addDeleted(tx *Tx, v *VolumeInfo) error {
	final, err := tx.GetsFinalSnapshot(&v.record)
	if f.Deleted = append(f.Deleted, v.Name); final {
		f.Saved = append(f.Saved, v.Name)
	}
	return err
}

// Unsaved returns those of the Deleted that get no final snapshot.
func (f VolumeFate) Unsaved() []string {
	return slices.DeleteFunc(slices.Clone(f.Deleted), func(name string) bool { return slices.Contains(f.Saved, name) })
}

// Fate returns what happens to a container's volumes if it is deleted together with the containers with these ids.
func (vs *Volumes) Fate(c *Container, with ...string) (fate VolumeFate, err error) {
	stays := func(other Container) bool {
		return other.ID != c.ID && !other.Status.deleting() && !slices.Contains(with, other.ID)
	}
	for _, named := range c.Spec.Volumes {
		v, err := vs.Describe(VolumeRef{c.Project, named.Name})
		if err != nil {
			return fate, err
		}
		former, err := vs.fallbackUsers(v.VolumeRef)
		switch {
		case err != nil:
			return fate, err
		case named.Personal() || v.Personal():
			fate.Personal = append(fate.Personal, v.Name)
		case slices.ContainsFunc(slices.Concat(v.Containers, former), stays) || !vs.deletable(&v):
			fate.Kept = append(fate.Kept, v.Name)
		default:
			if err := fate.addDeleted(vs.tx, &v); err != nil {
				return fate, err
			}
		}
	}
	return fate, nil
}

// fallbackUsers returns the containers that mount a volume again if their deployments fail.
func (vs *Volumes) fallbackUsers(r VolumeRef) (list []Container, _ error) {
	for id := range vs.tx.all(bucketDeployments, nil) {
		c, _, err := vs.tx.Container(string(id))
		var previous Revision
		if p := c.Deployment.Previous; err == nil && p != nil && c.Project == r.Project {
			previous, _, err = vs.tx.Revision(c.ID, p.Revision)
		}
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(previous.Volumes, func(m spec.VolumeMount) bool { return m.Name == r.Name }) {
			list = append(list, c)
		}
	}
	return list, nil
}

// deletable reports whether deleting all of a volume's containers reaches its data.
func (vs *Volumes) deletable(v *VolumeInfo) bool {
	if v.Home() == "" {
		return !vs.tx.awaitsAnyHost()
	}
	// Below level 5, a volume can be deleted only together with a container on its host.
	return vs.tx.FeatureLevel() >= Level5 ||
		slices.ContainsFunc(v.Containers, func(c Container) bool { return c.Workload().Instance.Node == v.Home() })
}

// ProjectFate returns what happens to a project's volumes if it is deleted. Personal lists each existing volume.
func (vs *Volumes) ProjectFate(project string) (fate VolumeFate, err error) {
	prefix := key(project, "")
	for k := range vs.tx.all(bucketVolumes, prefix) {
		v, err := vs.Describe(VolumeRef{project, string(k[len(prefix):])})
		switch {
		case err != nil:
			return fate, err
		case v.Home() == "":
		case v.Personal():
			fate.Personal = append(fate.Personal, v.Name)
		case len(v.Containers) == 0 || !vs.deletable(&v):
			fate.Kept = append(fate.Kept, v.Name)
		default:
			if err := fate.addDeleted(vs.tx, &v); err != nil {
				return fate, err
			}
		}
	}
	return fate, nil
}
