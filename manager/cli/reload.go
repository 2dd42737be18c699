//go:build linux

package cli

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"kiosc/manager/settings"
)

// levelFile is in a node's data directory and has the level that its log gets at the next SIGHUP. A running process
// can't see its settings change, so whoever sends the signal leaves the new level there.
const levelFile = "log-level"

// onHangUp calls f for each SIGHUP, which ends the process otherwise, until stop is called.
func onHangUp(f func()) (stop func()) {
	signals, done := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(signals, syscall.SIGHUP)
	go func() {
		defer close(done)
		for range signals {
			f()
		}
	}()
	return func() {
		signal.Stop(signals)
		close(signals)
		<-done
	}
}

// reloadLevel gives a log the level that was left for it, or else the one of its start.
func reloadLevel(v *settings.Values, level *slog.LevelVar, logger *slog.Logger) {
	next := v.LogLevel
	text, err := os.ReadFile(filepath.Join(v.DataDir, levelFile))
	if err == nil {
		err = next.UnmarshalText([]byte(strings.TrimSpace(string(text))))
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		logger.Error("cannot read the new log level", "error", err)
		return
	}
	logger.Info("log level changed", "level", next)
	level.Set(next)
}

func newConfigReload() *cobra.Command {
	cmd := &cobra.Command{
		Use: "reload", Short: "Reload the log level and TLS certificate of a node",
		Long: "Applies --log-level or KIOSC_LOG_LEVEL to a running manager or agent. A manager also reloads its TLS " +
			"certificate. All other settings need a restart. With the systemd units, \"systemctl reload\" runs this " +
			"command with the current environment file.",
	}
	cmd.AddCommand(newNodeReload("manager", settings.Manager), newNodeReload("agent", settings.Agent))
	return cmd
}

// mainPID is the variable with the node's process id in systemd's ExecReload.
const mainPID = "MAINPID"

func newNodeReload(use string, of settings.Program) *cobra.Command {
	v := settings.New(of)
	var pid int
	cmd := &cobra.Command{
		Use:     use,
		Short:   "Reload the settings of a running " + use,
		Args:    cobra.NoArgs,
		Example: "  systemctl reload kiosc-" + use + "\n  docker compose exec " + use + " kiosc config reload " + use + " --log-level debug --pid 1",
		RunE: func(*cobra.Command, []string) error {
			if pid == 0 {
				if _, err := fmt.Sscan(os.Getenv(mainPID), &pid); err != nil {
					return settings.Mistakes{"--pid is required. Specify the node's process ID"}
				}
			}
			file := filepath.Join(v.DataDir, levelFile)
			if err := os.WriteFile(file, []byte(v.LogLevel.String()), 0o600); err != nil {
				return fmt.Errorf("writing the log level for the node: %w", err)
			}
			if err := syscall.Kill(pid, syscall.SIGHUP); err != nil {
				return fmt.Errorf("sending SIGHUP to the node, process %d: %w", pid, err)
			}
			return nil
		},
	}
	uses(cmd, v, "KIOSC_DATA_DIR", "KIOSC_LOG_LEVEL")
	cmd.Flags().IntVar(&pid, "pid", 0, "process ID of the node (default $"+mainPID+", which systemd sets)")
	return cmd
}
