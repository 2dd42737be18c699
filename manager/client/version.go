package client

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"time"
)

// VersionHeader carries the manager's version in each response of an existing route to an authenticated caller.
const VersionHeader = "X-Kiosc-Version"

const (
	probeTimeout = 5 * time.Second
	maxProbeBody = 4 << 20
)

// ManagerVersion returns the manager's version for diagnostics, or "" if it cannot be determined. A legacy manager is
// older than 0.9.0 and lacks most of this API.
func (c *Client) ManagerVersion(ctx context.Context) (version string, legacy bool) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if version := c.legacyVersion(ctx); version != "" {
		return version, true
	}
	response, err := c.send(ctx, get("/project/api/users/current"))
	if rejected, ok := errors.AsType[*Error](err); ok {
		return rejected.ManagerVersion, false
	}
	if err != nil {
		return "", false
	}
	defer response.Body.Close()
	return response.Header.Get(VersionHeader), false
}

// legacyVersion uses the command API of managers before 0.9.0, whose admin socket serves nothing else.
func (c *Client) legacyVersion(ctx context.Context) string {
	response, err := c.send(ctx, post("/admin/api/cluster-status").json(struct{}{}))
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	var status struct {
		Self  string `json:"answered_by"`
		Nodes []struct{ ID, Version string }
	}
	if json.NewDecoder(io.LimitReader(response.Body, maxProbeBody)).Decode(&status) != nil {
		return ""
	}
	for _, node := range status.Nodes {
		if node.ID == status.Self {
			return node.Version
		}
	}
	return ""
}
