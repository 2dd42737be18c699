package client

import (
	"context"
	"time"
)

// Upstream is the status of the sync with the upstream site.
type Upstream = UpstreamOf[string]

// UpstreamOf is Upstream with messages of type T.
type UpstreamOf[T ~string] struct {
	Target       bool                 `json:"target"`
	Enabled      bool                 `json:"enabled"`
	Interval     time.Duration        `json:"interval"`
	CreatesHere  bool                 `json:"creates_here"`
	LocalUsers   bool                 `json:"local_users"`
	DefaultAdmin string               `json:"default_admin"`
	Name         string               `json:"name"`
	URL          string               `json:"url"`         // empty if no upstream site is set
	BySettings   bool                 `json:"by_settings"` // fixed by the manager's settings
	Projects     int                  `json:"projects"`    // synced, like Categories and Users
	Categories   int                  `json:"categories"`
	Users        int                  `json:"users"`
	Result       *UpstreamResultOf[T] `json:"result"`
	Task         *TaskStatusOf[T]     `json:"task"` // nil unless this is a target site
}

// UpstreamResult summarizes the recent syncs.
type UpstreamResult = UpstreamResultOf[string]

// UpstreamResultOf is UpstreamResult with messages of type T.
type UpstreamResultOf[T ~string] struct {
	Error                  string
	Skips                  []UpstreamSkipOf[T] // the first skipped objects
	Skipped                int
	Since                  time.Time
	ChangedAt              time.Time // last sync that changed anything; the counts refer to it
	Users, Projects, Roles UpstreamCounts
}

// UpstreamTally counts the objects that an operation affected.
type UpstreamTally struct {
	Users, Projects, Roles UpstreamCounts
	Skipped                []UpstreamSkip
}

// UpstreamCounts counts objects of one kind.
type UpstreamCounts struct {
	Created, Changed, Removed, Unchanged int
}

// UpstreamSkip is a user, project or role that could not be synced.
type UpstreamSkip = UpstreamSkipOf[string]

// UpstreamSkipOf is UpstreamSkip with messages of type T.
type UpstreamSkipOf[T ~string] struct {
	Kind, Name string
	Reason     T
}

// UpstreamInput sets the upstream site.
type UpstreamInput struct {
	Name   string `json:"name"`
	URL    string `json:"url"`
	Secret string `json:"secret"` // empty keeps the current one
}

// ReleaseInput selects synced projects to manage locally.
type ReleaseInput struct {
	Projects []string `json:"projects"` // UUIDs or full titles
	All      bool     `json:"all"`      // all projects and users
}

// Upstream returns the status of the sync.
func (c *Client) Upstream(ctx context.Context) (Upstream, error) {
	return call[Upstream](ctx, c, get("/kioscadmin/api/upstream"))
}

// SetUpstream sets the upstream site.
func (c *Client) SetUpstream(ctx context.Context, in UpstreamInput) (Upstream, error) {
	return call[Upstream](ctx, c, put("/kioscadmin/api/upstream").json(in))
}

// SyncUpstream syncs now, and waits up to 20 seconds for the result.
func (c *Client) SyncUpstream(ctx context.Context) (TaskStatus, error) {
	return call[TaskStatus](ctx, c, post("/kioscadmin/api/upstream/sync"))
}

// ReleaseUpstream makes synced projects editable on this site.
func (c *Client) ReleaseUpstream(ctx context.Context, in ReleaseInput) (UpstreamTally, error) {
	return call[UpstreamTally](ctx, c, post("/kioscadmin/api/upstream/release").json(in))
}
