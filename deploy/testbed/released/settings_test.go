package released_test

import (
	"testing"

	"github.com/spf13/pflag"

	"kiosc/deploy/testbed/released"
	"kiosc/manager/settings"
)

func TestReleased_Settings(t *testing.T) {
	list := released.List{}
	for name, program := range map[string]settings.Program{
		"manager": settings.Manager,
		"agent":   settings.Agent,
		"dev":     settings.Dev,
		"command": settings.Command,
	} {
		values := settings.New(program)
		values.Use(pflag.NewFlagSet("", pflag.ContinueOnError))
		for _, s := range values.Shown() {
			list.Add("variables", s.Variable, name, released.If(s.Title != "", "runtime"))
		}
	}
	released.Check(t, "settings", list)
}
