package apps

import (
	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// ReviewTitle is what an app is called for those who may not know whose it is.
const ReviewTitle = "App for review"

// errNotForReview refuses reviewers a start, which the app's log would tell of.
var errNotForReview = fault.New(fault.Conflict, "The app is currently unavailable. Try again later.")

// linked is ContainerFor for somebody who has come by a link: the app that it is to can be opened, and nothing else.
func linked(tx *state.Tx, a auth.Actor, id string, right auth.Right) (state.Container, error) {
	c, ok, err := tx.Container(id)
	if err != nil {
		return state.Container{}, err
	}
	if !ok || right != auth.ProxyContainer || a.App != id {
		return state.Container{}, errNoContainer
	}
	return c, a.CheckApp(tx, &c)
}

// forLink is what somebody who has come by a link may know of a container.
func (v *ContainerView) forLink(review bool) {
	c := v.Workload
	*v = ContainerView{
		Workload: state.Workload{
			ID:        c.ID,
			Container: state.Container{ID: c.Container.ID},
			Project:   c.Project,
			Instance: state.Instance{
				ID:        c.Instance.ID,
				Container: c.Instance.Container,
				Visitor:   c.Instance.Visitor,
				Values:    c.Instance.Values,
			},
		},
		Rights:  map[auth.Right]bool{auth.ProxyContainer: true},
		Step:    v.Step,
		Percent: v.Percent,
		Rollout: state.Rollout{Starting: v.Rollout.Starting},
		Waits:   v.Waits,
		Ahead:   v.Ahead,

		Unreachable: v.Unreachable,
		AppStatus:   v.AppStatus,
	}
	*v.Spec() = spec.Spec{
		Title:      c.Spec().Title,
		Path:       c.Spec().Path,
		Bar:        c.Spec().Bar,
		Instances:  c.Spec().Instances,
		Parameters: c.Spec().Parameters,
	}
	*v.Status() = state.Status{
		State:          c.Status().State,
		Silent:         c.Status().Silent,
		Action:         c.Status().Action,
		Generation:     c.Status().Generation,
		DoneGeneration: c.Status().DoneGeneration,
	}
	if review {
		v.Spec().Title, v.Step, v.Spec().Parameters = ReviewTitle, "", nil
	}
}
