package client

import "context"

// Usage is the resource usage of one or more containers.
type Usage struct {
	CPU      float64 `json:"cpu"`      // CPUs; 0.5 is half of one
	Memory   float64 `json:"memory"`   // bytes
	Received float64 `json:"received"` // bytes per second
	Sent     float64 `json:"sent"`     // bytes per second
}

// UsagePoint is a sample of resource usage.
type UsagePoint struct {
	At int64 `json:"at"` // Unix time in seconds
	Usage
}

// UsageReport is the current and recent resource usage of one or more containers.
type UsageReport struct {
	Now         *Usage       `json:"now"`          // nil if nothing runs or the leader has just started
	MemoryLimit uint64       `json:"memory_limit"` // bytes; the host's memory if there is no limit
	Containers  int          `json:"containers"`   // number included in Now
	Restarts    int          `json:"restarts"`     // since the first point
	Step        int          `json:"step"`         // seconds between points
	Points      []UsagePoint `json:"points"`       // oldest first; may have gaps
}

// ContainerUsage returns a container's resource usage.
func (c *Client) ContainerUsage(ctx context.Context, container string) (UsageReport, error) {
	return call[UsageReport](ctx, c, get("/containers/api/stats/{container}", container))
}

// ProjectUsage returns the total resource usage of a project's containers.
func (c *Client) ProjectUsage(ctx context.Context, project string) (UsageReport, error) {
	return call[UsageReport](ctx, c, get("/containers/api/stats/project/{project}", project))
}

// NodeUsage returns the total resource usage of the containers on a Docker host.
func (c *Client) NodeUsage(ctx context.Context, node string) (UsageReport, error) {
	return call[UsageReport](ctx, c, get("/containers/api/stats/node/{node}", node))
}
