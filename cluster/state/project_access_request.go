package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/validate"
)

var (
	bucketAccessRequests = bucket("access_requests") // project id, user id → AccessRequest
	bucketAccessAttempts = bucket("access_attempts") // user id → accessAttempts
)

// The kinds of notices about access requests. Their Visitor is the requester's user name.
const (
	NoticeAccessRequested NoticeKind = "access_requested"
	NoticeAccessApproved  NoticeKind = "access_approved"
)

// Limits of access requests.
const (
	MaxAccessMessage  = 500 // characters
	MaxAccessAttempts = 10  // per user in 24 hours
	AccessRequestLife = 14 * 24 * time.Hour
	maxAccessRequests = 200 // per project, including declined ones
)

// AccessRequest is a user's request for a role in a project. A user has at most one per project.
type AccessRequest struct {
	Project, User string // ids
	// Container is the app or published version that the user tried to open; empty for the project itself.
	Container string `cbor:",omitempty"`
	Message   string `cbor:",omitempty"`
	CreatedAt time.Time
	// Declined requests are kept until they expire, so that repeating one notifies nobody.
	Declined bool `cbor:",omitempty"`
}

// ExpiresAt is when the request can no longer be approved, and the user can ask again.
func (r *AccessRequest) ExpiresAt() time.Time { return r.CreatedAt.Add(AccessRequestLife) }

// accessAttempts are the times of a user's recent requests, including those that had no effect.
type accessAttempts struct {
	Times []time.Time
}

// AccessRequested files a request. Applied, it returns whether the request is new, which the requester must not learn.
// No error depends on the project, because that would reveal that it exists.
type AccessRequested struct {
	// Project is empty if the URL leads nowhere.
	Project, Container, User, Message string
	At                                time.Time
}

// CheckAccessRequest returns the error with which AccessRequested would fail, whatever its project.
func (tx *Tx) CheckAccessRequest(c *AccessRequested) error {
	_, err := c.check(tx)
	return err
}

func (c *AccessRequested) check(tx *Tx) (recent accessAttempts, err error) {
	if u, ok, err := tx.User(c.User); err != nil || !ok || !u.Active {
		return recent, orNotFound(err, "There is no such user.")
	}
	f := validate.New(tx.FeatureLevel())
	validate.Text(f, "message", c.Message, MaxAccessMessage)
	if err := f.Err(); err != nil {
		return recent, err
	}
	recent, _, err = get[accessAttempts](tx, bucketAccessAttempts, key(c.User))
	recent.Times = slices.DeleteFunc(recent.Times, func(t time.Time) bool { return c.At.Sub(t) >= 24*time.Hour })
	if err == nil && len(recent.Times) >= MaxAccessAttempts {
		err = fault.New(fault.TooMany, msg.New("You can send %d access requests per day. Try again tomorrow, or "+
			"contact the person who gave you the URL.", MaxAccessAttempts))
	}
	return recent, err
}

func (c *AccessRequested) apply(tx *Tx) (any, error) {
	recent, err := c.check(tx)
	if err != nil {
		return nil, err
	}
	if err := tx.put(bucketAccessAttempts, key(c.User), accessAttempts{append(recent.Times, c.At)}); err != nil {
		return nil, err
	}
	if c.Project == "" {
		return false, nil
	}
	p, ok, err := tx.Project(c.Project)
	if err != nil || !ok || p.Deleting {
		return false, err
	}
	if has, err := tx.opensApps(p.ID, c.User); err != nil || has {
		return false, err
	}
	others, err := tx.pruneAccessRequests(p.ID, c.At)
	if err != nil {
		return nil, err
	}
	if at := slices.IndexFunc(others, func(r AccessRequest) bool { return r.User == c.User }); at >= 0 {
		if r := others[at]; c.Message != "" && !r.Declined {
			r.Message = c.Message
			err = r.save(tx)
		}
		return false, err
	}
	if len(others) >= maxAccessRequests {
		return false, nil
	}
	r := AccessRequest{Project: p.ID, User: c.User, Container: c.Container, Message: c.Message, CreatedAt: c.At}
	approvers, err := tx.approvers(p.ID)
	if err != nil {
		return nil, err
	}
	return true, errors.Join(r.save(tx), r.notify(tx, NoticeAccessRequested, c.At, approvers))
}

func (r *AccessRequest) save(tx *Tx) error {
	return tx.put(bucketAccessRequests, key(r.Project, r.User), r)
}

func (tx *Tx) opensApps(project, user string) (bool, error) {
	role, err := tx.RoleOf(project, user)
	return role.Rank() <= Guest.Rank(), err
}

func (tx *Tx) storedAccessRequests(project string) (all []AccessRequest, err error) {
	err = each(tx, bucketAccessRequests, key(project, ""), func(_ []byte, r AccessRequest) bool {
		all = append(all, r)
		return true
	})
	return all, err
}

// pruneAccessRequests deletes a project's expired requests, and returns the others.
func (tx *Tx) pruneAccessRequests(project string, at time.Time) (kept []AccessRequest, err error) {
	all, err := tx.storedAccessRequests(project)
	for _, r := range all {
		if r.ExpiresAt().After(at) {
			kept = append(kept, r)
		} else {
			err = errors.Join(err, tx.delete(bucketAccessRequests, key(project, r.User)))
		}
	}
	return kept, err
}

// approvers returns a project's active owner and delegates, or those of its categories if it has none.
func (tx *Tx) approvers(project string) ([]string, error) {
	members, err := tx.Members(project)
	var own, inherited []string
	for _, m := range members {
		if !m.User.Active || m.Role.Rank() > Delegate.Rank() {
			continue
		}
		role, unreadable := tx.roleHere(project, m.User.ID)
		if err = errors.Join(err, unreadable); role.Rank() <= Delegate.Rank() {
			own = append(own, m.User.ID)
		} else {
			inherited = append(inherited, m.User.ID)
		}
	}
	if len(own) == 0 {
		own = inherited
	}
	slices.Sort(own)
	return own, err
}

// RequestedApp returns the app of a request, unless it has been deleted or moved to another project.
func (tx *Tx) RequestedApp(r *AccessRequest) (c Container, ok bool, err error) {
	if r.Container == "" {
		return c, false, nil
	}
	if c, ok, err = tx.Container(r.Container); !ok || c.Project != r.Project {
		return Container{}, false, err
	}
	return c, true, err
}

func (r *AccessRequest) notify(tx *Tx, kind NoticeKind, at time.Time, users []string) error {
	user, _, userErr := tx.User(r.User)
	app, _, appErr := tx.RequestedApp(r)
	if err := errors.Join(userErr, appErr); err != nil {
		return err
	}
	return tx.notify(Notice{
		At:        at,
		Kind:      kind,
		Project:   r.Project,
		Container: app.ID,
		About:     app.Spec.Title,
		Visitor:   user.Name,
	}, users)
}

// PendingAccessRequests returns the requests that await a decision, the oldest first. It omits those of users who have
// been deactivated, or have got access in another way.
func (tx *Tx) PendingAccessRequests(project string, at time.Time) ([]AccessRequest, error) {
	all, err := tx.storedAccessRequests(project)
	all = slices.DeleteFunc(all, func(r AccessRequest) bool {
		user, _, userErr := tx.User(r.User)
		has, roleErr := tx.opensApps(project, r.User)
		err = errors.Join(err, userErr, roleErr)
		return r.Declined || !r.ExpiresAt().After(at) || !user.Active || has
	})
	slices.SortStableFunc(all, func(a, b AccessRequest) int { return a.CreatedAt.Compare(b.CreatedAt) })
	return all, err
}

// AccessDecided approves or declines a pending request.
type AccessDecided struct {
	Project, User string
	// Role is empty to decline. The requester is not told of that, because it would reveal that the app exists.
	Role          Role
	Assignment    string // id of the new assignment
	DelegateLimit int
	At            time.Time
}

// ErrNoAccessRequest reports a request that is not pending.
var ErrNoAccessRequest = fault.New(fault.Conflict, "This access request has expired or has already been decided.")

func (c *AccessDecided) apply(tx *Tx) (any, error) {
	pending, err := tx.PendingAccessRequests(c.Project, c.At)
	at := slices.IndexFunc(pending, func(r AccessRequest) bool { return r.User == c.User })
	if err != nil || at < 0 {
		return nil, orElse(err, ErrNoAccessRequest)
	}
	r := pending[at]
	if c.Role == "" {
		r.Declined, r.Message = true, ""
		return nil, r.save(tx)
	}
	if c.Role.Rank() > Guest.Rank() {
		return nil, wrongField("role", "Choose a role that can open apps: guest, contributor or delegate.")
	}
	assigned := RoleAssigned{
		ID:            c.Assignment,
		Project:       c.Project,
		User:          c.User,
		Role:          c.Role,
		DelegateLimit: c.DelegateLimit,
	}
	assignment, err := assigned.apply(tx)
	if err != nil {
		return nil, err
	}
	return assignment, errors.Join(tx.delete(bucketAccessRequests, key(c.Project, c.User)),
		r.notify(tx, NoticeAccessApproved, c.At, []string{c.User}))
}

// forgetAccessRequestsBy deletes the requests of a user who is deleted.
func (tx *Tx) forgetAccessRequestsBy(user string) error {
	if tx.raw(bucketAccessAttempts, key(user)) == nil {
		return nil
	}
	var keys [][]byte
	err := each(tx, bucketAccessRequests, nil, func(_ []byte, r AccessRequest) bool {
		if r.User == user {
			keys = append(keys, key(r.Project, user))
		}
		return true
	})
	for _, k := range keys {
		err = errors.Join(err, tx.delete(bucketAccessRequests, k))
	}
	return errors.Join(err, tx.delete(bucketAccessAttempts, key(user)))
}
