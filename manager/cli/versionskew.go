package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

const (
	// versionHeader is on each response of a route that exists, once the caller is authenticated.
	versionHeader = "X-Kiosc-Version"
	probeTimeout  = 5 * time.Second
	maxProbeBody  = 4 << 20
)

// explainSkew adds both versions to err if the manager may have rejected the request because it is another version.
func (c *client) explainSkew(ctx context.Context, response *http.Response, err error) error {
	manager := response.Header.Get(versionHeader)
	unknownRoute := response.StatusCode == http.StatusNotFound && manager == ""
	if !unknownRoute && !refusedWith(err, http.StatusMethodNotAllowed, http.StatusNotAcceptable) {
		return err
	}
	if manager == "" {
		manager = c.managerVersion(ctx)
	}
	// All builds without a version number are called dev, so two of them can differ.
	if manager == "" || manager == Version && Version != "dev" {
		return err
	}
	return fmt.Errorf("%w\n  This command is version %s and the manager is version %s, which may not support the "+
		"request. Use the manager's kiosc binary, or finish the upgrade and restart the manager",
		err, version(), plain(manager))
}

// managerVersion is empty if the manager does not report its version.
func (c *client) managerVersion(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if legacy := c.legacyManagerVersion(ctx); legacy != "" {
		return legacy + " (older than 0.9.0)"
	}
	response, err := c.roundTrip(ctx, http.MethodGet, "/project/api/users/current", "", nil)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	return response.Header.Get(versionHeader)
}

// legacyManagerVersion uses the command API of managers before 0.9.0, whose admin socket serves nothing else.
func (c *client) legacyManagerVersion(ctx context.Context) string {
	response, err := c.roundTrip(ctx, http.MethodPost, "/admin/api/cluster-status", "application/json",
		strings.NewReader("{}"))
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
