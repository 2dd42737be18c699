package state

import (
	"errors"
	"slices"
	"strings"

	"kiosc/cluster/datamount"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/validate"
)

var (
	bucketDataMounts = bucket("data_mounts") // name → DataMount
	bucketDataGiven  = bucket("data_given")  // name, project id → nothing
)

// DataMount is data of the institute that administrators let apps have. Containers name it, and have it from their next
// start on as it is defined then.
type DataMount struct {
	Name        string // never changes
	Description string
	Source      datamount.Source
	// Options are those with which an NFS export is mounted; empty for datamount.DefaultOptions.
	Options string `cbor:",omitempty"`
	// Writable lets apps change the data.
	Writable bool
	// Hosts says which Docker hosts have it: by their names, of which any will do, and by conditions as ParseConstraint
	// reads them, which all must hold; none for all hosts.
	Hosts []string
	// All gives it to all projects, those of later, too. Else DataMountGiven says which have it.
	All bool
}

// Limits of data mounts.
const (
	MaxDataMounts           = 500 // of the site
	MaxDataMountDescription = 500 // characters
	MaxDataMountOptions     = 255 // characters
	MaxDataMountHosts       = 100 // names and conditions
)

// On reports whether a Docker host has the data.
func (m *DataMount) On(n *Node) bool {
	named, among := false, false
	for _, text := range m.Hosts {
		if condition, err := spec.ParseConstraint(text); err == nil {
			if !n.Meets(condition) {
				return false
			}
			continue
		}
		named, among = true, among || text == n.Name
	}
	return among || !named
}

// Validate checks the rules that hold for every data mount.
func (m *DataMount) Validate(level FeatureLevel) error {
	f := validate.New(level)
	if len(m.Name) > spec.MaxVolumeName || !spec.VolumeName.MatchString(m.Name) {
		f.Add("name", msg.New("A data mount name can contain only letters, digits, dots, hyphens and underscores, up "+
			"to %d characters.", spec.MaxVolumeName))
	}
	validate.Text(f, "description", m.Description, MaxDataMountDescription)
	source, err := datamount.Parse(string(m.Source))
	if err != nil || source != m.Source {
		f.Add("source", "Enter a directory such as /srv/data, or an NFS export such as nfs.example.org:/export/data.")
	}
	validate.Text(f, "options", m.Options, MaxDataMountOptions)
	if server, _ := m.Source.Export(); server == "" && m.Options != "" {
		f.Add("options", "Mount options apply only to NFS exports.")
	}
	if len(m.Hosts) > MaxDataMountHosts {
		f.Add("hosts", msg.New("Enter at most %d host names and placement constraints.", MaxDataMountHosts))
	}
	for _, text := range m.Hosts {
		_, err := spec.ParseConstraint(text)
		if err != nil && (strings.ContainsAny(text, "=!\r\n") || text == "" || len(text) > MaxNodeName) {
			f.Add("hosts", msg.New("\"%s\" is not valid. Enter the name of a Docker host, or a placement constraint "+
				"such as node.labels.storage == isilon.", text))
		}
	}
	return f.Err()
}

// DataMountSet defines a data mount, in place of the one of this name, whose projects it keeps. Applied, it returns the
// DataMount.
type DataMountSet struct {
	Mount DataMount
}

func (c *DataMountSet) apply(tx *Tx) (any, error) {
	m := c.Mount
	if err := m.Validate(tx.FeatureLevel()); err != nil {
		return nil, err
	}
	all, err := tx.DataMounts()
	if err != nil {
		return nil, err
	}
	m.All = false
	known := false
	for _, other := range all {
		if other.Name == m.Name {
			known, m.All = true, other.All
			continue
		}
		if err := m.checkBeside(&other); err != nil {
			return nil, err
		}
	}
	if !known && len(all) >= MaxDataMounts {
		return nil, fault.New(fault.TooMany,
			msg.New("The limit of %d data mounts is reached. Remove an unused data mount first.", MaxDataMounts))
	}
	return m, tx.put(bucketDataMounts, []byte(m.Name), m)
}

// checkBeside refuses a directory that apps could exchange, because another data mount lets them write above it: a link
// in its place could lead anywhere on a Docker host.
func (m *DataMount) checkBeside(other *DataMount) error {
	inner, outer := m, other
	if other.Source.Within(m.Source) {
		inner, outer = other, m
	}
	if !outer.Writable || inner.Source == outer.Source || !inner.Source.Within(outer.Source) {
		return nil
	}
	return fault.Field("source", msg.New("\"%s\" is inside the writable data mount \"%s\", so an app could replace "+
		"it. Make \"%s\" read-only, or use a different directory.", inner.Name, outer.Name, outer.Name))
}

// DataMountRemoved removes a data mount. Containers that name it can't be started any more; what runs continues. It is
// refused while there are any, unless Force is set. Applied, it returns the DataMount.
type DataMountRemoved struct {
	Name  string
	Force bool
}

func (c *DataMountRemoved) apply(tx *Tx) (any, error) {
	m, err := tx.DataMount(c.Name)
	if err != nil {
		return nil, err
	}
	if err := tx.checkUnnamed(c.Name, c.Force, func(string) bool { return true }); err != nil {
		return nil, err
	}
	return m, errors.Join(tx.clear(bucketDataGiven, key(m.Name, "")), tx.delete(bucketDataMounts, []byte(m.Name)))
}

// DataMountGiven lets a project, or all for an empty id, have a data mount. Applied, it returns the DataMount.
type DataMountGiven struct {
	Name, Project string
}

func (c *DataMountGiven) apply(tx *Tx) (any, error) {
	m, err := tx.DataMount(c.Name)
	if err != nil {
		return nil, err
	}
	if c.Project == "" {
		m.All = true
		return m, tx.put(bucketDataMounts, []byte(m.Name), m)
	}
	p, ok, err := tx.Project(c.Project)
	if err != nil || !ok || p.Type != TypeProject {
		return nil, orNotFound(err, "There is no such project.")
	}
	return m, tx.putRaw(bucketDataGiven, key(m.Name, p.ID), []byte{})
}

// DataMountTaken is the reverse of DataMountGiven. Taken from all, those keep it that it was given to by themselves.
// What is said of the containers at DataMountRemoved holds here, too.
type DataMountTaken struct {
	Name, Project string
	Force         bool
}

func (c *DataMountTaken) apply(tx *Tx) (any, error) {
	m, err := tx.DataMount(c.Name)
	if err != nil {
		return nil, err
	}
	given, loses := m.All, func(project string) bool { return !tx.dataGiven(m.Name, project) }
	if c.Project != "" {
		given = tx.dataGiven(m.Name, c.Project)
		loses = func(project string) bool { return project == c.Project && !m.All }
	}
	if !given {
		return nil, fault.New(fault.NotFound, msg.New("There is no such grant of the data mount \"%s\".", m.Name))
	}
	if err := tx.checkUnnamed(m.Name, c.Force, loses); err != nil {
		return nil, err
	}
	if c.Project != "" {
		return m, tx.delete(bucketDataGiven, key(m.Name, c.Project))
	}
	m.All = false
	return m, tx.put(bucketDataMounts, []byte(m.Name), m)
}

func (tx *Tx) dataGiven(name, project string) bool {
	return tx.raw(bucketDataGiven, key(name, project)) != nil
}

// shownNamers is how many containers a refusal names.
const shownNamers = 3

// checkUnnamed refuses to take a data mount from projects in which containers name it, unless it is forced.
func (tx *Tx) checkUnnamed(name string, force bool, loses func(project string) bool) error {
	if force {
		return nil
	}
	all, err := tx.ContainersByDataMount()
	if err != nil {
		return err
	}
	namers := slices.DeleteFunc(all[name], func(c Container) bool { return !loses(c.Project) })
	if len(namers) == 0 {
		return nil
	}
	var titles []msg.Text
	for _, c := range namers[:min(len(namers), shownNamers)] {
		path, err := tx.FullTitle(c.Project)
		if err != nil {
			return err
		}
		titles = append(titles, msg.New("%s%s%s", path, TitleSeparator, c.Spec.Title))
	}
	if more := len(namers) - shownNamers; more > 0 {
		titles = append(titles, msg.New("and %d more", more))
	}
	return fault.New(fault.Conflict, msg.New("The data mount \"%s\" is used by these apps: %s. Remove it from them "+
		"first, or force the removal. If you force it, running apps keep running but cannot be started again.", name,
		msg.Join(", ", titles...)))
}

// ContainersByDataMount returns the containers that use each data mount, ordered by ID.
func (tx *Tx) ContainersByDataMount() (map[string][]Container, error) {
	namers := make(map[string][]Container)
	err := tx.EachContainer(func(c Container) bool {
		for i, d := range c.Spec.DataMounts {
			again := func(before spec.MountedData) bool { return before.Mount == d.Mount } // with another folder
			if !slices.ContainsFunc(c.Spec.DataMounts[:i], again) {
				namers[d.Mount] = append(namers[d.Mount], c)
			}
		}
		return true
	})
	return namers, err
}

// DataMount returns the data mount of this name. If there is none, the error says so to people.
func (tx *Tx) DataMount(name string) (DataMount, error) {
	m, ok, err := get[DataMount](tx, bucketDataMounts, []byte(name))
	if err != nil || !ok {
		return m, orNotFound(err, "There is no such data mount.")
	}
	return m, nil
}

// DataMounts returns all data mounts, by name.
func (tx *Tx) DataMounts() (list []DataMount, err error) {
	err = each(tx, bucketDataMounts, nil, func(_ []byte, m DataMount) bool {
		list = append(list, m)
		return true
	})
	return list, err
}

// DataMountsOf returns those that a project can have, by name.
func (tx *Tx) DataMountsOf(project string) ([]DataMount, error) {
	list, err := tx.DataMounts()
	return slices.DeleteFunc(list, func(m DataMount) bool { return !m.All && !tx.dataGiven(m.Name, project) }), err
}

// ProjectsWithData returns the ids of the projects that a data mount was given to by themselves, in an order that stays
// the same.
func (tx *Tx) ProjectsWithData(name string) (projects []string) {
	prefix := key(name, "")
	for k := range tx.all(bucketDataGiven, prefix) {
		projects = append(projects, string(k[len(prefix):]))
	}
	return projects
}

// DataOf returns the data mounts that a definition names, in its order. The error is for people, if its project
// can't have one of them in this way.
func (tx *Tx) DataOf(project string, s *spec.Spec) (data []DataMount, err error) {
	if len(s.DataMounts) == 0 {
		return nil, nil
	}
	all, err := tx.DataMounts()
	if err != nil {
		return nil, err
	}
	f := fault.Fields{}
	for _, d := range s.DataMounts {
		at := slices.IndexFunc(all, func(m DataMount) bool { return m.Name == d.Mount })
		if at < 0 || !all[at].All && !tx.dataGiven(d.Mount, project) {
			f.Add(spec.FieldDataMounts, msg.New("The data mount \"%s\" is not available to this project. Remove it, "+
				"or ask an administrator for access.", d.Mount))
			continue
		}
		if why := whole(&all[at], d.Folder, all); why != "" {
			f.Add(spec.FieldDataMounts, msg.New("The folder \"%s\" of the data mount \"%s\" cannot be mounted "+
				"separately, because %s. Mount the whole data mount instead.", d.Folder, d.Mount, why))
		}
		data = append(data, all[at])
	}
	return data, f.Err()
}

// whole returns why a folder of a data mount cannot be mounted separately, or "". If apps can replace the folder, it
// could lead anywhere on the Docker host at start time. Folders on an NFS server cannot be checked in advance.
func whole(m *DataMount, folder string, all []DataMount) msg.Text {
	if folder == "" {
		return ""
	}
	if server, _ := m.Source.Export(); server != "" {
		return "it is on an NFS export"
	}
	at := m.Source + datamount.Source("/"+folder)
	if slices.ContainsFunc(all, func(o DataMount) bool { return o.Writable && at != o.Source && at.Within(o.Source) }) {
		return "apps can write to a parent directory"
	}
	return ""
}

// CheckData refuses a definition that names data mounts which its project can't have.
func (tx *Tx) CheckData(project string, s *spec.Spec) error {
	_, err := tx.DataOf(project, s)
	return err
}

// checkDataAtStart checks the data mounts and volumes of a container that was defined before.
func (tx *Tx) checkDataAtStart(project string, s *spec.Spec, visitor string) error {
	err := tx.CheckData(project, s)
	// Earlier levels do not check who owns the volumes.
	if err == nil && tx.FeatureLevel() >= Level5 {
		err = tx.Volumes().CheckMounts(project, s.Volumes, visitor)
	}
	var refused *fault.Error
	if errors.As(err, &refused) {
		return fault.New(fault.Conflict, refused.Sentence())
	}
	return err
}

// forgetDataOf takes all data mounts from a project that goes.
func (tx *Tx) forgetDataOf(project string) error {
	list, err := tx.DataMounts()
	for _, m := range list {
		err = errors.Join(err, tx.delete(bucketDataGiven, key(m.Name, project)))
	}
	return err
}
