package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"kiosc/cluster/pki"
	"kiosc/cluster/wire"
)

// managersFile has the managers as they were last told, so that a restart doesn't depend on the addresses in the
// settings.
const managersFile = "managers.json"

const managersVersion = 1

type managersJSON struct {
	Version  int                   `json:"version"`
	Managers []wire.ManagerAddress `json:"managers"`
}

// loadManagers returns none where the file is missing or can't be used: the settings' addresses do as well.
func loadManagers(dir string, logger *slog.Logger) []wire.ManagerAddress {
	raw, err := os.ReadFile(filepath.Join(dir, managersFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	var file managersJSON
	if err == nil {
		err = json.Unmarshal(raw, &file)
	}
	if err == nil && file.Version != managersVersion {
		err = fmt.Errorf("unsupported version %d", file.Version)
	}
	if err != nil {
		logger.Warn("ignoring the saved list of managers", "file", managersFile, "error", err)
		return nil
	}
	return file.Managers
}

func saveManagers(dir string, managers []wire.ManagerAddress) error {
	raw, err := json.Marshal(managersJSON{Version: managersVersion, Managers: managers})
	if err != nil {
		return fmt.Errorf("encoding the list of managers: %w", err)
	}
	return pki.WriteFile(filepath.Join(dir, managersFile), raw)
}

// ErrNoManagers says that an agent doesn't know where any manager is.
var ErrNoManagers = errors.New("this agent's list of managers is missing or damaged. Start it with --join and the " +
	"host:port of a manager's cluster port; it keeps its identity and its instances")

// CheckManagers fails with ErrNoManagers where neither the settings nor the data directory name a manager.
func CheckManagers(dir string, settings []string, logger *slog.Logger) error {
	if len(settings) == 0 && len(loadManagers(dir, logger)) == 0 {
		return ErrNoManagers
	}
	return nil
}
