package matrix_test

import (
	"context"
	"crypto/sha256"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
	"kiosc/manager/service/files"
	"kiosc/manager/service/images"
	"kiosc/manager/service/people"
	"kiosc/manager/service/projects"
	"kiosc/manager/service/sharing"
	"kiosc/manager/service/timeline"
)

// cell is one operation that somebody tries in a place.
type cell struct {
	*world
	who   who
	place *scope
	// made are the objects of the cell by their kinds. shared are those of the place, for what changes nothing or is
	// refused.
	made, shared map[string]string
	fresh        bool
}

// id is the id of an object of a kind in the place, which is made where there is none: for each try anew where that may
// change it. What is "own" is the visitor's.
func (c *cell) id(kind string) string {
	at, key := c.shared, kind
	if c.fresh {
		at = c.made
	}
	if strings.HasPrefix(kind, "own ") {
		key += " " + c.who.name
	}
	if at[key] == "" {
		make, known := objects[kind]
		require.True(c.T, known, kind)
		at[key] = make(c)
	}
	return at[key]
}

// objects make what operations are tried on.
var objects map[string]func(c *cell) string

func init() {
	objects = map[string]func(c *cell) string{
		"project":        func(c *cell) string { return c.place.id },
		"above":          func(c *cell) string { return c.place.above },
		"node":           func(*cell) string { return managertest.Host },
		"volume":         func(c *cell) string { return c.volume(title()) },
		"own volume":     func(c *cell) string { return c.volume(title() + "-" + c.users[c.who.name].ID) },
		"foreign volume": func(c *cell) string { return c.volume(title() + "-" + c.id("stranger")) },
		"chore":          (*cell).chore,
		"copy host":      func(*cell) string { return copyHost },
		"manager": func(c *cell) string {
			n := state.Node{ID: uuid.NewString(), Name: title(), Role: state.ManagerNode}
			c.Do(&state.NodeRegistered{Node: n})
			return n.ID
		},
		"stranger token": func(c *cell) string {
			_, err := c.Service.People.CreateTokenOf(c.ctx, auth.Operator(), c.id("stranger"),
				people.TokenInput{Name: "x"})
			require.NoError(c.T, err)
			tokens, err := c.Service.People.TokensOf(auth.Operator(), c.id("stranger"))
			require.NoError(c.T, err)
			return tokens[0].ID
		},
		"task":      func(*cell) string { return "check" },
		"check":     func(*cell) string { return "single-manager" },
		"node role": func(*cell) string { return "agent" },
		"me":        func(c *cell) string { return c.users[c.who.name].ID },
		"root":      func(c *cell) string { return c.users["root"].ID },
		"container": func(c *cell) string { return c.container() },
		"modified": func(c *cell) string {
			view, err := c.Service.Apps.Container(auth.Operator(), c.id("container"))
			require.NoError(c.T, err)
			return view.Container.ModifiedAt.Format(time.RFC3339Nano)
		},
		"running":     func(c *cell) string { return c.containerAs(state.Running) },
		"paused":      func(c *cell) string { return c.containerAs(state.Paused) },
		"publishable": func(c *cell) string { return c.Publishable(c.place.id, title()) },
		"version":     func(c *cell) string { return c.Publish(c.id("publishable"), "v1") },
		"revised": func(c *cell) string {
			id := c.container()
			c.Edit(id, func(s *spec.Spec) { s.Port++ })
			return id
		},
		"pictured": func(c *cell) string {
			id := c.container()
			require.NoError(c.T, c.Service.Apps.SetPicture(c.ctx, auth.Operator(), id, strings.NewReader(dot)))
			return id
		},
		"doomed":      func(c *cell) string { return c.doomed() },
		"stranger":    func(c *cell) string { return c.User("user"+uuid.NewString()[:8], false).ID },
		"device":      (*cell).deviceLogin,
		"former user": (*cell).formerUser,
		"stranger name": func(c *cell) string {
			u, err := c.Service.People.User(auth.Operator(), c.id("stranger"))
			require.NoError(c.T, err)
			return u.Name
		},
		"heir": func(c *cell) string { // a member who may become the owner
			id := c.User("user"+uuid.NewString()[:8], false).ID
			c.assign(c.id("disposable"), c.place.upstream, id, state.Guest)
			return id
		},
		"heir name": func(c *cell) string {
			u, err := c.Service.People.User(auth.Operator(), c.id("heir"))
			require.NoError(c.T, err)
			return u.Name
		},
		"member": func(c *cell) string { return c.User("user"+uuid.NewString()[:8], false).ID },
		"membership": func(c *cell) string {
			return c.assign(c.place.id, c.place.upstream, c.id("member"), state.Contributor)
		},
		"deputy": func(c *cell) string { return c.User("user"+uuid.NewString()[:8], false).ID },
		"delegation": func(c *cell) string {
			return c.assign(c.place.id, c.place.upstream, c.id("deputy"), state.Delegate)
		},
		"requester": func(c *cell) string {
			id := c.User("user"+uuid.NewString()[:8], false).ID
			c.Do(&state.AccessRequested{Project: c.place.id, User: id, At: time.Now().UTC()})
			return id
		},
		"invite": func(c *cell) string {
			i, _, err := c.Service.Projects.Invite(c.ctx, auth.Operator(), c.place.id,
				projects.InviteInput{Email: title() + "@example.org", Role: state.Guest})
			require.NoError(c.T, err)
			return i.ID
		},
		"link": func(c *cell) string {
			l, _, err := c.Service.Sharing.CreateLink(c.ctx, auth.Operator(), c.id("container"),
				sharing.LinkInput{Label: title(), Days: 1, MaxVisitors: 1})
			require.NoError(c.T, err)
			return l.ID
		},
		"folder":                 func(c *cell) string { return c.folder(c.users["root"].ID) },
		"own folder":             func(c *cell) string { return c.folder(c.users[c.who.name].ID) },
		"file":                   func(c *cell) string { return c.file(c.users["root"].ID) },
		"own file":               func(c *cell) string { return c.file(c.users[c.who.name].ID) },
		"template":               func(c *cell) string { return c.template(c.place.id) },
		"site template":          func(c *cell) string { return c.template("") },
		"template modified":      func(c *cell) string { return c.templateModified(c.id("template")) },
		"site template modified": func(c *cell) string { return c.templateModified(c.id("site template")) },
		"bundle":                 func(c *cell) string { return c.UploadCode(c.place.id, "index.html", "hello") },
		"deployed": func(c *cell) string {
			id, code := c.id("container"), c.id("bundle")
			c.Edit(id, func(s *spec.Spec) { s.Bundle, s.BundlePath = code, "/srv/app" })
			return id
		},
		"layer": func(c *cell) string {
			c.UploadImage(c.place.id, helloImage)
			return helloLayer.Digest
		},
		"image config": func(c *cell) string {
			c.UploadImage(c.place.id, helloImage)
			return helloImage.ID()
		},
		"image": func(c *cell) string {
			c.PushImage(c.place.id, helloImage)
			return helloImage.Name
		},
		"registry": func(c *cell) string {
			host := title() + ".example.org"
			_, err := c.Service.Images.SetRegistry(c.ctx, auth.Operator(), c.place.id,
				images.RegistryInput{Host: host, User: "u", Password: "p"})
			require.NoError(c.T, err)
			return host
		},
		"announcement": func(c *cell) string {
			made, err := c.Service.Notices.Announce(c.ctx, auth.Operator(), "",
				client.AnnouncementInput{Message: title()})
			require.NoError(c.T, err)
			return made.ID
		},
		"data mount": func(c *cell) string {
			name := title()
			in := client.DataMountInput{Source: "/srv/data"}
			_, err := c.Service.Data.SetDataMount(c.ctx, auth.Operator(), name, in)
			require.NoError(c.T, err)
			require.NoError(c.T, c.Service.Data.GiveDataMount(c.ctx, auth.Operator(), name, ""))
			return name
		},
		"site": func(c *cell) string {
			made, err := c.Service.Upstream.AddTarget(c.ctx, auth.Operator(),
				client.RemoteSiteInput{Name: title(), URL: "https://target.example.org"})
			require.NoError(c.T, err)
			return made.ID
		},
		"event": func(c *cell) string {
			c.template(c.place.id)
			return c.lastEvent()
		},
		"classified event": func(c *cell) string {
			_, _, err := c.Service.Projects.Invite(c.ctx, auth.Operator(), c.place.id,
				projects.InviteInput{Email: title() + "@example.org", Role: state.Guest})
			require.NoError(c.T, err)
			return c.lastEvent()
		},
		"disposable": func(c *cell) string {
			if !c.fresh {
				return c.place.id
			}
			id := uuid.NewString()
			c.world.make(c.place, id)
			return id
		},
		"disposable title": func(c *cell) string {
			view, err := c.Service.Projects.Get(auth.Operator(), c.id("disposable"))
			require.NoError(c.T, err)
			return view.Title
		},
	}
}

// lastEvent is the newest in the place's timeline.
func (c *cell) lastEvent() string {
	events, err := c.Service.Timeline.List(auth.Operator(), c.place.id, timeline.Filter{Limit: 1})
	require.NoError(c.T, err)
	require.NotEmpty(c.T, events)
	return events[0].ID
}

func (c *cell) container() string {
	at := time.Now().UTC().Add(-time.Hour)
	made := state.FlatContainer{
		ID:         uuid.NewString(),
		Project:    c.place.id,
		CreatedAt:  at,
		ModifiedAt: at,
		Spec: spec.Spec{Title: title(),
			Repository: "nginx", Tag: "latest", Port: 80, Timeout: 60, MaxRetries: 5, InactivityDays: 7},
	}
	c.Do(&state.ContainerCreated{Container: made, User: "root"})
	return made.ID
}

// title is one that nothing else has.
func title() string { return "x" + uuid.NewString()[:8] }

func (c *cell) containerAs(want state.State) string {
	id := c.container()
	c.Report(id, want)
	return id
}

// settle deletes the cell's project and containers, so that lists stay short.
func (c *cell) settle() {
	if id := c.made["disposable"]; id != "" && !c.place.upstream {
		if _, err := c.Service.Projects.Get(auth.Operator(), id); err == nil {
			require.NoError(c.T, c.Service.Projects.Delete(c.ctx, auth.Operator(), id))
		}
	}
	if id := c.made["announcement"]; id != "" { // there can only be a few
		if _, err := c.Service.Notices.Announcement(auth.Operator(), id); err == nil {
			require.NoError(c.T, c.Service.Notices.RemoveAnnouncement(c.ctx, auth.Operator(), id))
		}
	}
	if id := c.made["publishable"]; id != "" {
		c.removeVersions(id)
	}
	for _, kind := range []string{"container", "running", "paused", "pictured", "revised"} {
		if id := c.made[kind]; id != "" {
			c.remove(id)
		}
	}
}

// remove deletes a container, also for its Docker host.
func (c *cell) remove(id string) {
	if _, there := c.Read(id); !there {
		return
	}
	c.Do(&state.ActionRequested{Container: id, Action: state.Delete, User: "root", Time: time.Now().UTC()})
	if _, there := c.Read(id); there {
		c.Report(id, state.Deleted)
	}
}

// doomed is a container that its Docker host removes as soon as somebody wants that.
func (c *cell) doomed() string {
	id := c.container()
	ctx := c.ctx
	c.hosts.Add(1)
	go func() {
		defer c.hosts.Done()
		c.removeWhenAsked(ctx, id)
	}()
	return id
}

func (w *world) removeWhenAsked(ctx context.Context, id string) {
	changed, stop := w.Store().Watch(state.TopicContainer(id))
	defer stop()
	for {
		view, err := w.Service.Apps.Container(auth.Operator(), id)
		if err != nil {
			return // deleted with its project
		}
		if view.Status().Pending() {
			w.Report(id, state.Deleted)
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (c *cell) folder(owner string) string {
	at := time.Now().UTC()
	d := state.Folder{
		ID:         uuid.NewString(),
		Project:    c.place.id,
		Name:       title(),
		Owner:      owner,
		CreatedAt:  at,
		ModifiedAt: at,
	}
	c.Do(&state.FolderAdded{Folder: d})
	return d.ID
}

func (c *cell) file(owner string) string {
	at, content := time.Now().UTC(), []byte("hello")
	limits := files.Settings{}.OrDefaults().Limits
	upload, sum := uuid.NewString(), sha256.Sum256(content)
	c.Do(&state.ChunkUploaded{Upload: upload, Project: c.place.id, User: owner, Data: content, At: at, Limits: limits})
	f := state.File{
		ID:          uuid.NewString(),
		Project:     c.place.id,
		Name:        title(),
		Owner:       owner,
		CreatedAt:   at,
		ModifiedAt:  at,
		ContentType: "text/plain",
	}
	c.Do(&state.FileAdded{
		File:    f,
		Content: state.UploadedContent{Upload: upload, Chunks: 1, Size: int64(len(content)), Hash: sum[:]},
	})
	return f.ID
}
