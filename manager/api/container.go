package api

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/apps"
)

var containerMedia = media{"application/vnd.bihealth.kiosc-server.containers+json", []string{"1.0"}}

// registerContainers adds the containers' routes. A uuid in the address is part of the route, so that everything else
// is an unknown address, and none of it is left over for the pages' /containers/:project.
func (a *API) registerContainers(app *fiber.App) {
	api := app.Group("/containers/api")
	a.registerLinks(api)
	a.registerApps(api)
	a.registerHistory(api)
	a.registerDeploy(api)
	a.registerContainerMove(api)
	a.registerVersions(api)
	a.registerVersionArchives(api)
	a.route(api, "/list", containerMedia, reading(a.listAllContainers)).
		get(about{
			summary: "List the containers that you can view in all projects, newest first",
			right:   auth.ListContainers,
			query:   []query{pageQuery},
			out:     listOf[client.Container](),
		})
	a.route(api, "/detail/:container<guid>", containerMedia, reading(a.showContainer)).
		get(about{summary: "Show a container", right: auth.ViewContainer, out: client.Container{}})
	a.route(api, "/instances/:container<guid>", containerMedia, reading(a.listInstances)).
		get(about{
			summary: "List a container's per-user instances; other routes accept their IDs in place of the container's",
			right:   auth.ViewLogs,
			query:   []query{pageQuery},
			out:     listOf[client.Instance](),
		})
	a.route(api, "/logs/:container<guid>", containerMedia, reading(a.showLog)).
		get(about{
			summary: "Read a page of a container's log, including the lines of its instances",
			right:   auth.ViewLogs,
			out:     client.LogPage{},
			query: append([]query{
				{"after", "integer", "Return the lines after this cursor, which is the next field of the previous " +
					"response."},
				{"last", "integer", "Return this number of lines from the end of the log instead."}}, logQueries...),
		})
	a.route(api, "/logs/:container<guid>/download", anyMedia, reading(a.downloadLog)).
		get(about{summary: "Download a container's complete log", right: auth.ViewLogs, text: "text/plain",
			query: append([]query{{"format", "string", "Output format: text, or jsonl for one JSON object per " +
				"line."}}, logQueries...)})
	a.registerStatistics(api)
	a.route(api, "/stats/:container<guid>", containerMedia, reading(a.showUsage)).
		get(about{summary: "Show a container's resource usage", right: auth.ViewContainer, out: client.UsageReport{}})
	a.route(api, "/stats/project/:project<guid>", containerMedia, reading(a.showProjectUsage)).
		get(about{
			summary: "Show the resource usage of a project's containers",
			right:   auth.ViewContainer,
			out:     client.UsageReport{},
		})
	a.route(api, "/stats/node/:node<guid>", containerMedia, reading(a.showNodeUsage)).
		get(about{
			summary: "Show the resource usage of a Docker host's containers",
			right:   auth.Administer,
			out:     client.UsageReport{},
		})
	a.route(api, "/create/:project<guid>", containerMedia, methods{fiber.MethodPost: a.createContainer}).
		post(about{
			summary: "Create a container",
			right:   auth.CreateContainer,
			in:      client.SpecInput{},
			needs:   []string{"title", "repository"},
			out:     client.Container{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/update/:container<guid>", containerMedia,
		methods{fiber.MethodPut: a.updateContainer, fiber.MethodPatch: a.updateContainer}).
		put(about{
			summary: "Replace a container's settings; omitted fields are reset, except the code fields",
			right:   auth.EditContainer,
			in:      client.ContainerUpdate{},
			needs:   []string{"title", "repository"},
			out:     client.Container{},
		}).
		patch(about{
			summary: "Update a container",
			right:   auth.EditContainer,
			in:      client.ContainerUpdate{},
			out:     client.Container{},
		})
	a.route(api, "/registries/:project<guid>", containerMedia,
		methods{fiber.MethodGet: a.listRegistries, fiber.MethodHead: a.listRegistries,
			fiber.MethodPost: a.setRegistry}).
		get(about{
			summary: "List a project's registry credentials",
			right:   auth.ManageCredentials,
			out:     []client.Registry{},
		}).
		post(about{summary: "Set a project's credentials for a registry", right: auth.ManageCredentials,
			in:    client.RegistryInput{},
			needs: []string{"host", "user", "password"}, out: client.Registry{}})
	a.route(api, "/registries/:project<guid>/:host", containerMedia, methods{fiber.MethodDelete: a.removeRegistry}).
		del(about{
			summary: "Remove a project's credentials for a registry",
			right:   auth.ManageCredentials,
			status:  fiber.StatusNoContent,
		})
	a.route(api, "/data-mounts/:project<guid>", containerMedia, reading(answer(a.offeredData))).
		get(about{
			summary: "List the data mounts that are available to a project",
			right:   auth.ViewContainer,
			out:     []client.ProjectDataMount{},
		})
	a.route(api, "/delete/:container<guid>", containerMedia, methods{fiber.MethodDelete: a.deleteContainer}).
		del(about{
			summary: "Delete a container and wait for its removal",
			right:   auth.DeleteContainer,
			status:  fiber.StatusNoContent,
			also: map[int]string{fiber.StatusAccepted: "The deletion continues in the background",
				fiber.StatusBadRequest: "Docker could not remove the container"},
		})
	// The original starts and stops by GET, and its clients do. HEAD is left out: nobody expects it to do anything.
	a.route(api, "/start/:container<guid>", containerMedia,
		methods{fiber.MethodGet: tokenOnly(a.startContainer), fiber.MethodPost: a.startContainer}).
		get(about{summary: "Start a container (API token only)", right: auth.StartContainer, out: client.Message{}}).
		post(about{summary: "Start a container", right: auth.StartContainer, out: client.Message{}})
	a.route(api, "/stop/:container<guid>", containerMedia,
		methods{fiber.MethodGet: tokenOnly(a.stopContainer), fiber.MethodPost: a.stopContainer}).
		get(about{summary: "Stop a container (API token only)", right: auth.StopContainer, out: client.Message{}}).
		post(about{summary: "Stop a container", right: auth.StopContainer, out: client.Message{}})
	a.route(api, "/"+string(state.UpdateImage)+"/:container<guid>", containerMedia,
		methods{fiber.MethodPost: a.acting(state.UpdateImage, "container image update job submitted")}).
		post(about{
			summary: "Update a container to the latest image for its tag, and restart it",
			right:   auth.StartContainer,
			out:     client.Message{},
		})
	for action, submitted := range submittedTexts {
		a.route(api, "/"+string(action)+"/:container<guid>", containerMedia,
			methods{fiber.MethodPost: a.acting(action, submitted)}).
			post(about{
				summary: capital(string(action)) + " a container",
				right:   auth.RightFor(action),
				out:     client.Message{},
			})
	}
	a.route(api, "/bulk", containerMedia, methods{fiber.MethodPost: a.actOnSelection}).
		post(about{
			summary: "Run an action on several containers and return the result for each",
			in:      client.BulkInput{},
			needs:   []string{"action", "containers"},
			out:     client.BulkResult{},
		})
	a.registerQuotas(api)
	a.registerImageAllowList(api)
	a.registerDocker(api)
	a.route(api, "/:project<guid>", containerMedia, reading(a.listContainers)).
		get(about{
			summary: "List a project's containers",
			right:   auth.ViewContainer,
			query:   []query{pageQuery, labelQuery},
			out:     client.Page[client.Container]{},
		})
	api.All("/*", notFound)
}

// asJSON is a container as an actor sees it: with its template only where the actor may see that.
func asJSON(v apps.ContainerView) client.Container {
	c := v.Workload
	out := client.Container{
		UUID:         c.ID,
		DateCreated:  timestamp(c.CreatedAt),
		DateModified: timestamp(c.Container.ModifiedAt),
		Project:      c.Project,
		ImageID:      orNull(c.Instance.ImageID),
		ContainerID:  orNull(c.Instance.DockerID),
		ContainerIP:  orNull(c.Instance.IP),
		Node:         orNull(v.NodeName),
		State:        string(c.Status().State),
		Status:       c.Status().Shown().String(),
		Retries:      c.Status().Retries,
		ImageDigest:  orNull(c.Status().Used.Digest),
		ImagePushed:  v.PushedImage,
		Unprotected:  v.Damage.Text().String(),
		Revision:     revisionOrNull(c.Revision),
		PinnedImage:  orNull(c.Status().Pinned.Hash()),
		Reason:       orNull(v.Rollout.Reason.String()),
		Deployment:   deploymentOf(v.Deployment),
		Readiness:    readinessOf(v),
		Spec:         specOf(c.Spec()),
	}
	if c.Status().Pending() {
		out.PendingAction = orNull(string(c.Status().Action))
	}
	out.DateStatusUpdate = timestampOrNull(c.Status().StatusAt)
	out.StorageWarning = orNull(c.StorageWarning().String())
	out.LinkWarning = v.LinkWarning.String()
	out.VolumesOnDelete = asFates(v.VolumeFate)
	out.MissingVolumes = append([]string{}, c.MissingVolumes()...)
	if c.Instance.HostPort != 0 {
		out.HostPort = &c.Instance.HostPort
	}
	if c.Spec().HeartbeatURL != "" && c.Status().State == state.Running {
		out.Answering = new(!c.Status().Silent)
	}
	if t := v.From; t != nil && t.Project == "" {
		out.TemplateSite = &t.ID
	} else if t != nil {
		out.TemplateProject = &t.ID
	}
	return out
}

func deploymentOf(d *apps.DeploymentView) *client.DeploymentStatus {
	if d == nil {
		return nil
	}
	return &client.DeploymentStatus{
		Number:   d.Number,
		Outcome:  string(d.Outcome),
		Date:     timestamp(d.At),
		Revision: d.Revision,
		Restored: revisionOrNull(d.Restored),
		Serving:  revisionOrNull(d.Serving),
		Reason:   orNull(d.Reason.String()),
		Log:      d.Log,
	}
}

func readinessOf(v apps.ContainerView) client.Readiness {
	out := client.Readiness{
		AppStatus:   string(v.AppStatus),
		Outcome:     orNull(string(v.Rollout.Outcome)),
		PortProblem: orNull(v.Rollout.PortProblem().String()),
		Step:        orNull(v.Step.String()),

		HostUnreachable: v.Unreachable,
		InstanceFailed:  v.InstanceFailed,
	}
	if v.Status().State == state.Running {
		out.Ready = new(!v.Rollout.Starting && v.Instance.Closed == nil && !v.Unreachable)
	}
	return out
}

func timestamp(at time.Time) client.Time { return client.Time{Time: at} }

// timestampOrNull returns nil for the zero time.
func timestampOrNull(at time.Time) *client.Time {
	if at.IsZero() {
		return nil
	}
	return new(timestamp(at))
}

func (a *API) listContainers(c *fiber.Ctx, actor auth.Actor) error {
	project := id(c, "project")
	views, err := a.containers(actor, project)
	if err != nil {
		return err
	}
	views = labelled(c, views, func(v *apps.ContainerView) *spec.Spec { return v.Spec() })
	return paged(c, views, func(v apps.ContainerView) (client.Container, error) { return asJSON(v), nil })
}

func (a *API) listAllContainers(c *fiber.Ctx, actor auth.Actor) error {
	p := pagingOf(c)
	views, err := a.service.Apps.Page(actor, apps.WithoutVersions, cut[*apps.Entry](p))
	if err != nil {
		return err
	}
	return sendPart(p, views, func(v apps.ContainerView) (client.Container, error) { return asJSON(v), nil })
}

// containers tells a project without containers from none at all, which to a superuser look alike in the list.
func (a *API) containers(actor auth.Actor, project string) ([]apps.ContainerView, error) {
	views, err := a.service.Apps.Containers(actor, project)
	if err == nil && len(views) == 0 {
		_, err = a.service.Projects.Get(actor, project)
	}
	return views, err
}

func (a *API) showContainer(c *fiber.Ctx, actor auth.Actor) error {
	return a.sendContainer(c, actor, id(c, "container"), fiber.StatusOK)
}

func (a *API) sendContainer(c *fiber.Ctx, actor auth.Actor, id string, status int) error {
	view, err := a.service.Apps.Container(actor, id)
	if err != nil {
		return err
	}
	return render(c, status, asJSON(view))
}

// template is the id of the template that a container's definition came from, as the request says in either field;
// without one it is the one before. It is a link only: the fields are the request's.
func (in *input) template(before string) string {
	site, project := in.nullableText("containertemplatesite"), in.nullableText("containertemplateproject")
	return strings.ToLower(cmp.Or(site, project, before))
}

func (a *API) createContainer(c *fiber.Ctx, actor auth.Actor) error {
	in, err := decode(c)
	if err != nil {
		return err
	}
	in.require("title", "repository")
	spec := in.spec(a.service.Apps.NewSpec())
	if err := in.err(); err != nil {
		return err
	}
	made, err := a.service.Apps.CreateContainer(c.UserContext(), actor, id(c, "project"),
		apps.ContainerInput{Spec: in.withoutRule(spec), Template: in.template("")})
	if err != nil {
		return err
	}
	return a.sendContainer(c, actor, made.ID, fiber.StatusCreated)
}

func (a *API) updateContainer(c *fiber.Ctx, actor auth.Actor) error {
	container := id(c, "container")
	in, err := decode(c)
	if err != nil {
		return err
	}
	view, err := a.service.Apps.Container(actor, container)
	if err != nil {
		return err
	}
	in.fixed("project", view.Container.Project, "The project cannot be changed here. Move the container instead: "+
		"POST /containers/api/move/"+container)
	in.fixed("sodar_uuid", container, errOwnID)
	note := in.nullableText(apps.FieldMessage)
	spec, seen, err := a.changed(c, in, *view.Spec(), view.Container.ModifiedAt, "title", "repository")
	if err != nil {
		return err
	}
	updated, _, err := a.service.Apps.UpdateContainer(c.UserContext(), actor, container,
		apps.ContainerInput{Spec: in.withoutRule(spec), Template: in.template(view.Container.Template), Message: note},
		seen)
	if err != nil {
		return err
	}
	return a.sendContainer(c, actor, updated.ID, fiber.StatusOK)
}

// deleteContainer answers once the container is gone, as the original does, or says what became of the wish.
func (a *API) deleteContainer(c *fiber.Ctx, actor auth.Actor) error {
	ctx, cancel := context.WithCancel(c.UserContext())
	defer cancel()
	defer context.AfterFunc(a.closing, cancel)()
	err := a.service.Apps.Delete(ctx, actor, id(c, "container"))
	switch {
	case err == nil:
		c.Status(fiber.StatusNoContent)
		return nil
	case fault.CodeOf(err) == fault.Conflict:
		return message(c, fiber.StatusBadRequest, err.Error())
	case errors.Is(err, apps.ErrStillDeleting):
		return message(c, fiber.StatusAccepted, err.Error())
	}
	return err
}

func (a *API) startContainer(c *fiber.Ctx, actor auth.Actor) error {
	return a.act(c, actor, state.Start, "container starting job submitted")
}

func (a *API) stopContainer(c *fiber.Ctx, actor auth.Actor) error {
	return a.act(c, actor, state.Stop, "container stopping job submitted")
}

func (a *API) act(c *fiber.Ctx, actor auth.Actor, action state.Action, submitted string) error {
	if _, err := a.service.Apps.Act(c.UserContext(), actor, id(c, "container"), action); err != nil {
		return err
	}
	return message(c, fiber.StatusOK, submitted)
}

func message(c *fiber.Ctx, status int, text string) error {
	return render(c, status, client.Message{Message: text})
}
