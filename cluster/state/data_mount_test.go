package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/datamount"
	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

func data(name string, source datamount.Source) *state.DataMountSet {
	return &state.DataMountSet{Mount: state.DataMount{Name: name, Source: source}}
}

// naming makes a container that has a data mount as people write it.
func naming(id, text string) *state.ContainerCreated {
	c := container(id)
	if wrong := dataMounts.Value.SetText(&c.Spec, text); wrong != "" {
		panic(wrong.String())
	}
	c.Tidy()
	return &state.ContainerCreated{Container: c, User: "ana"}
}

// sentence is what a refused command says to people.
func (f *fixture) sentence(c state.Command) string {
	f.Helper()
	var refused *fault.Error
	require.ErrorAs(f, f.apply(c).Err, &refused)
	return refused.Sentence().String()
}

func TestDataMounts_AreForThoseWhoWereGivenThem(t *testing.T) {
	f := newFixture(t)
	f.must(&state.ProjectCreated{Project: state.Project{ID: "p2", Title: "Rats", Type: state.TypeProject}, Owner: "u1"})
	f.must(data("genomes", "/srv/genomes"))
	const lacks = "The data mount \"genomes\" is not available to this project. Remove it, or ask an administrator " +
		"for access."
	require.Equal(t, lacks, f.sentence(naming("c1", "genomes:/data")))
	require.Contains(t, f.sentence(naming("c1", "images:/data")), `"images" is not available`)

	f.must(&state.DataMountGiven{Name: "genomes", Project: "p2"})
	require.Equal(t, lacks, f.sentence(naming("c1", "genomes:/data")), "it is another project's")
	f.must(&state.DataMountGiven{Name: "genomes", Project: "p1"})
	f.must(naming("c1", "genomes/hg38:/data"))
	f.start("c1", "d1")

	// A new definition keeps the projects, and counts from the next start on.
	changed := data("genomes", "/srv/other")
	changed.Mount.Writable = true
	f.must(changed)
	require.Contains(t, f.sentence(&state.ActionRequested{Container: "c1", Action: state.Restart, Time: t0}),
		"cannot be mounted separately, because apps can write to a parent directory")
	f.must(data("genomes", "/srv/genomes"))

	f.refused(fault.NotFound, &state.DataMountTaken{Name: "genomes"})
	f.refused(fault.NotFound, &state.DataMountTaken{Name: "none", Project: "p1"})
	f.must(&state.DataMountTaken{Name: "genomes", Project: "p2"})
	for _, taking := range []state.Command{&state.DataMountTaken{Name: "genomes", Project: "p1"},
		&state.DataMountRemoved{Name: "genomes"}} {
		require.Equal(t, fault.Conflict, fault.CodeOf(f.apply(taking).Err))
		require.Contains(t, f.sentence(taking), "The data mount \"genomes\" is used by these apps: Mice / App c1. "+
			"Remove it from them first")
	}
	f.must(&state.DataMountTaken{Name: "genomes", Project: "p1", Force: true})
	c, _ := f.container("c1")
	require.Equal(t, state.Running, c.Status.State, "running containers keep running")
	for _, start := range []state.Command{
		&state.ActionRequested{Container: "c1", Action: state.Restart, User: "ana", Time: t0},
		&state.ActionScheduled{
			Container:  "c1",
			Generation: c.Status.Generation,
			Seen:       state.Running,
			Action:     state.Restart,
			At:         t0,
		},
	} {
		require.Equal(t, fault.Conflict, fault.CodeOf(f.apply(start).Err))
		require.Equal(t, lacks, f.sentence(start))
	}
	f.must(&state.ActionRequested{Container: "c1", Action: state.Stop, User: "ana", Time: t0})

	// What doesn't start can be renamed, and have the data mount taken out.
	c, _ = f.container("c1")
	c.Spec.Title = "Other"
	f.must(&state.ContainerUpdated{Container: "c1", Spec: c.Spec, Seen: c.ModifiedAt, Time: t0})
	c, _ = f.container("c1")
	c.Spec.DataMounts[0].Path = "/elsewhere"
	f.refused(fault.Invalid, &state.ContainerUpdated{Container: "c1", Spec: c.Spec, Seen: c.ModifiedAt, Time: t0})
	c.Spec.DataMounts = nil
	f.must(&state.ContainerUpdated{Container: "c1", Spec: c.Spec, Seen: c.ModifiedAt, Time: t0})
	f.must(&state.DataMountRemoved{Name: "genomes"})
	f.refused(fault.NotFound, &state.DataMountRemoved{Name: "genomes"})
}

func TestDataMounts_OfAllProjects(t *testing.T) {
	f := newFixture(t)
	f.must(data("genomes", "/srv/genomes"))
	f.must(&state.DataMountGiven{Name: "genomes"})
	f.must(&state.DataMountGiven{Name: "genomes", Project: "p1"})
	f.must(naming("c1", "genomes:/data"))
	f.must(data("genomes", "/srv/new"))
	f.must(naming("c2", "genomes:/data"))
	f.must(&state.DataMountTaken{Name: "genomes", Project: "p1"}) // which has it with all others
	f.refused(fault.Conflict, &state.DataMountTaken{Name: "genomes"})
	f.must(&state.DataMountGiven{Name: "genomes", Project: "p1"})
	f.must(&state.DataMountTaken{Name: "genomes"}) // which it was given by itself
	f.must(naming("c3", "genomes:/data"))
	f.refused(fault.NotFound, &state.DataMountGiven{Name: "genomes", Project: "p2"})
}

// TestDataMounts_StayWithAProjectThatMoves has a category's project keep its data, and one that goes lose it.
func TestDataMounts_StayWithAProjectThatMoves(t *testing.T) {
	f := newFixture(t)
	lab := state.Project{ID: "lab", Title: "Lab", Type: state.TypeCategory}
	f.must(&state.ProjectCreated{Project: lab, Owner: "u1"})
	f.must(data("genomes", "/srv/genomes"))
	f.refused(fault.NotFound, &state.DataMountGiven{Name: "genomes", Project: "lab"})
	f.must(&state.DataMountGiven{Name: "genomes", Project: "p1"})
	f.must(&state.ProjectChanged{ID: "p1", Parent: new("lab"), Title: new("Old mice"), At: t0})
	f.must(naming("c1", "genomes:/data"))
	f.must(&state.ProjectDeleted{ID: "p1", At: t0})
	require.NoError(t, f.store.View(func(tx *state.Tx) error {
		require.Empty(t, tx.ProjectsWithData("genomes"))
		return nil
	}))
}

// TestDataMounts_LieNotWhereAppsWrite keeps apps from putting a link in the place of what others have.
func TestDataMounts_LieNotWhereAppsWrite(t *testing.T) {
	f := newFixture(t)
	all := data("all", "/srv")
	all.Mount.Writable = true
	f.must(data("mice", "/srv/mice"))
	require.Contains(t, f.sentence(all), `"mice" is inside the writable data mount "all"`)
	all.Mount.Writable = false
	f.must(all)
	mice := data("mice", "/srv/mice")
	mice.Mount.Writable = true
	f.must(mice)
	require.Contains(t, f.sentence(data("ears", "/srv/mice/ears")), "\"ears\" is inside the writable data mount "+
		"\"mice\"")
	f.must(data("mice-to-read", "/srv/mice"))
	f.must(&state.DataMountGiven{Name: "mice-to-read"})
	f.must(naming("c1", "mice-to-read:/data"))
	require.Contains(t, f.sentence(naming("c2", "mice-to-read/ears:/data")), "because apps can write to a parent "+
		"directory")
	f.must(&state.DataMountGiven{Name: "all"})
	f.must(naming("c5", "all/mice:/data"))
	require.Contains(t, f.sentence(naming("c6", "all/mice/ears:/data")), "because apps can write to a parent directory")
	f.must(data("nfs", "nfs.example.org:/export"))
	f.must(&state.DataMountGiven{Name: "nfs"})
	f.must(naming("c3", "nfs:/data"))
	require.Contains(t, f.sentence(naming("c4", "nfs/ears:/data")), "because it is on an NFS export")
}

func TestDataMounts_ThatCantBe(t *testing.T) {
	for _, bad := range []state.DataMount{
		{Name: "", Source: "/srv"}, {Name: "a/b", Source: "/srv"}, {Name: "a"}, {Name: "a", Source: "srv"},
		{Name: "a", Source: "/srv/"}, {Name: "a", Source: "/srv/../etc"},
		{Name: "a", Source: "/srv", Options: "vers=4"}, {Name: "a", Source: "/srv", Hosts: []string{""}},
		{Name: "a", Source: "/srv", Hosts: []string{"node.labels.a = b"}},
	} {
		newFixture(t).refused(fault.Invalid, &state.DataMountSet{Mount: bad})
	}
}

func TestDataMounts_AreOnHostsByNamesAndConditions(t *testing.T) {
	host := func(name, storage string) *state.Node {
		return &state.Node{Name: name, Labels: map[string]string{"storage": storage}}
	}
	const condition = "node.labels.storage == isilon"
	for _, c := range []struct {
		hosts []string
		host  *state.Node
		on    bool
	}{
		{nil, host("h1", ""), true},
		{[]string{"h1", "h2"}, host("h2", ""), true},
		{[]string{"h1", "h2"}, host("h3", ""), false},
		{[]string{condition}, host("h3", "isilon"), true},
		{[]string{condition}, host("h3", ""), false},
		{[]string{condition, "h1"}, host("h3", "isilon"), false},
		{[]string{"h1", condition}, host("h1", "isilon"), true},
		{[]string{"h1", condition}, host("h1", "ssd"), false},
	} {
		require.Equal(t, c.on, (&state.DataMount{Hosts: c.hosts}).On(c.host), "%v on %s", c.hosts, c.host.Name)
	}
}

func TestDataMounts_InADefinition(t *testing.T) {
	for text, wrong := range map[string]string{
		"genomes": "Enter each data mount as name:path, such as genomes:/data/genomes.",
		"genomes:data": "A data mount needs an absolute path in the Docker container, such as " +
			"/home/user/data.",
		"genomes:/etc":            "A data mount cannot be mounted at /etc. Choose another path.",
		"genomes:/proc/1":         "A data mount cannot be mounted at /proc/1. Choose another path.",
		"genomes/../etc:/data":    `The folder "../etc" is not valid`,
		"genomes/a//b:/data":      `The folder "a//b" is not valid`,
		"ge nomes:/data":          `"ge nomes" is not a valid data mount name.`,
		"a:/data\na:/more":        "The data mount a is listed twice. Remove one entry.",
		"a:/data\nb:/data/b":      "Cannot mount at /data/b, because the data mount a is mounted at /data. Choose a path outside it.",
		"a:/cache\nb:/x":          "Cannot mount at /cache/own, because the data mount a is mounted at /cache. Choose a path outside it.",
		"a/x/:/data\na/y/z:/more": "",
	} {
		def := container("c1").Spec
		def.Volumes = []spec.VolumeMount{{Name: "own", Path: "/cache/own"}}
		if got := dataMounts.Value.SetText(&def, text); got != "" {
			require.Equal(t, wrong, got.String())
			continue
		}
		def.Tidy()
		err := def.Validate(state.KnownLevel)
		if wrong == "" {
			require.NoError(t, err, text)
			require.Equal(t, "a/x:/data\na/y/z:/more", dataMounts.Value.Text(&def))
			continue
		}
		var refused *fault.Error
		require.ErrorAs(t, err, &refused, text)
		require.Contains(t, refused.Sentence().String(), wrong)
	}
}
