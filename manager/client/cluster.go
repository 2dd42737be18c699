package client

import (
	"context"
	"time"
)

// ClusterStatus is one manager's view of the cluster.
type ClusterStatus = ClusterStatusOf[string]

// ClusterStatusOf is ClusterStatus with messages of type T.
type ClusterStatusOf[T ~string] struct {
	ClusterID    string            `json:"cluster_id"`
	Answered     string            `json:"answered_by"` // node ID of that manager
	Leader       string            `json:"leader"`      // node ID; empty if unknown
	Term         uint64            `json:"term"`
	Quorum       bool              `json:"quorum"`            // writes require it
	Unready      string            `json:"unready,omitempty"` // why the manager should receive no requests
	Stale        bool              `json:"stale"`             // the view may be out of date
	Index        uint64            `json:"index"`             // last applied Raft entry
	FeatureLevel uint16            `json:"feature_level"`     // in use
	Rotation     *RotationStatus   `json:"rotation"`          // the current or last one
	Nodes        []NodeStatusOf[T] `json:"nodes"`
}

// RotationStatus is the progress of a rotation of the cluster's CA or key.
type RotationStatus struct {
	ID         string    `json:"id"`
	Of         string    `json:"of"`   // ca or key
	Step       int       `json:"step"` // 1 to 3; 4 when done
	Done       bool      `json:"done"`
	StepAt     time.Time `json:"step_at"`
	StartedAt  time.Time `json:"started_at"`
	StartedBy  string    `json:"started_by"`
	Until      time.Time `json:"until"`       // earliest end of step 2
	Awaited    []string  `json:"awaited"`     // IDs of the nodes that have not completed the step
	LeftBehind []string  `json:"left_behind"` // IDs of the skipped nodes
}

// RotateInput starts a rotation.
type RotateInput struct {
	Of          string   `json:"of"`                     // ca or key
	Overlap     int64    `json:"overlap"`                // minimum seconds for which old and new are both valid
	LeaveBehind []string `json:"leave_behind,omitempty"` // nodes not to wait for
}

// ReconnectInput lists the new addresses of other managers.
type ReconnectInput struct {
	Addresses []string `json:"addresses"` // host:port of their cluster ports
}

// ReconnectResult reports which managers were found.
type ReconnectResult struct {
	Found   []string `json:"found"`             // names
	Missing string   `json:"missing,omitempty"` // errors of the other addresses
	Leader  string   `json:"leader"`            // name
}

// JoinTokenInput requests a join token.
type JoinTokenInput struct {
	Rotate bool `json:"rotate"` // replace the current token
}

// ClusterStatus returns the status of the cluster and its nodes. It works without a quorum.
func (c *Client) ClusterStatus(ctx context.Context) (ClusterStatus, error) {
	return call[ClusterStatus](ctx, c, get("/kioscadmin/api/cluster"))
}

// Reconnect reconnects managers after all their addresses have changed.
func (c *Client) Reconnect(ctx context.Context, in ReconnectInput) (ReconnectResult, error) {
	return call[ReconnectResult](ctx, c, post("/kioscadmin/api/cluster/reconnect").json(in))
}

// Rotate starts a rotation, or returns the one in progress.
func (c *Client) Rotate(ctx context.Context, in RotateInput) (RotationStatus, error) {
	return call[RotationStatus](ctx, c, post("/kioscadmin/api/cluster/rotate").json(in))
}

// JoinToken returns the join token for the role manager or agent.
func (c *Client) JoinToken(ctx context.Context, role string, in JoinTokenInput) (Secret, error) {
	return call[Secret](ctx, c, post("/kioscadmin/api/cluster/join-token/{role}", role).json(in))
}
