package apps

import (
	"context"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// instanceRights are those that count for an own instance of a visitor, beside the right to read the container's log.
// Opened is an app by the id of its container alone, or one visitor could get into another's session.
var instanceRights = map[auth.Right]bool{
	auth.ViewContainer:   true,
	auth.ViewLogs:        true,
	auth.StartContainer:  true,
	auth.StopContainer:   true,
	auth.DeleteContainer: true,
}

// Instances lists the own instances of a container's visitors for those who may read its log; there are none where all
// visitors share one.
func (s *Service) Instances(a auth.Actor, container string) (views []ContainerView, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		c, err := ContainerFor(tx, a, container, auth.ViewLogs)
		if err != nil {
			return err
		}
		list, err := tx.PoolOf(container)
		if err != nil {
			return err
		}
		in, err := standingOf(tx, a, c.Project)
		for i := 0; i < len(list) && err == nil; i++ {
			var v ContainerView
			v, err = s.view(tx, in, c.WorkloadOf(&list[i]))
			views = append(views, v)
		}
		return err
	})
	for i := range views {
		views[i].keepInstanceRights()
	}
	return views, err
}

// keepInstanceRights leaves those that others than its visitor have over an own instance.
func (v *ContainerView) keepInstanceRights() {
	if !v.InPool() {
		return
	}
	kept := make(map[auth.Right]bool)
	for right, has := range v.Rights {
		kept[right] = has && instanceRights[right]
	}
	v.Rights, v.VolumeFate = kept, state.VolumeFate{} // deleting an instance deletes no volume
}

// Visited returns a container as it is for the actor as a visitor: with the own instance, where visitors have one.
func (s *Service) Visited(a auth.Actor, id string) (view ContainerView, err error) {
	var turn state.Turn
	err = s.store.View(func(tx *state.Tx) error {
		c, err := ContainerFor(tx, a, id, auth.ProxyContainer)
		if err != nil {
			return err
		}
		w := c.Workload()
		own, _, there, err := s.instanceFor(tx, &c, a.User.ID, nil)
		if err != nil {
			return err
		}
		if turn, err = tx.TurnOf(&c, a.User.ID, timeline.Now()); err != nil {
			return err
		}
		switch {
		case there:
			if w = c.WorkloadOf(&own); own.Status.State == state.Running && !own.Live() {
				w.Status().State = state.Failed // a failed restart has kept the Docker container with the former values
			}
		case c.Spec.OnDemand():
			w.Status().State = state.Initial
		}
		view, err = s.viewOf(tx, a, w)
		if !there && c.Spec.OnDemand() && !c.Status.Pending() {
			view.AppStatus = appstatus.NotStarted // the visitor's instance, whatever the others do
		}
		view.RestartFailed = there && own.Status.RestartFailed() // w may have the state that the visitor sees
		view.Waits, view.Ahead = !turn.Seen.IsZero(), turn.Ahead
		if a.App != "" {
			view.forLink(state.CameForReview(a.User.Name))
		}
		return err
	})
	return view, err
}

// Exclusive reports whether the view is a per-user instance. Replicas and instances with seats also serve other users.
func (v *ContainerView) Exclusive() bool { return v.Instance.Visitor != "" }

// Shared reports whether the view is an instance that also serves other users.
func (v *ContainerView) Shared() bool { return v.Instance.ID != "" && !v.Exclusive() }

// ActOnOwn has a visitor's own instance restarted or ended. Whoever may open the app may do it.
func (s *Service) ActOnOwn(ctx context.Context, a auth.Actor, container string, action state.Action) error {
	if action != state.Restart && action != state.Delete {
		return fault.New(fault.Invalid, "The only actions for your instance are restart and delete.")
	}
	view, err := s.Visited(a, container)
	if err != nil {
		return err
	}
	if view.Shared() {
		return fault.New(fault.Conflict, "This instance is shared with other users, so you cannot restart or stop it.")
	}
	if !view.Exclusive() {
		return fault.New(fault.Conflict, "You do not have an instance of this app. Open the app to start one.")
	}
	_, err = s.request(ctx, a, view.Workload, action, "[Visitor]")
	return err
}
