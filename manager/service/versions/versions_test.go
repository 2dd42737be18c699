package versions_test

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/oci/ocitest"
	"kiosc/cluster/pki"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/files"
	"kiosc/manager/service/sharing"
	"kiosc/manager/service/versions"
)

var image = ocitest.Image{Name: "app:1", Layers: []string{"first"}}

// site has a running app with a pushed image, code, a small file, a secret and a volume.
type site struct {
	*managertest.Site
	*versions.Service
	apps  *apps.Service
	hosts *managertest.VolumeHosts
	app   string
	file  state.File
	data  state.VolumeRef

	unreachable atomic.Bool
}

func tarOf(text string) []byte { return bytes.Repeat([]byte(text), 2000) }

func newSite(t *testing.T, change ...func(*spec.Spec)) *site {
	return newSiteAt(t, state.KnownLevel, change...)
}

func newSiteAt(t *testing.T, level state.FeatureLevel, change ...func(*spec.Spec)) *site {
	t.Parallel()
	s := &site{hosts: new(managertest.VolumeHosts)}
	s.Site = managertest.New(t, service.Config{
		Transfers: s.hosts,
		Reachable: func(string) (bool, bool) { return !s.unreachable.Load(), false },
		Site:      service.Settings{ShareLinks: true},
	})
	s.Level = level
	s.hosts.Site, s.Service, s.apps = s.Site, s.Site.Service.Versions, s.Site.Service.Apps
	s.Fill()
	s.SetHealth(managertest.Host, state.Ready)
	s.PushImage(s.Project, image)
	s.file, s.data = s.putFile("", "first table"), s.Volume("data")
	s.hosts.Put(managertest.Host, s.data, tarOf("first"))
	def := s.apps.NewSpec()
	def.Title, def.Repository, def.Tag, def.Command = "App", "app", "1", "serve "+s.file.ContainerURL("kiosc-web")
	def.Bundle, def.BundlePath = s.UploadCode(s.Project, "app.py", "first"), "/srv/app"
	def.Environment, def.SecretKeys = []byte(`{"TOKEN":"hunter2"}`), []string{"TOKEN"}
	def.Volumes, def.PullPolicy = []spec.VolumeMount{{Name: "data", Path: "/data"}}, spec.PullAlways
	for _, f := range change {
		f(&def)
	}
	c, err := s.apps.CreateContainer(t.Context(), s.as("owner"), s.Project, apps.ContainerInput{Spec: def})
	require.NoError(t, err)
	s.app = c.ID
	s.start(s.app)
	return s
}

func (s *site) as(user string) auth.Actor {
	a, err := s.Site.Service.People.BySession(s.Sessions[user])
	require.NoError(s.T, err)
	return a
}

// start opens an app, and completes the start of all its instances.
func (s *site) start(id string) {
	s.T.Helper()
	_, err := s.apps.Open(s.T.Context(), s.as("guest"), id, nil, "")
	require.NoError(s.T, err)
	for _, in := range s.PendingInstances() {
		s.ReportExactImage(in.ID, image.ID(), "")
	}
}

// putFile adds a small file, or replaces the one with an ID.
func (s *site) putFile(id, content string) (f state.File) {
	ctx := s.T.Context()
	u, err := s.Site.Service.Files.BeginUpload(ctx, s.as("owner"), s.Project)
	require.NoError(s.T, err)
	defer u.Close()
	require.NoError(s.T, u.Take(ctx, strings.NewReader(content), "table.csv", "text/csv"))
	if id == "" {
		f, err = u.Add(ctx, files.Input{Name: "table.csv"})
	} else {
		f, err = u.Replace(ctx, id)
	}
	require.NoError(s.T, err)
	return f
}

func (s *site) publish(in versions.Input) (versions.View, error) {
	return s.Service.Publish(s.T.Context(), s.as("contributor"), s.app, in, nil)
}

func (s *site) mustPublish(name string) versions.View {
	s.T.Helper()
	v, err := s.publish(versions.Input{Name: name})
	require.NoError(s.T, err)
	return v
}

func (s *site) propose(c state.Command) error {
	_, err := s.Node.Node.Propose(s.T.Context(), c)
	return err
}

// fileOf returns what a container gets for the small file, or "".
func (s *site) fileOf(container string) string {
	var f state.File
	var ok bool
	s.View(func(tx *state.Tx) (err error) {
		f, ok, err = tx.FileFor(container, s.file.ID)
		return err
	})
	if !ok {
		return ""
	}
	content, err := io.ReadAll(s.Node.Node.Store().FileContent(&f))
	require.NoError(s.T, err)
	return string(content)
}

// stored counts the project's bundles and images, and the bytes of the site's small files.
func (s *site) stored() string {
	var bundles int
	var images []state.ArchivedImage
	var usage state.FileUsage
	s.View(func(tx *state.Tx) (err error) {
		require.NoError(s.T, tx.EachBundle(s.Project, func(state.Bundle) bool { bundles++; return true }))
		images, err = tx.ArchivedImagesOf(s.Project)
		require.NoError(s.T, err)
		usage, err = tx.FileUsage()
		return err
	})
	return fmt.Sprintf("%d bundles, %d images, %d bytes", bundles, len(images), usage.Bytes)
}

func (s *site) expire() {
	later := time.Now().UTC().AddDate(1, 0, 0)
	s.Do(&state.BundlesExpired{Project: s.Project, At: later})
	s.Do(&state.ImagesExpired{Project: s.Project, At: later})
}

func (s *site) deleteApp() {
	s.Do(&state.ActionRequested{Container: s.app, Action: state.Delete, Time: time.Now().UTC()})
	s.Report(s.app, state.Deleted)
}

func names(items []versions.Item) (list []string) {
	for _, item := range items {
		list = append(list, strings.TrimSpace(string(item.Kind)+" "+item.Name))
	}
	return list
}

func TestPublish_KeepsItsContent(t *testing.T) {
	s := newSite(t)
	v := s.mustPublish("v1")
	require.Equal(t, []string{"image app:1", "code", "volume data", "small_file table.csv"}, names(v.Frozen))
	require.Equal(t, []string{"secret TOKEN", "runtime"}, names(v.NotFrozen))
	require.Equal(t, "/v/"+v.ID+"/", v.Path())
	c := v.Container
	require.True(t, c.Asleep())
	require.Empty(t, c.Spec.Volumes)
	require.Equal(t, spec.PullMissing, c.Spec.PullPolicy)
	require.Equal(t, state.VersionIdleMinutes, c.Spec.InactivityMinutes)
	require.True(t, c.Version.Volumes[0].InUse)
	secret, err := make(pki.Key, 32).Open(c.Secrets["TOKEN"], state.SecretContext(c.ID, "TOKEN"))
	require.NoError(t, err)
	require.Equal(t, `"hunter2"`, string(secret))

	s.putFile(s.file.ID, "second table")
	require.Equal(t, "second table", s.fileOf(s.app))
	require.Equal(t, "first table", s.fileOf(v.ID))
	require.NoError(t, s.Site.Service.Files.Remove(t.Context(), s.as("owner"), s.file.ID))
	s.hosts.Put(managertest.Host, s.data, tarOf("second"))
	s.Edit(s.app, func(def *spec.Spec) { def.Repository, def.Bundle = "other", "" })
	s.ReportImage(s.app, managertest.NewDigest)
	for i := range state.MaxRevisions { // the app forgets the published revision
		s.Edit(s.app, func(def *spec.Spec) { def.Description = fmt.Sprint(i) })
	}
	require.NoError(t, s.Site.Service.Images.RemoveImage(t.Context(), s.as("owner"), s.Project, "app:1"))
	s.expire()
	require.Equal(t, "2 bundles, 1 images, 11 bytes", s.stored())
	require.Equal(t, "first table", s.fileOf(v.ID))

	// Another host may know the image by another ID.
	s.Do(&state.ActionRequested{Container: v.ID, Action: state.Start, Time: time.Now().UTC()})
	s.ReportExactImage(v.ID, managertest.OldDigest, "")
	w, _ := s.Read(v.ID)
	exact, _ := w.Instance.ExactImage()
	require.Equal(t, image.ID(), exact.ID)
	require.EqualValues(t, 1, w.Revision)
	var mounts []state.BundleMount
	s.View(func(tx *state.Tx) (err error) {
		mounts, err = tx.BundleMountsOf(&w.Instance)
		return err
	})
	require.Equal(t, []string{"/srv/app", "/data"}, []string{mounts[0].Path, mounts[1].Path})
	volume := s.Bundles.Open(t.Context(), mounts[1].Bundle.Parts...)
	defer volume.Close()
	content, err := io.ReadAll(volume)
	require.NoError(t, err)
	require.True(t, bytes.HasPrefix(content, tarOf("first")))
}

func TestPublish_TakesNoSecretsFromAPendingDeployment(t *testing.T) {
	s := newSite(t, func(def *spec.Spec) { def.Volumes = nil })
	w, _ := s.Read(s.app)
	next := apps.ContainerInput{Spec: *w.Spec(), Deploy: true}
	next.Spec.Environment = []byte(`{"TOKEN":"untried"}`)
	_, _, err := s.apps.UpdateContainer(t.Context(), s.as("owner"), s.app, next, w.Container.ModifiedAt)
	require.NoError(t, err)
	v, err := s.publish(versions.Input{Name: "v1", Revision: w.Revision})
	require.NoError(t, err)
	secret, err := make(pki.Key, 32).Open(v.Container.Secrets["TOKEN"], state.SecretContext(v.ID, "TOKEN"))
	require.NoError(t, err)
	require.Equal(t, `"hunter2"`, string(secret))
}

// A rebuild of an unchanged image has a new registry digest, which is also its ID in the containerd store.
func TestPublish_KeepsItsImageThroughRebuilds(t *testing.T) {
	s := newSite(t)
	lookUp := func(u state.UsedImage) (i state.ArchivedImage, ok bool) {
		s.View(func(tx *state.Tx) (err error) {
			i, ok, err = tx.ArchivedImage(s.Project, u)
			return err
		})
		return i, ok
	}
	same, _ := lookUp(state.UsedImage{ID: image.ID()})
	archive := func(aliases ...string) {
		now := time.Now().UTC()
		s.Do(&state.ImageUploadStarted{Project: s.Project, Name: "rebuilt:1", Blobs: same.Blobs(), At: now})
		s.Do(&state.ImageArchived{Image: state.ArchivedImage{Project: s.Project, Stored: same.Stored,
			Name: "rebuilt:1", Aliases: aliases, At: now}})
	}
	s.Edit(s.app, func(def *spec.Spec) { def.Repository = "rebuilt" })
	s.ReportExactImage(s.app, managertest.NewDigest, managertest.NewDigest)
	archive(managertest.NewDigest)
	v := s.mustPublish("v1")
	for i := range 20 {
		archive(fmt.Sprintf("sha256:%064x", i))
	}
	kept, ok := lookUp(v.Container.Status.Pinned)
	require.True(t, ok)
	require.NotContains(t, kept.Aliases, fmt.Sprintf("sha256:%064x", 0))
}

func TestPlan_ListsWhatIsNotFrozen(t *testing.T) {
	s := newSite(t, func(def *spec.Spec) {
		def.Instances, def.SnapshotPause = spec.PerUser, true
		def.Volumes = append(def.Volumes, spec.VolumeMount{Name: "work-{user}", Path: "/work"})
		def.Constraints = []string{"node.name == docker-1", "node.labels.zone != public"}
		def.Command = "serve http://0.0.0.0:80 https://ana:secret@data.example.org/a?key=b"
	})
	s.Do(&state.DataMountSet{Mount: state.DataMount{Name: "genomes", Source: "/srv/genomes"}})
	s.Do(&state.DataMountGiven{Name: "genomes", Project: s.Project})
	escaped := strings.ReplaceAll(s.file.ContainerURL("kiosc-web"), "/", `\/`)
	s.Edit(s.app, func(def *spec.Spec) {
		def.DataMounts = []spec.MountedData{{Mount: "genomes", Path: "/genomes"}}
		def.Environment = []byte(`{"TOKEN":"` + escaped + `"}`)
		def.HeartbeatURL, def.KeepPrefix = "/containers/proxy/"+s.app+"/health", true
	})
	for _, in := range s.PendingInstances() {
		s.Report(in.ID, state.Deleted)
	}
	s.start(s.app)
	p, err := s.Plan(s.as("contributor"), s.app, versions.Input{})
	require.NoError(t, err)
	want := []string{"data_mount genomes", "personal_volume work-{user}", "secret TOKEN",
		"url https://data.example.org", "constraint node.name == docker-1",
		"constraint node.labels.zone != public", "runtime"}
	require.Equal(t, want, names(p.NotFrozen))
	require.Equal(t, []string{"image app:1", "code", "volume data", "small_file table.csv"}, names(p.Frozen))

	v := s.mustPublish("v1")
	require.Equal(t, want, names(v.NotFrozen))
	require.Equal(t, []string{"node.labels.zone != public"}, v.Container.Spec.Constraints)
	require.Equal(t, "/containers/proxy/"+v.ID+"/health", v.Container.Spec.HeartbeatURL)
	require.False(t, v.Container.Version.Volumes[0].InUse, "the app was paused")

	s.start(v.ID)
	own, err := s.apps.Visited(s.as("guest"), v.ID)
	require.NoError(t, err)
	require.Empty(t, own.Instance.Spec.Volumes)
	require.Equal(t, image.ID(), own.Instance.Status.Pinned.ID)
	_, err = s.Withdraw(t.Context(), s.as("owner"), v.ID, "")
	require.NoError(t, err)
	require.Error(t, s.propose(&state.InstanceWanted{Container: v.ID, ID: uuid.NewString(), User: s.Users["owner"]}))
	s.Report(own.ID, state.Deleted)
	_, exists := s.Read(v.ID)
	require.False(t, exists)
}

func TestPublish_NeedsARevisionThatHasRun(t *testing.T) {
	s := newSite(t)
	s.Edit(s.app, func(def *spec.Spec) { def.Command = "crash" })
	s.ReportCrash(s.app)
	s.Edit(s.app, func(def *spec.Spec) { def.Command, def.PullPolicy = "never started", spec.PullMissing })
	for _, revision := range []uint64{0, 2, 3} {
		_, err := s.publish(versions.Input{Name: "v1", Revision: revision})
		require.ErrorContains(t, err, "has never run successfully")
	}
	_, err := s.publish(versions.Input{Name: "v1", Revision: 9})
	require.ErrorIs(t, err, state.ErrNoRevision)
	v, err := s.publish(versions.Input{Name: "v1", Revision: 1})
	require.NoError(t, err)
	require.Contains(t, v.Container.Spec.Command, "serve ")

	s.Edit(s.app, func(def *spec.Spec) { def.Environment, def.SecretKeys = nil, nil })
	_, err = s.publish(versions.Input{Name: "v2", Revision: 1})
	require.ErrorContains(t, err, "needs the secret TOKEN")
}

func TestPublish_ChangesNothingIfItFails(t *testing.T) {
	s := newSite(t)
	s.mustPublish("v1")
	s.hosts.Put(managertest.Host, s.data, tarOf("second"))
	before := s.stored()
	for _, name := range []string{"", "V1", "a b", "../v", strings.Repeat("v", 65)} {
		_, err := s.publish(versions.Input{Name: name})
		require.Equal(t, fault.Invalid, fault.CodeOf(err), name)
	}
	during := func(f func(versions.Publishing)) error {
		began, resume := s.hosts.HoldExports()
		defer resume()
		p, err := s.StartPublish(t.Context(), s.as("owner"), s.app, versions.Input{Name: "v2"})
		if err != nil {
			return err
		}
		if f != nil {
			<-began
			f(p)
		}
		resume()
		_, err = p.Wait(t.Context(), nil)
		return err
	}
	require.ErrorContains(t, during(s.cancel), "canceled, so nothing was published")
	require.Equal(t, before, s.stored())
	require.ErrorContains(t, during(func(versions.Publishing) { s.putFile(s.file.ID, "") }),
		"replaced or deleted during")
	s.SetHealth(managertest.Host, state.Down)
	require.ErrorContains(t, during(nil), "docker-1 is down")
	s.SetHealth(managertest.Host, state.Ready)
	s.hosts.BreakExports()
	require.ErrorContains(t, during(nil), "the disk is unreadable")

	s.Edit(s.app, func(def *spec.Spec) { def.Repository = "from-a-registry" })
	s.ReportImage(s.app, managertest.NewDigest)
	require.ErrorContains(t, during(nil), "cannot be archived")
	require.Equal(t, before, s.stored())
	list, err := s.List(s.as("guest"), s.app)
	require.NoError(t, err)
	require.Len(t, list, 1)
}

func TestVersion_RefusesEveryChange(t *testing.T) {
	s := newSite(t)
	c, other, now := s.mustPublish("v1").Container, uuid.NewString(), time.Now().UTC()
	s.Do(&state.ProjectCreated{Owner: s.Users["owner"], Project: state.Project{ID: other, Title: "Rats",
		Type: state.TypeProject}})
	for _, command := range []state.Command{
		&state.ContainerUpdated{Container: c.ID, Spec: c.Spec, Secrets: c.Secrets, Seen: c.ModifiedAt, Time: now},
		&state.ContainerUpdated{Container: c.ID, Spec: c.Spec, Seen: c.ModifiedAt, Time: now, Restores: 1},
		&state.ContainerUpdated{Container: c.ID, Spec: c.Spec, Seen: c.ModifiedAt, Time: now, Deploy: true},
		&state.ContainerMoved{Container: c.ID, From: s.Project, To: other},
		&state.ActionRequested{Container: c.ID, Action: state.Restart, NewImage: true},
		&state.ActionRequested{Container: c.ID, Action: state.Delete},
		&state.VersionPublished{ID: uuid.NewString(), Project: s.Project, Version: state.Version{Of: c.ID, Name: "v"}},
	} {
		require.ErrorIs(t, s.propose(command), state.ErrFrozen, "%T", command)
	}
	for _, command := range []state.Command{
		&state.ActionRequested{Container: s.app, Action: state.Delete},
		&state.ContainerMoved{Container: s.app, From: s.Project, To: other},
		&state.ProjectDeleted{ID: s.Project},
	} {
		require.ErrorContains(t, s.propose(command), "because it has published versions", "%T", command)
	}
	view, err := s.apps.Container(s.as("root"), c.ID)
	require.NoError(t, err)
	require.False(t, view.Rights[auth.EditContainer] || view.Allowed[state.Delete] || view.Allowed[state.UpdateImage])
	require.True(t, view.Allowed[state.Start])

	s.Do(&state.ImageAllowListSet{Patterns: []string{"registry.example.org/**"}})
	_, err = s.apps.Open(t.Context(), s.as("guest"), c.ID, nil, "")
	require.ErrorContains(t, err, "published version cannot start, because its image docker.io/library/app:1 is no")
	s.Do(&state.ImageAllowListSet{})
	s.Do(&state.ProjectChanged{ID: s.Project, Archived: new(true), At: now})
	s.start(c.ID)
	_, err = s.apps.OpenApp(s.Sessions["guest"], "", c.ID, "127.0.0.1")
	require.NoError(t, err)
}

func TestVersion_StaysOutOfLists(t *testing.T) {
	s := newSite(t)
	v, root := s.mustPublish("v1"), s.as("root")
	require.Equal(t, "App (v1)", v.Container.Spec.Title)
	count := func(list []apps.ContainerView, err error) int {
		require.NoError(t, err)
		return len(list)
	}
	require.Equal(t, 1, count(s.apps.AllAwake(root)))
	s.start(v.ID)
	require.Equal(t, 2, count(s.apps.AllAwake(root)))
	require.Equal(t, 1, count(s.apps.AllContainers(root)))
	require.Equal(t, 1, count(s.apps.Containers(root, s.Project)))
	gallery, err := s.apps.Openable(root)
	require.NoError(t, err)
	require.Len(t, gallery, 1)
	project, err := s.Site.Service.Projects.Get(root, s.Project)
	require.NoError(t, err)
	require.Equal(t, 1, project.Counts["running"])
	found, _, err := s.Site.Service.Search.Find(root, "App")
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(found), s.app)
	require.NotContains(t, fmt.Sprint(found), v.ID)

	s.Do(&state.ActionRequested{Container: v.ID, Action: state.Stop, Time: time.Now().UTC()})
	s.Report(v.ID, state.Exited)
	stopped, err := s.apps.RemoveStopped(t.Context(), root, true)
	require.NoError(t, err)
	require.Empty(t, stopped)

	s.Container("App (v1)")
	s.Container("App (v2)")
	s.mustPublish("v2")
}

func TestWithdraw_LeavesOnlyATombstone(t *testing.T) {
	s := newSite(t)
	ctx, v := t.Context(), s.mustPublish("v1")
	s.start(v.ID)
	_, _, err := s.Site.Service.Sharing.CreateLink(ctx, s.as("owner"), v.ID,
		sharing.LinkInput{Label: "a", Days: 1, MaxVisitors: 1})
	require.NoError(t, err)
	_, err = s.Withdraw(ctx, s.as("owner"), v.ID, strings.Repeat("ä", state.MaxWithdrawalReason+1))
	require.Equal(t, fault.Invalid, fault.CodeOf(err))
	gone, err := s.Withdraw(ctx, s.as("owner"), v.ID, " Wrong data. ")
	require.NoError(t, err)
	require.Equal(t, "Wrong data.", gone.Tombstone.Reason)
	s.View(func(tx *state.Tx) error {
		links, err := tx.LinksOf(v.ID)
		require.Empty(t, links)
		return err
	})

	s.Report(v.ID, state.Failed) // the host cannot remove it
	require.ErrorIs(t, s.propose(&state.ActionRequested{Container: v.ID, Action: state.Start}), state.ErrWithdrawn)
	_, err = s.apps.Open(ctx, s.as("guest"), v.ID, nil, "")
	require.Equal(t, fault.NotFound, fault.CodeOf(err))
	_, err = s.Withdraw(ctx, s.as("owner"), v.ID, "Another reason.")
	require.NoError(t, err)
	s.Report(v.ID, state.Deleted)
	_, err = s.Withdraw(ctx, s.as("owner"), v.ID, "")
	require.ErrorIs(t, err, state.ErrWithdrawn)
	_, err = s.publish(versions.Input{Name: "v1"})
	require.Contains(t, fmt.Sprint(err.(*fault.Error).Fields), "cannot be used again")

	s.deleteApp()
	require.NoError(t, s.Site.Service.Projects.Delete(ctx, s.as("owner"), s.Project))
	s.expire()
	require.Equal(t, "0 bundles, 0 images, 0 bytes", s.stored())
	s.View(func(tx *state.Tx) error {
		kept, _, err := tx.Tombstone(v.ID)
		require.Equal(t, *gone.Tombstone, kept)
		return err
	})
}
