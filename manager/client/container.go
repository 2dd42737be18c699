package client

import "context"

// Container is a container with its settings and status.
type Container struct {
	UUID             string  `json:"sodar_uuid"`
	DateCreated      Time    `json:"date_created"`
	DateModified     Time    `json:"date_modified"`
	DateStatusUpdate *Time   `json:"date_last_status_update"`
	Project          string  `json:"project"`
	ImageID          *string `json:"image_id"`
	ImageDigest      *string `json:"image_digest"` // registry digest of the image at the last start
	ContainerID      *string `json:"container_id"` // Docker's ID
	ContainerIP      *string `json:"container_ip"`
	HostPort         *int    `json:"host_port"`
	Node             *string `json:"node"` // name of the Docker host
	State            string  `json:"state"`
	Status           string  `json:"status"`         // State, or a transition such as starting
	PendingAction    *string `json:"pending_action"` // the action in progress
	Answering        *bool   `json:"answering"`      // nil unless it runs and has a heartbeat URL
	Retries          int     `json:"retries"`        // automatic retries of the last action
	Reason           *string `json:"reason"`         // why it failed; only for callers who may read the log
	TemplateSite     *string `json:"containertemplatesite"`
	TemplateProject  *string `json:"containertemplateproject"`
	Revision         *uint64 `json:"revision"`     // nil below feature level 6
	PinnedImage      *string `json:"pinned_image"` // digest or ID of the image that a rollback has pinned
	// ImagePushed means that the image was pushed or imported, whatever registry its name suggests.
	ImagePushed bool `json:"image_pushed,omitempty"`
	// Unprotected is set if the content store cannot restore the image or the code, and has the problem and the remedy.
	Unprotected string `json:"unprotected,omitempty"`
	// StorageWarning says which files a stop or restart discards; nil for none.
	StorageWarning *string `json:"storage_warning"`
	// LinkWarning says how a stop affects the visitors of active links.
	LinkWarning string `json:"link_warning,omitempty"`
	// MissingVolumes are the image's VOLUME paths that have no volume. They are known from its first start.
	MissingVolumes []string `json:"missing_volumes"`
	// VolumesOnDelete says what deleting only this container would do to its volumes.
	VolumesOnDelete []VolumeFate `json:"volumes_on_delete,omitempty"`
	// Deployment is the latest one; nil for none.
	Deployment *DeploymentStatus `json:"deployment,omitempty"`
	Readiness
	Spec
}

// DeploymentStatus describes an update that is undone if the app does not respond.
type DeploymentStatus struct {
	// Number counts the container's deployments. A later one replaces a pending one.
	Number uint64 `json:"number"`
	// Outcome has the values of Readiness.Outcome. It is failed only when Log is complete and the app has recovered.
	Outcome  string  `json:"outcome"`
	Date     Time    `json:"date"`
	Revision uint64  `json:"revision"`
	Restored *uint64 `json:"restored_revision"` // the revision that was copied after a failure
	Serving  *uint64 `json:"serving_revision"`  // nil unless the app is running
	// Reason and Log explain a failure to callers who may read the log. Lists of containers omit Log.
	Reason *string  `json:"reason"`
	Log    []string `json:"log,omitempty"`
}

// Readiness shows what a state of "running" hides. All fields are zero in responses of older managers.
type Readiness struct {
	// AppStatus is the status that pages and the CLI show, such as running, suspended, stopped or failed.
	AppStatus string `json:"app_status"`
	// Ready is false until the app's port accepts connections, and nil unless the state is running.
	Ready *bool `json:"ready"`
	// PortProblem names a port that is probably wrong, for callers who may read the log.
	PortProblem *string `json:"port_problem"`
	// Outcome is the result of the last action on all instances, or nil before the first action.
	Outcome *string `json:"outcome"`
	// Step is what a pending action is doing or waiting for, if that is known.
	Step *string `json:"step"`
	// HostUnreachable is true if the state is running, but no Docker host of the app responds.
	HostUnreachable bool `json:"host_unreachable"`
	// InstanceFailed is true if Outcome is failed because of some instances, while others serve the current settings.
	InstanceFailed bool `json:"instance_failed,omitempty"`
}

// The values of Readiness.Outcome.
const (
	OutcomePending   = "pending"
	OutcomeSucceeded = "succeeded"
	OutcomeFailed    = "failed"
)

// ContainerInput creates or updates a container.
type ContainerInput struct {
	SpecUpdate
	// Template links the container to a site or project template. It does not copy the template's settings.
	Template string `json:"containertemplatesite,omitempty"`
	// Message optionally describes the revision that an update creates.
	Message string `json:"revision_message,omitempty"`
}

// ContainerUpdate describes the request of an update in the OpenAPI document.
type ContainerUpdate struct {
	SpecUpdate
	Message string `json:"revision_message,omitempty"`
}

// Action is an operation on a container or an instance.
type Action string

// The actions. ActionDelete is valid only for BulkAction.
const (
	ActionStart       Action = "start"
	ActionStop        Action = "stop"
	ActionRestart     Action = "restart"
	ActionUpdateImage Action = "update-image"
	ActionPause       Action = "pause"
	ActionUnpause     Action = "unpause"
	ActionDelete      Action = "delete"
)

// Instance is an instance of a container. Its UUID is valid for logs, resource usage and actions.
type Instance struct {
	UUID        string  `json:"sodar_uuid"`
	Container   string  `json:"container"`
	User        *string `json:"user"` // name of the owner of a per-user instance
	Visitors    int     `json:"visitors"`
	DateCreated Time    `json:"date_created"`
	DateAccess  *Time   `json:"date_last_access"`
	ContainerID *string `json:"container_id"` // Docker's ID
	Node        *string `json:"node"`
	State       string  `json:"state"`
	Status      string  `json:"status"`
	Reason      *string `json:"reason"`
	Revision    *uint64 `json:"revision"` // nil below feature level 6
	ImageID     *string `json:"image_id"`
	ImageDigest *string `json:"image_digest"`
	PinnedImage *string `json:"pinned_image"`
	Readiness
}

// ContainerVersion is a revision of a container. Version is its number.
type ContainerVersion struct {
	Version uint64   `json:"version"`
	Date    Time     `json:"date"`
	User    *string  `json:"user"`    // name; nil if the version predates the history
	Via     *string  `json:"via"`     // nil for the web UI
	Changed []string `json:"changed"` // fields that differ from the previous version
	// ImageID is nil if no image was recorded. ImageDigest is also nil if the image is not from a registry.
	ImageID     *string `json:"image_id"`
	ImageDigest *string `json:"image_digest"`
	Restores    *uint64 `json:"restores"` // the revision that a rollback has copied
	// ImagePushed means that the recorded image was pushed or imported.
	ImagePushed bool `json:"image_pushed,omitempty"`
	// Failed marks the revision of a failed deployment.
	Failed bool `json:"deployment_failed,omitempty"`
	// Message is the user's description of the revision, if any.
	Message *string `json:"message"`
	// Changes names the first files and packages that differ from the preceding revision. It is nil for the oldest
	// one, and for those that a request had no time to compare.
	Changes *Changes `json:"changes"`
	Spec
}

// Containers lists the containers that the caller may see, newest first.
func (c *Client) Containers(ctx context.Context) ([]Container, error) {
	return call[[]Container](ctx, c, get("/containers/api/list"))
}

// ProjectContainers returns a page, counted from 1, of a project's containers. Labels filter by "name" or "name=value".
func (c *Client) ProjectContainers(ctx context.Context, project string, page int,
	labels ...string) (Page[Container], error) {
	r := get("/containers/api/{project}", project)
	return call[Page[Container]](ctx, c, r.param("page", page).param("label", labels))
}

// Container returns a container.
func (c *Client) Container(ctx context.Context, container string) (Container, error) {
	return call[Container](ctx, c, get("/containers/api/detail/{container}", container))
}

// CreateContainer creates a container without starting it. Title and Repository are required.
func (c *Client) CreateContainer(ctx context.Context, project string, in ContainerInput) (Container, error) {
	return call[Container](ctx, c, post("/containers/api/create/{project}", project).json(in))
}

// UpdateContainer changes the settings that are set. Most changes restart a running container.
func (c *Client) UpdateContainer(ctx context.Context, container string, in ContainerInput) (Container, error) {
	return call[Container](ctx, c, patch("/containers/api/update/{container}", container).json(in))
}

// ReplaceContainer is UpdateContainer, but resets all other settings to their defaults.
func (c *Client) ReplaceContainer(ctx context.Context, container string, in ContainerInput) (Container, error) {
	return call[Container](ctx, c, put("/containers/api/update/{container}", container).json(in))
}

// DeleteContainer deletes a container. It returns nil once the container is gone, or a message if the deletion
// continues in the background.
func (c *Client) DeleteContainer(ctx context.Context, container string) (*Message, error) {
	return call[*Message](ctx, c, del("/containers/api/delete/{container}", container))
}

// ContainerAction submits an action. The container's Outcome shows its result.
func (c *Client) ContainerAction(ctx context.Context, container string, action Action) error {
	return c.exec(ctx, post("/containers/api/{action}/{container}", string(action), container))
}

// Instances lists a container's replicas or per-user instances.
func (c *Client) Instances(ctx context.Context, container string) ([]Instance, error) {
	return call[[]Instance](ctx, c, get("/containers/api/instances/{container}", container))
}

// ContainerHistory lists the versions of a container's settings, newest first.
func (c *Client) ContainerHistory(ctx context.Context, container string) ([]ContainerVersion, error) {
	return call[[]ContainerVersion](ctx, c, get("/containers/api/history/{container}", container))
}
