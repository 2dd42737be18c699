package client

import (
	"context"
	"time"
)

// EgressPolicy limits the destinations that apps can connect to.
type EgressPolicy struct {
	Egress string   `json:"egress"` // open, none, or the comma-separated allow list
	Mode   string   `json:"mode"`   // open, none or allow
	Allow  []string `json:"allow"`
}

// Egress is the policy in effect for a project.
type Egress struct {
	EgressPolicy
	Inherited   bool                 `json:"inherited"` // the project follows the site default
	Locked      bool                 `json:"locked"`    // only superusers can change the policy
	SiteDefault string               `json:"site_default"`
	Blocked     []BlockedDestination `json:"blocked"` // newest first; empty if the caller may not read logs
}

// BlockedDestination is a container's latest attempt to reach a destination that the policy still blocks.
type BlockedDestination struct {
	Container string    `json:"container"`
	Title     string    `json:"container_title"`
	Host      string    `json:"host"`     // a name or an IP address
	Port      *int      `json:"port"`     // nil unless the protocol is tcp or udp
	Protocol  string    `json:"protocol"` // tcp, udp, icmp, dns or ip
	At        time.Time `json:"time"`
	Rule      *string   `json:"rule"` // allows the destination; nil if no rule can
}

// EgressInput changes the fields that are set.
type EgressInput struct {
	Egress Optional[string] `json:"egress,omitzero"` // open, none, default, or an allow list
	Locked Optional[bool]   `json:"locked,omitzero"` // superusers only
}

// EgressRuleInput is an entry for an allow list.
type EgressRuleInput struct {
	Rule string `json:"rule"` // such as example.org:443, *.example.org or 192.0.2.0/24
}

// SiteNetwork holds the site's default egress policy and its host protection.
type SiteNetwork struct {
	EgressPolicy
	ProtectHosts bool `json:"protect_hosts"` // apps are blocked from all Docker hosts, not only from their own
}

// SiteNetworkInput changes the fields that are set.
type SiteNetworkInput struct {
	Egress       Optional[string] `json:"egress,omitzero"` // open, none, or an allow list
	ProtectHosts Optional[bool]   `json:"protect_hosts,omitzero"`
}

// Egress returns a project's egress policy and the destinations that it has blocked.
func (c *Client) Egress(ctx context.Context, project string) (Egress, error) {
	return call[Egress](ctx, c, get("/project/api/egress/{project}", project))
}

// UpdateEgress changes a project's egress policy or its lock. Unlike UpdateProject, it also works for a project from an
// upstream site.
func (c *Client) UpdateEgress(ctx context.Context, project string, in EgressInput) (Egress, error) {
	return call[Egress](ctx, c, patch("/project/api/egress/{project}", project).json(in))
}

// AllowEgress adds an entry to a project's allow list. An open policy stays open.
func (c *Client) AllowEgress(ctx context.Context, project string, in EgressRuleInput) (Egress, error) {
	return call[Egress](ctx, c, post("/project/api/egress/{project}/allow", project).json(in))
}

// SiteNetwork returns the site's network rules.
func (c *Client) SiteNetwork(ctx context.Context) (SiteNetwork, error) {
	return call[SiteNetwork](ctx, c, get("/project/api/egress/site"))
}

// UpdateSiteNetwork changes the site's network rules.
func (c *Client) UpdateSiteNetwork(ctx context.Context, in SiteNetworkInput) (SiteNetwork, error) {
	return call[SiteNetwork](ctx, c, patch("/project/api/egress/site").json(in))
}
