package projects

import (
	"cmp"
	"context"
	"errors"

	"github.com/google/uuid"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/people"
	"kiosc/manager/service/timeline"
)

// AccessRequestView is a pending request as its approvers see it. apps.Service.RequestAccess creates requests.
type AccessRequestView struct {
	state.AccessRequest
	Requester people.FoundUser
	Email     string
	// AppTitle is empty, like Container, if the request is for the project, or the app is no longer in it.
	AppTitle string
}

// CheckVisible returns a NotFound error if the project does not exist, or the actor has no role in it.
func (s *Service) CheckVisible(a auth.Actor, project string) error {
	return a.CheckIn(s.store, project, auth.FindProject)
}

// AccessRequests lists a project's pending requests, the oldest first.
func (s *Service) AccessRequests(a auth.Actor, project string) (list []AccessRequestView, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if err := a.Check(tx, project, auth.UpdateMembers); err != nil {
			return err
		}
		pending, err := tx.PendingAccessRequests(project, timeline.Now())
		for _, r := range pending {
			user, _, userErr := tx.User(r.User)
			app, _, appErr := tx.RequestedApp(&r)
			r.Container, err = app.ID, errors.Join(err, userErr, appErr)
			list = append(list, AccessRequestView{r, people.Found(user), user.Email, app.Spec.Title})
		}
		return err
	})
	return list, err
}

// ApproveAccess gives a requester a role, by default that of a guest, and notifies them.
func (s *Service) ApproveAccess(ctx context.Context, a auth.Actor, project, user string,
	role state.Role) (r state.RoleAssignment, err error) {
	role = cmp.Or(role, state.Guest)
	p, u, err := s.mayAssign(a, project, user, role)
	if err != nil {
		return r, err
	}
	e := projectEvent(a, p, "access_approve",
		msg.New("approve the access request of {user} to {project} with the role %s", msg.Enum(role)),
		timeline.UserObject(u))
	return timeline.Act[state.RoleAssignment](ctx, s.cfg.Timeline, &state.AccessDecided{
		Project:       project,
		User:          user,
		Role:          role,
		Assignment:    uuid.NewString(),
		DelegateLimit: s.cfg.DelegateLimit(),
		At:            timeline.Now(),
	}, e)
}

// DeclineAccess closes a request without telling the requester.
func (s *Service) DeclineAccess(ctx context.Context, a auth.Actor, project, user string) error {
	p, u, err := s.mayAssign(a, project, user, "")
	if err != nil {
		return err
	}
	e := projectEvent(a, p, "access_decline", "decline the access request of {user} to {project}",
		timeline.UserObject(u))
	e.Classified = true
	_, err = timeline.Act[any](ctx, s.cfg.Timeline,
		&state.AccessDecided{Project: project, User: user, At: timeline.Now()}, e)
	return err
}
