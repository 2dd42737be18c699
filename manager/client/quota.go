package client

import "context"

// Quota holds the limits and usage of a project or the site.
type Quota struct {
	Project *string    `json:"project"` // nil for the site
	Title   string     `json:"title"`
	Running QuotaUsage `json:"running"` // containers
	CPUs    QuotaUsage `json:"cpus"`
	Memory  QuotaUsage `json:"memory"` // bytes
	Files   QuotaUsage `json:"files"`  // bytes
	Images  QuotaUsage `json:"images"` // bytes of pushed images
	// The size limits of each volume and each writable layer, in bytes. If a project's is nil, the site's applies.
	VolumeDefault *int64 `json:"volume_default,omitempty"`
	VolumeMax     *int64 `json:"volume_max,omitempty"`
	LayerDefault  *int64 `json:"layer_default,omitempty"`
	LayerMax      *int64 `json:"layer_max,omitempty"`
	// The limits of instances that set none. If a project's is nil, the site's applies.
	CPUDefault    *float64 `json:"cpu_default,omitempty"`
	MemoryDefault *int64   `json:"memory_default,omitempty"` // bytes
}

// QuotaUsage is the usage and limit of one resource.
type QuotaUsage struct {
	Used  float64  `json:"used"`
	Limit *float64 `json:"limit"` // nil for unlimited
}

// QuotaInput changes the limits that are set. A nil value removes a limit.
type QuotaInput struct {
	Running Optional[*int64]   `json:"running,omitzero"`
	CPUs    Optional[*float64] `json:"cpus,omitzero"`
	Memory  Optional[*int64]   `json:"memory,omitzero"` // bytes
	Files   Optional[*int64]   `json:"files,omitzero"`  // bytes
	Images  Optional[*int64]   `json:"images,omitzero"` // bytes

	VolumeDefault Optional[*int64] `json:"volume_default,omitzero"` // bytes
	VolumeMax     Optional[*int64] `json:"volume_max,omitzero"`     // bytes
	LayerDefault  Optional[*int64] `json:"layer_default,omitzero"`  // bytes
	LayerMax      Optional[*int64] `json:"layer_max,omitzero"`      // bytes

	CPUDefault    Optional[*float64] `json:"cpu_default,omitzero"`
	MemoryDefault Optional[*int64]   `json:"memory_default,omitzero"` // bytes
}

// Quotas lists the quotas of the site and all projects.
func (c *Client) Quotas(ctx context.Context) ([]Quota, error) {
	return call[[]Quota](ctx, c, get("/containers/api/quota/list"))
}

// SiteQuota returns the site's quota.
func (c *Client) SiteQuota(ctx context.Context) (Quota, error) {
	return call[Quota](ctx, c, get("/containers/api/quota/site"))
}

// UpdateSiteQuota changes the site's quota.
func (c *Client) UpdateSiteQuota(ctx context.Context, in QuotaInput) (Quota, error) {
	return call[Quota](ctx, c, patch("/containers/api/quota/site").json(in))
}

// ProjectQuota returns a project's quota.
func (c *Client) ProjectQuota(ctx context.Context, project string) (Quota, error) {
	return call[Quota](ctx, c, get("/containers/api/quota/{project}", project))
}

// UpdateProjectQuota changes a project's quota.
func (c *Client) UpdateProjectQuota(ctx context.Context, project string, in QuotaInput) (Quota, error) {
	return call[Quota](ctx, c, patch("/containers/api/quota/{project}", project).json(in))
}
