package client

import "context"

// DataMountInput defines a data mount.
type DataMountInput struct {
	Source      string   `json:"source"` // host directory or NFS export
	Description string   `json:"description"`
	Writable    bool     `json:"writable"`
	Hosts       []string `json:"hosts"`   // names or placement constraints; empty for all hosts
	Options     string   `json:"options"` // NFS mount options
}

// DataMount is a data mount as administrators see it.
type DataMount = DataMountOf[string]

// DataMountOf is DataMount with messages of type T.
type DataMountOf[T ~string] struct {
	Name string `json:"name"`
	DataMountInput
	Nodes       []string                  `json:"nodes"` // names of the matching Docker hosts
	AllProjects bool                      `json:"all_projects"`
	Projects    []DataMountProject        `json:"projects"`   // individual grants
	Containers  []DataMountContainerOf[T] `json:"containers"` // that refer to it
}

// DataMountProject is a project with access to a data mount.
type DataMountProject struct {
	ID        string `json:"sodar_uuid"`
	FullTitle string `json:"full_title"`
}

// DataMountContainer is a container that refers to a data mount.
type DataMountContainer = DataMountContainerOf[string]

// DataMountContainerOf is DataMountContainer with messages of type T.
type DataMountContainerOf[T ~string] struct {
	ID           string `json:"sodar_uuid"`
	Title        string `json:"title"`
	ProjectTitle string `json:"project_title"`
	State        T      `json:"state"`
	AppStatus    T      `json:"app_status,omitempty"` // see Readiness
}

// ProjectDataMount is a data mount that a project's containers can use.
type ProjectDataMount struct {
	Name        string `json:"name"`
	Description string `json:"description"`
	Writable    bool   `json:"writable"`
}

// DataMountGrant selects either one project or all projects.
type DataMountGrant struct {
	Project     string `json:"project"`
	AllProjects bool   `json:"all_projects"`
	Force       bool   `json:"force"` // revoke even if containers refer to the data mount
}

// DataMounts lists all data mounts.
func (c *Client) DataMounts(ctx context.Context) ([]DataMount, error) {
	return call[[]DataMount](ctx, c, get("/kioscadmin/api/data-mounts/list"))
}

// ProjectDataMounts lists the data mounts that a project can use.
func (c *Client) ProjectDataMounts(ctx context.Context, project string) ([]ProjectDataMount, error) {
	return call[[]ProjectDataMount](ctx, c, get("/containers/api/data-mounts/{project}", project))
}

// DataMount returns a data mount.
func (c *Client) DataMount(ctx context.Context, name string) (DataMount, error) {
	return call[DataMount](ctx, c, get("/kioscadmin/api/data-mounts/retrieve/{name}", name))
}

// SetDataMount creates or replaces a data mount, and keeps its grants.
func (c *Client) SetDataMount(ctx context.Context, name string, in DataMountInput) (DataMount, error) {
	return call[DataMount](ctx, c, put("/kioscadmin/api/data-mounts/set/{name}", name).json(in))
}

// GrantDataMount grants access to a data mount.
func (c *Client) GrantDataMount(ctx context.Context, name string, in DataMountGrant) (DataMount, error) {
	return call[DataMount](ctx, c, post("/kioscadmin/api/data-mounts/give/{name}", name).json(in))
}

// RevokeDataMount revokes access to a data mount.
func (c *Client) RevokeDataMount(ctx context.Context, name string, in DataMountGrant) (DataMount, error) {
	return call[DataMount](ctx, c, post("/kioscadmin/api/data-mounts/take/{name}", name).json(in))
}

// DeleteDataMount deletes a data mount. It requires force if containers refer to it.
func (c *Client) DeleteDataMount(ctx context.Context, name string, force bool) error {
	return c.exec(ctx, del("/kioscadmin/api/data-mounts/delete/{name}", name).param("force", force))
}
