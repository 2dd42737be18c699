package snapshots

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/store"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
	"kiosc/manager/control/operation"
)

// Below feature level 7, operations have no records through which they could reach the leader, so managers poll it as
// release a3110a68 does. This file can go when upgrades from that release are no longer supported.

// Method is the call with which a manager starts a request on the leader, and polls it.
const Method = "snapshots"

// legacyRequest takes a snapshot of Volume, or restores Snapshot if that is set.
type legacyRequest struct {
	ID       string
	Volume   state.VolumeRef
	User     string
	Pause    bool
	Safety   bool
	Snapshot state.Snapshot
	Node     string
	Into     transfer.Volume
	// UserName and Event, an encoded state.Event, are unknown to a3110a68.
	UserName string
	Event    []byte
}

// legacyResponse is the response to a poll.
type legacyResponse struct {
	Done     bool
	Snapshot state.Snapshot
	Code     fault.Code
	Failure  []byte // a msg.Text, which JSON would render in English
	// Recorded means that the leader has added the event.
	Recorded bool
}

// takeThroughLeader runs a request on the leader. After a leader change, it starts again on the new one.
func (c *Controller) takeThroughLeader(ctx context.Context, r operation.Request[input]) (s state.Snapshot, err error) {
	poll := legacyRequest{ID: rand.Text(), Volume: r.Input.Volume, User: r.Input.User, Pause: r.Input.Pause,
		UserName: r.Actor.User.Name}
	if poll.Event, err = store.Marshal(r.Event); err != nil {
		return s, fmt.Errorf("encoding the event of a snapshot: %w", err)
	}
	for heard := time.Now(); ; {
		var out legacyResponse
		if leader := c.cfg.Node.Leader(); leader != "" && leader != c.cfg.Node.ID() {
			err = c.cfg.Call(ctx, leader, Method, poll, &out)
		} else {
			out, err = c.poll(poll)
		}
		switch {
		case err == nil && out.Code != "":
			return s, fault.New(out.Code, msg.Decode(out.Failure))
		case err == nil && out.Done && out.Recorded:
			return out.Snapshot, c.cfg.Node.Sync(ctx) // the caller reads its own write
		case err == nil && out.Done:
			_, err = c.cfg.Node.Propose(ctx, &state.Recorded{Event: *takenEvent(r.Event, &out.Snapshot)})
			return out.Snapshot, err
		case err == nil:
			heard = time.Now()
		case time.Since(heard) > leaderPatience:
			return s, err
		}
		if err := backoff.Sleep(ctx, recheckEvery); err != nil {
			return s, err
		}
	}
}

// Serve handles Method.
func (c *Controller) Serve(ctx context.Context, body []byte) ([]byte, error) {
	var r legacyRequest
	if err := json.Unmarshal(body, &r); err != nil {
		return nil, fmt.Errorf("decoding a snapshot request: %w", err)
	}
	out, err := c.poll(r)
	if err == nil && !out.Done && out.Code == "" {
		err = backoff.Sleep(ctx, recheckEvery) // a3110a68 polls again immediately
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(out)
}

// poll starts a request unless it is known, and returns its status.
func (c *Controller) poll(r legacyRequest) (legacyResponse, error) {
	l := c.current.Load()
	if l == nil {
		return legacyResponse{}, errNotLeading
	}
	type attempts = operation.Attempts[state.Snapshot]
	a := l.legacy.Ensure(r.ID, nil, func(ctx context.Context, _ attempts) (state.Snapshot, error) {
		return c.runLegacy(ctx, r)
	})
	l.legacy.Retain(func(_ string, a attempts) bool { return a.Running || time.Since(a.Ended) < leaderPatience })
	switch {
	case a.Running:
		return legacyResponse{}, nil
	case errors.Is(a.Err, errNotLeading):
		return legacyResponse{}, errNotLeading
	case a.Err != nil:
		return legacyResponse{Code: fault.CodeOf(a.Err), Failure: msg.OfError(a.Err).Encode()}, nil
	}
	return legacyResponse{Done: true, Snapshot: a.Result, Recorded: r.Event != nil}, nil
}

func (c *Controller) runLegacy(ctx context.Context, r legacyRequest) (s state.Snapshot, err error) {
	switch {
	case r.Snapshot.ID != "":
		return r.Snapshot, c.Restore(ctx, r.Snapshot, r.Node, r.Into, nil)
	case r.Safety:
		return s, c.TakeSafety(ctx, r.Volume)
	}
	request := requestFor(input{Volume: r.Volume, Reason: state.SnapshotManual, Pause: r.Pause, User: r.User})
	request.Actor = auth.Actor{User: state.User{ID: r.User, Name: r.UserName}}
	if r.Event == nil { // the caller adds its own event, so it must not share a snapshot
		request.Key = kindName + "/" + r.ID
		return c.request(ctx, request)
	}
	if err := store.Unmarshal(r.Event, &request.Event); err != nil {
		return s, fmt.Errorf("decoding the event of a snapshot: %w", err)
	}
	request.Event.ID = uuid.NewString() // an earlier leader may have recorded a failure
	return c.request(ctx, request)
}
