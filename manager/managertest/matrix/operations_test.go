package matrix_test

import (
	"context"
	"image"
	"image/png"
	"io"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

// operation is one thing that somebody may want to do, by all the ways in which it can be done.
type operation struct {
	name  string
	right auth.Right
	// sees is the right without which the object isn't there; empty for that to find the project.
	sees auth.Right
	// limits is the right that says whether archived and upstream projects and scopes of tokens hinder; empty for
	// right.
	limits auth.Right
	// in are the places where it is tried.
	in kind
	// only are those who try it; nil for all.
	only []string
	// call does it by service. rest and pages do it by a request: METHOD, path, body; {words} stand for objects.
	call        func(c *cell, a auth.Actor) error
	rest, pages []string
	// tokens says that the requests of rest take no session.
	tokens bool
	// bulk says that the answer has the outcome in its body.
	bulk bool
	// conflicts says that an authorized request gets 409, because there is nothing to act on.
	conflicts bool
}

// kind chooses places.
type kind int

const (
	onlyProjects kind = iota
	ownProjects       // not those from upstream
	both              // projects and categories
	ownBoth           // not those from upstream
	closedBoth        // not those that every user can open
	categories        // alone
	once              // anywhere: it is of no project
)

func (k kind) has(p *scope) bool {
	switch k {
	case onlyProjects:
		return !p.category
	case ownProjects:
		return !p.category && !p.upstream
	case ownBoth:
		return !p.upstream
	case closedBoth:
		return p.public == ""
	case categories:
		return p.category
	case once:
		return p.name == "project"
	}
	return true
}

func act(kind string, action state.Action) func(c *cell, a auth.Actor) error {
	return func(c *cell, a auth.Actor) error {
		_, err := c.Service.Apps.Act(c.ctx, a, c.id(kind), action)
		return err
	}
}

// all are all operations.
func all() (list []operation) {
	for _, some := range [][]operation{containerOperations, registryOperations, templateOperations, projectOperations,
		memberOperations, imageOperations, bundleOperations, versionOperations,
		fileOperations, timelineOperations, siteOperations, clusterOperations, remoteOperations,
		noticeOperations, networkPageOperations, egressOperations,
		accountOperations, volumeOperations, archiveOperations, choreOperations} {
		list = append(list, some...)
	}
	return list
}

func validSpec() spec.Spec {
	return spec.Spec{
		Title:          title(),
		Repository:     "nginx",
		Tag:            "latest",
		Port:           80,
		Timeout:        60,
		MaxRetries:     5,
		InactivityDays: 7,
	}
}

const specForm = "title={n}&repository=nginx&tag=latest&container_port=80&timeout=60&max_retries=5&" +
	"inactivity_threshold=7&pull_policy=missing"

var containerOperations = []operation{
	{name: "list containers", right: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error { _, err := c.Service.Apps.Containers(a, c.place.id); return err },
		rest: []string{"GET /containers/api/{project}"}, pages: []string{"GET /containers/{project}",
			"GET /follow/containers/{project}"}},
	{name: "see a container", right: auth.ViewContainer, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.Container(a, c.id("container"))
			return err
		},
		rest: []string{"GET /containers/api/detail/{container}"},
		pages: []string{"GET /containers/detail/{container}", "GET /containers/ajax/get-dynamic-details/{container}",
			"GET /containers/ajax/events/{container}", "GET /containers/volumes/{container}",
			"GET /containers/settings/{container}"}},
	{
		name:  "see what a container uses",
		right: auth.ViewContainer,
		sees:  auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.ContainerUsage(c.ctx, a, c.id("container"))
			return err
		},
		rest:  []string{"GET /containers/api/stats/{container}"},
		pages: []string{"GET /containers/ajax/figures/container/{container}"},
	},
	{
		name:  "see what a project uses",
		right: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.ProjectUsage(c.ctx, a, c.place.id)
			return err
		},
		rest:  []string{"GET /containers/api/stats/project/{project}"},
		pages: []string{"GET /containers/ajax/figures/project/{project}"},
	},
	{name: "see a project's quota", right: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error { _, err := c.Service.Projects.Quota(a, c.place.id); return err },
		rest: []string{"GET /containers/api/quota/{project}"}},
	{name: "see a project's data mounts", right: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error { _, err := c.Service.Data.OfferedData(a, c.place.id); return err },
		rest: []string{"GET /containers/api/data-mounts/{project}"}},
	{name: "see a log", right: auth.ViewLogs, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, _, err := c.Service.Apps.Logs(a, c.id("container"), apps.LogFilter{}, 10)
			return err
		},
		rest:  []string{"GET /containers/api/logs/{container}", "GET /containers/api/logs/{container}/download"},
		pages: []string{"GET /containers/logs/{container}"}},
	{name: "follow a log", right: auth.ViewLogs, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, _, _, err := c.Service.Apps.LogsSince(a, c.id("container"), apps.LogFilter{}, 0)
			return err
		}},
	{name: "read a whole log", right: auth.ViewLogs, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			return c.Service.Apps.WriteLog(io.Discard, a, c.id("container"), apps.LogFilter{}, true, time.UTC)
		}},
	{name: "see how a container was defined before", right: auth.ViewLogs, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.History(a, c.id("container"))
			return err
		},
		rest:  []string{"GET /containers/api/history/{container}"},
		pages: []string{"GET /containers/history/{container}"}},
	{name: "create a container", right: auth.CreateContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.CreateContainer(c.ctx, a, c.place.id, apps.ContainerInput{Spec: validSpec()})
			return err
		},
		rest: []string{`POST /containers/api/create/{project} {"title":"{n}","repository":"nginx"}`},
		pages: []string{"GET /containers/create/{project}", "GET /containers/deploy/{project}",
			"POST /containers/create/{project} " + specForm}},
	{name: "look for an image", right: auth.CreateContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Images.FindImage(c.ctx, a, c.place.id, validSpec())
			return err
		},
		pages: []string{"POST /containers/image/{project} repository=nginx&tag=latest"}},
	{name: "change a container", right: auth.EditContainer, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			now, err := c.Service.Apps.Container(auth.Operator(), c.id("container"))
			if err == nil {
				_, _, err = c.Service.Apps.UpdateContainer(c.ctx, a, now.ID, apps.ContainerInput{Spec: validSpec()},
					now.Container.ModifiedAt)
			}
			return err
		},
		rest: []string{`PATCH /containers/api/update/{container} {"title":"{n}"}`,
			`PUT /containers/api/update/{container} {"title":"{n}","repository":"nginx"}`},
		pages: []string{"GET /containers/update/{container}", "POST /containers/update/{container} " +
			"date_modified={modified}&" + specForm}},
	{name: "preview a rollback", right: auth.EditContainer, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.PlanRollback(a, c.id("revised"), 0)
			return err
		},
		pages: []string{"GET /containers/rollback/{revised}"}},
	{name: "roll back a container", right: auth.EditContainer, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.Rollback(c.ctx, a, c.id("revised"), apps.RollbackInput{})
			return err
		},
		rest:  []string{`POST /containers/api/rollback/{revised} {"revision":1}`},
		pages: []string{"POST /containers/rollback/{revised} revision=1&current_revision=2"}},
	{name: "preview a move", right: auth.DeleteContainer, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.PlanMove(a, c.id("container"))
			return err
		},
		pages: []string{"GET /containers/move/{container}"}},
	{name: "move a container", right: auth.DeleteContainer, sees: auth.ViewContainer, conflicts: true,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.Move(c.ctx, a, c.id("container"), c.place.id)
			if fault.CodeOf(err) == fault.Conflict { // it is already in this project
				return nil
			}
			return err
		},
		rest:  []string{`POST /containers/api/move/{container} {"project":"{project}"}`},
		pages: []string{"POST /containers/move/{container} project={project}"}},
	{name: "delete a container", right: auth.DeleteContainer, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error { return c.Service.Apps.Delete(c.ctx, a, c.id("doomed")) },
		rest: []string{"DELETE /containers/api/delete/{doomed}"}, pages: []string{"GET /containers/delete/{container}",
			"POST /containers/delete/{doomed}"}},
	{
		name:  "start",
		right: auth.StartContainer,
		sees:  auth.ViewContainer,
		call:  act("container", state.Start),
		rest:  []string{"POST /containers/api/start/{container}"},
		pages: []string{"POST /containers/start/{container}"},
	},
	{
		name:   "start by GET",
		right:  auth.StartContainer,
		sees:   auth.ViewContainer,
		tokens: true,
		rest:   []string{"GET /containers/api/start/{container}"},
	},
	{
		name:  "restart",
		right: auth.StartContainer,
		sees:  auth.ViewContainer,
		call:  act("running", state.Restart),
		rest:  []string{"POST /containers/api/restart/{running}"},
		pages: []string{"GET /containers/restart/{running}", "POST /containers/restart/{running}"},
	},
	{
		name:  "update an image",
		right: auth.StartContainer,
		sees:  auth.ViewContainer,
		call:  act("running", state.UpdateImage),
		rest:  []string{"POST /containers/api/update-image/{running}"},
		pages: []string{"POST /containers/update-image/{running}"},
	},
	{name: "stop", right: auth.StopContainer, sees: auth.ViewContainer, call: act("running", state.Stop),
		rest: []string{"POST /containers/api/stop/{running}"}, pages: []string{"POST /containers/stop/{running}"}},
	{
		name:   "stop by GET",
		right:  auth.StopContainer,
		sees:   auth.ViewContainer,
		tokens: true,
		rest:   []string{"GET /containers/api/stop/{running}"},
	},
	{name: "pause", right: auth.PauseContainer, sees: auth.ViewContainer, call: act("running", state.Pause),
		rest: []string{"POST /containers/api/pause/{running}"}, pages: []string{"POST /containers/pause/{running}"}},
	{name: "unpause", right: auth.UnpauseContainer, sees: auth.ViewContainer, call: act("paused", state.Unpause),
		rest: []string{"POST /containers/api/unpause/{paused}"}, pages: []string{"POST /containers/unpause/{paused}"}},
	{
		name:  "start a selection",
		right: auth.StartContainer,
		sees:  auth.ViewContainer,
		call:  selected("container", state.Start),
		bulk:  true,
		rest:  []string{`POST /containers/api/bulk {"action":"start","containers":["{container}"]}`},
	},
	{
		name:  "stop a selection",
		right: auth.StopContainer,
		sees:  auth.ViewContainer,
		call:  selected("running", state.Stop),
		bulk:  true,
		rest:  []string{`POST /containers/api/bulk {"action":"stop","containers":["{running}"]}`},
	},
	{
		name:  "delete a selection",
		right: auth.DeleteContainer,
		sees:  auth.ViewContainer,
		call:  selected("container", state.Delete),
		bulk:  true,
		rest:  []string{`POST /containers/api/bulk {"action":"delete","containers":["{container}"]}`},
	},
	{name: "start by the lobby", right: auth.ProxyContainer, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.Open(c.ctx, a, c.id("container"), nil, "")
			return err
		},
		rest:  []string{"GET /containers/api/open/{container}", "POST /containers/api/open/{container} {}"},
		pages: []string{"GET /containers/proxy/lobby/{container}", "POST /containers/proxy/lobby/{container}"}},
	{name: "see the instances of visitors", right: auth.ViewLogs, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.Instances(a, c.id("container"))
			return err
		},
		rest:  []string{"GET /containers/api/instances/{container}"},
		pages: []string{"GET /containers/instances/{container}", "GET /follow/containers/instances/{container}"}},
	{name: "look after the own instance", right: auth.ProxyContainer, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.Visited(a, c.id("container"))
			return err
		},
		rest:      []string{"POST /containers/api/own/{container}/restart", "POST /containers/api/own/{container}/delete"},
		conflicts: true,
		pages: []string{"GET /containers/own/{container}", "POST /containers/own/{container}/restart",
			"POST /containers/own/{container}/delete"}},
	{name: "share an app", right: auth.ShareApp, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Sharing.Links(a, c.id("container"))
			return err
		},
		rest: []string{"GET /containers/api/links/{container}",
			`POST /containers/api/links/{container} {"label":"{n}","days":7}`},
		pages: []string{"GET /containers/links/{container}", "GET /containers/links/create/{container}",
			"POST /containers/links/create/{container} label={n}&days=7&max_visitors=5"}},
	{name: "extend a link", right: auth.ShareApp, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Sharing.ExtendLink(c.ctx, a, c.id("container"), c.id("link"), 7)
			return err
		},
		rest:  []string{`POST /containers/api/links/{container}/{link}/extend {"days":7}`},
		pages: []string{"POST /containers/links/extend/{container}/{link} days=7"}},
	{name: "revoke a link", right: auth.ShareApp, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			return c.Service.Sharing.RevokeLink(c.ctx, a, c.id("container"), c.id("link"))
		},
		rest:  []string{"DELETE /containers/api/links/{container}/{link}"},
		pages: []string{"POST /containers/links/revoke/{container}/{link}"}},
	{name: "make an app a favourite", right: auth.ProxyContainer, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			return c.Service.Apps.SetFavourite(c.ctx, a, c.id("container"), true)
		},
		rest:  []string{"PUT /containers/api/favourite/{container}", "DELETE /containers/api/favourite/{container}"},
		pages: []string{"POST /apps/favourite/{container} favourite=true"}},
	{name: "see an app's picture", right: auth.ProxyContainer, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.Picture(a, c.id("pictured"))
			return err
		},
		rest: []string{"GET /containers/api/picture/{pictured}"}, pages: []string{"GET /apps/picture/{pictured}/1"}},
	{name: "give an app a picture", right: auth.EditContainer, sees: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			return c.Service.Apps.SetPicture(c.ctx, a, c.id("container"), strings.NewReader(dot))
		},
		rest: []string{"PUT /containers/api/picture/{container} " + dot},
		pages: []string{"GET /containers/picture/{container}", "POST /containers/picture/{container} file:a=b",
			"POST /containers/picture/take/{container}"}},
	{name: "take the picture from an app", right: auth.EditContainer, sees: auth.ViewContainer,
		call:  func(c *cell, a auth.Actor) error { return c.Service.Apps.RemovePicture(c.ctx, a, c.id("pictured")) },
		rest:  []string{"DELETE /containers/api/picture/{pictured}"},
		pages: []string{"POST /containers/picture/remove/{pictured}"}},
	{name: "open an app", right: auth.ProxyContainer, sees: auth.ViewContainer,
		call: openApp, pages: []string{"GET /containers/qr/{running}",
			"GET /containers/share/{running}", "POST /containers/share/{running}",
			"GET /containers/proxy/open/{running}?browser=" + strings.Repeat("A", 43)}},
}

// dot is a picture of one pixel.
var dot = func() string {
	var out strings.Builder
	_ = png.Encode(&out, image.NewGray(image.Rect(0, 0, 1, 1))) // writing to memory doesn't fail
	return out.String()
}()

func selected(kind string, action state.Action) func(c *cell, a auth.Actor) error {
	return func(c *cell, a auth.Actor) error {
		outcomes, err := c.Service.Apps.ActAll(c.ctx, a, []string{c.id(kind)}, action)
		if err == nil {
			err = outcomes[0].Err
		}
		return err
	}
}

// openApp asks as the proxy does: with the session or the token itself, and at the app's own host with its cookie.
func openApp(c *cell, _ auth.Actor) error {
	container := c.id("running")
	if c.who.token {
		_, err := c.Service.Apps.OpenApp("", c.who.secret, container, "")
		return err
	}
	if _, err := c.Service.Apps.OpenApp(c.who.secret, "", container, ""); err != nil {
		return err
	}
	code, err := c.Service.Apps.AppCode(c.who.secret, container, "browser")
	if err != nil {
		return err
	}
	cookie, _, err := c.Service.Apps.UseAppCode(context.Background(), code, container, "browser")
	if err != nil {
		return err
	}
	_, err = c.Service.Apps.OpenAppByCookie(cookie, container, "", "")
	return err
}
