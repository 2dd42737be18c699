package matrix_test

import (
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service/operations"
)

// choreOperations concern long-running work, of which managertest.Chores is a kind. The rules for requesters and for
// other subjects depend on more than a role; see the tests of package operations.
var choreOperations = []operation{
	{
		name:  "list a project's operations",
		right: auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Operations.List(c.ctx, a, operations.Filter{Project: c.place.id})
			return err
		},
		only:  members, // the others may have personal volumes here
		rest:  []string{"GET /operations/api/list?project={project}"},
		pages: []string{"GET /operations/project/{project}", "GET /follow/operations/project/{project}"},
	},
	{
		name:  "list all operations",
		right: auth.Administer,
		in:    once,
		pages: []string{"GET /kioscadmin/overview/operations", "GET /follow/kioscadmin/overview/operations"},
	},
	{
		name:  "see an operation",
		right: auth.ViewContainer,
		sees:  auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Operations.Get(c.ctx, a, c.id("chore"))
			return err
		},
		rest:  []string{"GET /operations/api/detail/{chore}"},
		pages: []string{"GET /operations/detail/{chore}", "GET /follow/operations/detail/{chore}"},
	},
	{
		name:  "cancel an operation",
		right: auth.StopContainer,
		sees:  auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Operations.Cancel(c.ctx, a, c.id("chore"))
			return err
		},
		rest:  []string{"POST /operations/api/cancel/{chore}"},
		pages: []string{"POST /operations/cancel/{chore}"},
	},
}

func (c *cell) chore() string {
	return c.chores.Start(state.User{}, managertest.OnContainer(c.place.id, c.id("container")))
}
