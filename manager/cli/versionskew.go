package cli

import (
	"context"
	"fmt"
	"net/http"

	"kiosc/manager/client"
)

// explainSkew adds both versions to err if the manager may have rejected the request because it is another version.
func (c *connection) explainSkew(ctx context.Context, err *client.Error) error {
	manager := err.ManagerVersion
	unknownRoute := err.StatusCode == http.StatusNotFound && manager == ""
	if !unknownRoute && !client.HasStatus(err, http.StatusMethodNotAllowed, http.StatusNotAcceptable) {
		return err
	}
	if manager == "" {
		var legacy bool
		if manager, legacy = c.ManagerVersion(ctx); legacy {
			manager += " (older than 0.9.0)"
		}
	}
	// All builds without a version number are called dev, so two of them can differ.
	if manager == "" || manager == Version && Version != "dev" {
		return err
	}
	return fmt.Errorf("%w\n  This command is version %s and the manager is version %s, which may not support the "+
		"request. Use the manager's kiosc binary, or finish the upgrade and restart the manager",
		err, version(), plain(manager))
}
