package apps

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// ContainerInput is the definition that a person or program enters for a container.
type ContainerInput struct {
	spec.Spec
	// Template is the id of the template that it came from; empty for none.
	Template string
	// Original is the stored definition that a new container is copied from, whose values keep their meaning.
	Original spec.Spec
	// Deploy makes the change a deployment, which starts the app and is undone if it does not respond.
	Deploy bool
	// Draft is the app ID of the actor's state.DeploymentDraft, if a new container comes from one.
	Draft string
	// Message optionally describes the revision.
	Message string
}

// ContainerView is a container, or one instance of its pool, as an actor sees it.
type ContainerView struct {
	state.Workload
	ProjectTitle string
	// AppStatus is the status that people see. Workload.Status is the stored state.
	AppStatus appstatus.Status
	// Rollout has a reason and a port only for users who may read the log.
	Rollout state.Rollout
	// NodeName is where the container is placed; empty before the first start.
	NodeName string
	// PushedImage means that the image came from a push or a version archive, whatever registry its name suggests.
	PushedImage bool
	// Damage is set if the content store could not restore the image or the files.
	Damage state.Damage
	// Notice tells people about the Docker host: it is down, or being drained; empty for nothing.
	Notice msg.Text
	// Unreachable means that it runs according to the state, but only on Docker hosts that do not respond.
	Unreachable bool
	// RestartFailed means that the instance still runs with its previous settings and image.
	RestartFailed bool
	// InstanceFailed means that Rollout has failed because of some instances, while others serve the current settings.
	InstanceFailed bool
	// Rights are what the actor may do in the project, and one map for all of its containers; Allowed are the actions
	// that the state allows besides.
	Rights  map[auth.Right]bool
	Allowed map[state.Action]bool
	// Step tells what a running action does; Percent is -1 where it can't be told.
	Step    msg.Text
	Percent int
	// LeftOutLines is how many lines are not in the log because the Docker container wrote too many at once.
	LeftOutLines uint64
	// LastDockerLog is when the Docker container last wrote something; zero for never.
	LastDockerLog time.Time
	// From is the template that the definition came from; nil where there is none that the actor may see.
	From *state.Template
	// LastAccess is when somebody last used the app, to within a few minutes; zero for never. LastVisitor is who that
	// was, for those who may read the log.
	LastAccess  time.Time
	LastVisitor string
	// VisitorName is whose own instance it is; empty for a container, and for instances of several visitors. Visitors is
	// how many an instance has.
	VisitorName string
	Visitors    int
	// Running is how many instances a container has that run.
	Running int
	// Waits says that the actor waits for an own instance, behind Ahead others; see Service.Visited.
	Waits bool
	Ahead int
	// VolumeFate is what deleting the container would do to its volumes.
	VolumeFate state.VolumeFate
	// LinkWarning says how a stop affects the visitors of active links. Only users who may stop the app get it.
	LinkWarning msg.Text
	// Deployment is the latest one; nil for none, and for an instance.
	Deployment *DeploymentView
}

// Containers lists a project's containers without published versions, newest first.
func (s *Service) Containers(a auth.Actor, project string) ([]ContainerView, error) {
	return s.PageIn(a, project, WithoutVersions, pickAll)
}

// standing is what an actor is in a project, for all of its containers.
type standing struct {
	auth.Actor
	project state.Project
	rights  map[auth.Right]bool
	volumes *state.Volumes
	damage  *state.DamageCheck
}

func standingOf(tx *state.Tx, a auth.Actor, project string) (standing, error) {
	role, err := tx.RoleOf(project, a.User.ID)
	if err != nil {
		return standing{}, err
	}
	p, _, err := tx.Project(project)
	return standing{a, p, a.Rights(p, role), tx.Volumes(), tx.DamageCheck()}, err
}

// Container returns one container.
func (s *Service) Container(a auth.Actor, id string) (view ContainerView, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		c, err := workloadFor(tx, a, id, auth.ViewContainer)
		if err != nil {
			return err
		}
		if view, err = s.viewOf(tx, a, c); err == nil && view.Rights[auth.ViewLogs] {
			view.LastVisitor, err = lastVisitor(tx, &c)
			err = errors.Join(err, view.Deployment.readLog(tx, &c.Container))
		}
		return err
	})
	view.keepInstanceRights()
	return view, err
}

// lastVisitor is who has last used the app of a container.
func lastVisitor(tx *state.Tx, c *state.Workload) (string, error) {
	name, _, err := tx.LastAccess(c.ID)
	if err != nil {
		return "", err
	}
	return knownAs(tx, name)
}

// knownAs is the full name of a user, or the user name where there is none, or no such user any more.
func knownAs(tx *state.Tx, name string) (string, error) {
	u, _, err := tx.UserByName(name)
	return cmp.Or(u.FullName, name), err
}

func (s *Service) viewOf(tx *state.Tx, a auth.Actor, c state.Workload) (v ContainerView, err error) {
	in, err := standingOf(tx, a, c.Project)
	if err != nil {
		return v, err
	}
	return s.view(tx, in, c)
}

func (s *Service) view(tx *state.Tx, in standing, c state.Workload) (v ContainerView, err error) {
	node, _, err := tx.Node(c.Instance.Node)
	if err != nil {
		return v, err
	}
	log, err := tx.LogMeta(c.ID)
	if err != nil {
		return v, err
	}
	visitors, accessed, err := tx.Visits(&c)
	if err != nil {
		return v, err
	}
	v = ContainerView{
		Workload:      c,
		LastAccess:    accessed,
		Visitors:      len(visitors),
		ProjectTitle:  in.project.Title,
		NodeName:      node.Name,
		RestartFailed: c.Instance.Status.RestartFailed(),
		Rights:        in.rights,
		Allowed:       make(map[state.Action]bool),
		Percent:       -1,
		LastDockerLog: log.LastDocker,
		LeftOutLines:  log.LeftOut,
		Notice:        notice(&c, &node),
	}
	v.keepVersionRights()
	if v.PushedImage, err = tx.UsesPushedImage(c.Project, c.Spec(), c.Status()); err != nil {
		return v, err
	}
	if v.Damage, err = in.damage.Of(&c.Container); err != nil {
		return v, err
	}
	pool, err := tx.PoolOf(c.ID)
	if err != nil {
		return v, err
	}
	if v.Unreachable, err = s.unreachable(tx, &c, pool); err != nil {
		return v, err
	}
	if v.AppStatus, err = s.StatusReader(tx).Of(new(c.Summary())); err != nil {
		return v, err
	}
	if v.Unreachable {
		v.Notice = outageNotice(&c, &node)
	}
	for _, one := range pool {
		if one.Status.State == state.Running && !v.Unreachable {
			v.Running++
		}
	}
	if c.Instance.Visitor != "" {
		user, err := tx.VisitorOf(&c.Instance)
		if err != nil {
			return v, err
		}
		v.VisitorName, v.Visitors = user.Name, 1
	}
	for _, action := range []state.Action{state.Start, state.Stop, state.Pause, state.Unpause, state.Restart,
		state.Delete} {
		v.Allowed[action] = c.Allowed(action) && !c.AwaitsTrial(action) && v.Rights[auth.RightFor(action)]
	}
	v.Rollout = state.RolloutOf(&c, pool)
	v.InstanceFailed = instanceFailed(&c, pool, v.Rollout)
	v.Rollout.Starting = v.Rollout.Starting && !v.Unreachable
	if !v.Rights[auth.ViewLogs] && !c.Instance.ShowsDiskStop() {
		v.Status().Reason = "" // it may tell what the log does
		v.Rollout.Reason, v.Rollout.Port = "", nil
	}
	v.Allowed[state.UpdateImage] = v.Allowed[state.Restart] && c.Container.Version == nil
	if v.VolumeFate, err = in.volumes.Fate(&c.Container); err != nil {
		return v, err
	}
	if v.Rights[auth.StopContainer] && s.cfg.ShareLinks() {
		if v.LinkWarning, err = linkWarning(tx, &c); err != nil {
			return v, err
		}
	}
	var refused *fault.Error
	if errors.As(in.volumes.CheckMounts(c.Project, c.Spec().Volumes, c.Instance.Visitor), &refused) {
		v.Allowed[state.Start], v.Allowed[state.Restart], v.Allowed[state.UpdateImage] = false, false, false
		v.Notice = refused.Sentence()
	}
	why, err := unstartable(tx, &c, v.PushedImage)
	if err != nil {
		return v, err
	}
	if why != "" {
		v.Allowed[state.Start], v.Allowed[state.Restart], v.Allowed[state.UpdateImage] = false, false, false
		v.Notice = cmp.Or(v.Notice,
			msg.New("%s The app cannot be started. If it is running, it continues until it is stopped.", why))
	}
	if from, err := TemplateFor(tx, in.Actor, c.Container.Template); err == nil {
		v.From = &from
	}
	if c.Status().Pending() {
		v.Step, v.Percent = s.cfg.Progress.Progress(c.ID)
	}
	for _, one := range pool { // progress is reported per instance
		if v.Step == "" && one.Status.Pending() && v.Rollout.Outcome == state.OutcomePending &&
			v.Rights[auth.ViewLogs] {
			v.Step, v.Percent = s.cfg.Progress.Progress(one.ID)
		}
	}
	v.addDeployment(pool)
	return v, nil
}

// unstartable says why the site doesn't let the container start any more; empty where it does.
func unstartable(tx *state.Tx, c *state.Workload, pushed bool) (why msg.Text, err error) {
	allowed, err := tx.ImageAllowed(c.Spec().Image())
	if err != nil {
		return "", err
	}
	if !allowed {
		return msg.New("The image %s is no longer allowed on this site.", c.Spec().Image()), nil
	}
	if pushed && tx.ForbidsPushedImages() {
		return msg.New("The image %s was pushed or imported, and this site allows no pushed images.", c.Spec().Image()),
			nil
	}
	err = tx.CheckData(c.Project, c.Spec())
	var refused *fault.Error
	if errors.As(err, &refused) {
		return refused.Sentence(), nil
	}
	return "", err
}

// notice tells what people should know of the container's host.
func notice(c *state.Workload, node *state.Node) msg.Text {
	switch {
	case c.Status().State != state.Running || c.Status().Pending():
		return ""
	case node.Health == state.Down && len(c.Spec().Volumes) > 0:
		return msg.New("The Docker host %s, which holds the app's volumes, is down. The app resumes when the host is "+
			"back or the volumes are restored from snapshots.", node.Name)
	case node.Health == state.Down:
		return msg.New("The Docker host %s is down. The app will start on another host as soon as one is available.",
			node.Name)
	case node.Availability == state.Draining && !node.DrainBy.After(time.Now()):
		return msg.New("The Docker host %s is being drained. The app will restart on another host.", node.Name)
	case node.Availability == state.Draining:
		return msg.New("The Docker host %s is being drained. The app will restart on another host when it is idle, "+
			"or on %s at the latest. Save your work before then.", node.Name, msg.Moment(node.DrainBy))
	}
	return ""
}

// CreateContainer adds a container to a project. It isn't started.
func (s *Service) CreateContainer(ctx context.Context, a auth.Actor, project string,
	in ContainerInput) (c state.Container, err error) {
	if err := a.CheckIn(s.store, project, auth.CreateContainer); err != nil {
		return c, err
	}
	at := timeline.Now()
	c = state.Container{ID: uuid.NewString(), Project: project}
	var draftOf string
	if in.Draft != "" {
		c.ID, draftOf = in.Draft, a.User.ID
	}
	ownHeartbeat(&in.Spec, "")
	if err := s.define(a, &c, in, in.Original); err != nil {
		return c, err
	}
	message, err := s.revisionMessage(in.Message)
	if err != nil {
		return c, err
	}
	created := state.FlatContainer{
		ID:         c.ID,
		Project:    project,
		Spec:       c.Spec,
		Secrets:    c.Secrets,
		Template:   c.Template,
		CreatedAt:  at,
		ModifiedAt: at,
	}
	return timeline.Act[state.Container](ctx, s.cfg.Timeline,
		&state.ContainerCreated{Container: created, User: a.User.Name, Via: a.Via(), Deploy: in.Deploy, DraftOf: draftOf,
			Message: message},
		ContainerEvent(a, &c, "create_container", "create app {container}"))
}

// UpdateContainer gives a container a new definition. One that runs or is paused is restarted where that is
// needed for what has changed. seen is the
// ModifiedAt that the definition is based on; where it isn't the container's any more the error has code Conflict.
func (s *Service) UpdateContainer(ctx context.Context, a auth.Actor, id string, in ContainerInput,
	seen time.Time) (c state.Container, restarted bool, err error) {
	if c, err = s.container(a, id, auth.EditContainer); err != nil {
		return c, false, err
	}
	ownHeartbeat(&in.Spec, c.ID)
	if err := s.define(a, &c, in); err != nil {
		return c, false, err
	}
	message, err := s.revisionMessage(in.Message)
	if err != nil {
		return c, false, err
	}
	before, e := c.Status.Generation, ContainerEvent(a, &c, "update_container", "update app {container}")
	if in.Deploy {
		e = ContainerEvent(a, &c, "deploy_container", "deploy app {container}")
	}
	round := c.Round
	c, err = timeline.Act[state.Container](ctx, s.cfg.Timeline,
		&state.ContainerUpdated{Container: id, Spec: c.Spec, Secrets: c.Secrets, Template: c.Template,
			Seen: seen, User: a.User.Name, Via: a.Via(), Time: timeline.Now(), Deploy: in.Deploy, Message: message}, e)
	return c, c.Status.Generation > before || c.Round > round, err
}

// define gives c a definition, with the values of c's secret keys that were left masked. Values from c, its template or
// another stored definition are not interpreted again.
func (s *Service) define(a auth.Actor, c *state.Container, in ContainerInput, stored ...spec.Spec) (err error) {
	before := []spec.Spec{c.Spec}
	c.Spec = in.Spec
	c.Spec.Detect = "" // only templates have a rule
	password := c.Spec.TakeRegistryPassword()
	if in.Template != "" && in.Template != c.Template {
		err := s.store.View(func(tx *state.Tx) error {
			from, err := TemplateFor(tx, a, in.Template)
			before = append(before, from.Spec)
			return err
		})
		if err != nil {
			return err
		}
	}
	c.Template = in.Template
	if err := c.Spec.Accept((*spec.Spec).Validate, state.KnownLevel, slices.Concat(before, stored)...); err != nil {
		return err
	}
	if err := checkInput(&c.Spec, before...); err != nil {
		return err
	}
	if err := s.store.View(func(tx *state.Tx) error {
		volumes, was := tx.Volumes(), &before[0]
		err := volumes.CheckMounts(c.Project, c.Spec.Volumes, "")
		same := slices.Equal(was.Volumes, c.Spec.Volumes) && slices.Equal(was.Constraints, c.Spec.Constraints) &&
			slices.Equal(was.DataMounts, c.Spec.DataMounts)
		if err != nil || same {
			return err
		}
		return volumes.CheckSharedHost(c)
	}); err != nil {
		return err
	}
	if _, ok := c.Spec.Heartbeat(); !ok && c.Spec.HeartbeatURL != "" {
		return fault.Field("heartbeat_url", "Enter a path within the app, such as /health. External URLs are not "+
			"supported.")
	}
	old := c.Secrets
	if c.Secrets, err = s.seal(c.ID, &c.Spec, old); err != nil {
		return err
	}
	return s.sealRegistryPassword(c, password, old)
}

// Act asks for an action. It returns once the wish is stored; manager/control/dispatch carries it out.
func (s *Service) Act(ctx context.Context, a auth.Actor, id string, action state.Action) (c state.Workload, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		c, err = workloadFor(tx, a, id, auth.RightFor(action))
		return err
	})
	if err != nil {
		return c, err
	}
	return s.request(ctx, a, c, action, a.Via())
}

// request stores the wish. via is how it came, for the container's log.
func (s *Service) request(ctx context.Context, a auth.Actor, c state.Workload, action state.Action,
	via string) (state.Workload, error) {
	e := ContainerEvent(a, &c.Container, "container_task", msg.New("%s app {container}", msg.Enum(action)))
	e.Status = state.EventSubmit
	req := &state.ActionRequested{Container: c.ID, Action: action, User: a.User.Name, Via: via, Time: e.Time,
		MinDelay: s.cfg.ActionMinDelay(), Event: e.ID}
	if action == state.UpdateImage {
		req.Action, req.NewImage = state.Restart, true
		e.Description = msg.Key("update image of app {container}")
	}
	got, err := timeline.Act[any](ctx, s.cfg.Timeline, req, e)
	if err != nil {
		return c, err
	}
	if cooling, ok := got.(state.CoolingDown); ok {
		return c, fault.New(fault.TooMany, msg.New("Someone changed this app less than %s ago, so your action was not "+
			"performed. Check its current state and try again.", msg.Duration(cooling.MinDelay)))
	}
	c, _ = got.(state.Workload)
	return c, nil
}

// Open is what the lobby does for somebody who wants to see the app: it starts or unpauses the container if that is
// needed. Whoever may open the app may do it. A container that is on its way is left alone. values are the requested
// parameter values, if any. If the user's instance has others, replaces must be Choice.Replaces or AnySeat.
func (s *Service) Open(ctx context.Context, a auth.Actor, id string, values map[string]string,
	replaces string) (state.Workload, error) {
	container, err := s.container(a, id, auth.ProxyContainer)
	if err == nil && container.Spec.OnDemand() {
		return s.takeSeat(ctx, a, container, values, replaces)
	}
	c := container.Workload()
	if err != nil {
		return c, err
	}
	if c.Status().Pending() || c.Status().State == state.Running {
		return c, s.keepFromCheck(ctx, &container)
	}
	if state.CameForReview(a.User.Name) {
		return c, errNotForReview
	}
	action := state.Start
	if c.Status().State == state.Paused {
		action = state.Unpause
	}
	return s.request(ctx, a, c, action, "[Proxy lobby]")
}

// ErrStillDeleting says that a deletion takes longer than its caller waited.
var ErrStillDeleting = fault.New(fault.Unavailable, "The app is still being deleted. It will be removed when its "+
	"Docker host responds.")

// Delete asks for a container's removal and waits until it is gone, but not longer than the container's timeout: then
// the error is ErrStillDeleting. It has code Conflict where Docker failed to remove it.
func (s *Service) Delete(ctx context.Context, a auth.Actor, id string) error {
	c, err := s.Act(ctx, a, id, state.Delete)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(c.Spec().Timeout)*time.Second)
	defer cancel()
	changed, stop := s.store.Watch(state.TopicContainer(id))
	defer stop()
	for {
		var now state.Workload
		var there bool
		err := s.store.View(func(tx *state.Tx) (err error) {
			now, there, err = tx.Workload(id)
			return err
		})
		switch {
		case err != nil:
			return err
		case !there:
			return nil
		case !now.Status().Pending():
			return fault.New(fault.Conflict, msg.New("Failed deleting container %s", c.Spec().Title))
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ErrStillDeleting
		}
	}
}

// ContainerEvent is an event of a container, which its description names {container}.
func ContainerEvent(a auth.Actor, c *state.Container, name string, description msg.Text) state.Event {
	return timeline.NewEvent(a, timeline.AppContainers, c.Project, name, description,
		state.EventObject{Label: "container", Name: c.Spec.Title, Model: "Container", ID: c.ID})
}
