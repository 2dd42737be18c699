package cli

import (
	"errors"
	"slices"

	"kiosc/manager/settings"
)

// The exit codes. Service managers start a node again after exitFailed only; see the units in deploy/systemd.
const (
	exitFailed = 1
	// exitUsage says that an argument, a flag or a setting is missing, unknown or can't be read. Nothing was begun.
	exitUsage = 2
	// exitStuck says that the node can't go on until somebody has done what its last line says.
	exitStuck = 3
	// exitUnwell says that a cluster or node that was to be checked is not as it should be.
	exitUnwell = 4
)

// wrongUsage says what is wrong with the arguments of a command that has not begun anything.
type wrongUsage string

func (w wrongUsage) Error() string { return string(w) }

func exitCode(err error) int {
	switch {
	case errors.As(err, new(settings.Mistakes)), errors.As(err, new(wrongUsage)):
		return exitUsage
	case errors.As(err, new(unwell)), errors.As(err, new(notReady)), errors.As(err, new(incompleteImport)):
		return exitUnwell
	}
	if slices.ContainsFunc(stuck, func(cause error) bool { return errors.Is(err, cause) }) {
		return exitStuck
	}
	return exitFailed
}

// notReady is why a node runs and can't do its work.
type notReady string

func (n notReady) Error() string { return string(n) }
