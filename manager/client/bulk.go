package client

import "context"

// BulkInput applies an action to several containers.
type BulkInput struct {
	Action     Action   `json:"action"` // start, stop, restart or delete
	Containers []string `json:"containers"`
}

// BulkResult has one outcome per container, in the order of the request.
type BulkResult struct {
	Results []BulkOutcome `json:"results"`
}

// BulkOutcome is the result of a bulk action for one container.
type BulkOutcome struct {
	UUID      string  `json:"sodar_uuid"`
	Title     *string `json:"title"`
	Submitted bool    `json:"submitted"`
	Detail    *string `json:"detail"` // why the action was not submitted
	// Volumes says what a submitted deletion does to the container's volumes.
	Volumes []VolumeFate `json:"volumes,omitempty"`
}

// RemoveStoppedInput confirms the deletion of stopped containers.
type RemoveStoppedInput struct {
	Remove bool `json:"remove"` // if false, they are only listed
}

// CleanupResult is the result of StopAll or RemoveStopped for one container.
type CleanupResult struct {
	ID             string   `json:"sodar_uuid"`
	Title          string   `json:"title"`
	Project        string   `json:"project"`              // title
	State          string   `json:"state"`                // before the operation
	AppStatus      string   `json:"app_status,omitempty"` // before the operation; see Readiness
	Done           bool     `json:"done"`
	Detail         string   `json:"detail"` // why it is not done; empty in a dry run
	DeletedVolumes []string `json:"deleted_volumes,omitempty"`
	KeptVolumes    []string `json:"kept_volumes,omitempty"`
	// SavedVolumes are those of the DeletedVolumes that get a final snapshot first.
	SavedVolumes []string `json:"final_snapshot_volumes,omitempty"`
}

// BulkAction submits an action for several containers. It succeeds even if some are rejected.
func (c *Client) BulkAction(ctx context.Context, in BulkInput) (BulkResult, error) {
	return call[BulkResult](ctx, c, post("/containers/api/bulk").json(in))
}

// RemoveStopped deletes the exited containers of all projects.
func (c *Client) RemoveStopped(ctx context.Context, in RemoveStoppedInput) ([]CleanupResult, error) {
	return call[[]CleanupResult](ctx, c, post("/kioscadmin/api/containers/remove-stopped").json(in))
}

// StopAll stops the containers of all projects.
func (c *Client) StopAll(ctx context.Context) ([]CleanupResult, error) {
	return call[[]CleanupResult](ctx, c, post("/kioscadmin/api/containers/stop-all"))
}
