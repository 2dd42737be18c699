package matrix_test

import (
	"time"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/versions"
)

// removeVersions withdraws the versions of an app, and deletes it.
func (c *cell) removeVersions(app string) {
	var ids []string
	c.View(func(tx *state.Tx) error {
		ids = tx.VersionIDsOf(app)
		return nil
	})
	for _, id := range ids {
		if _, there := c.Read(id); there {
			c.Do(&state.VersionWithdrawn{ID: id, User: "root", At: time.Now().UTC()})
		}
	}
	c.remove(app)
}

var versionOperations = []operation{
	{
		name:  "plan a version",
		right: auth.PublishVersion,
		sees:  auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Versions.Plan(a, c.id("publishable"), versions.Input{})
			return err
		},
		rest: []string{"GET /containers/api/versions/{publishable}/plan"},
	},
	{
		name:  "publish a version",
		right: auth.PublishVersion,
		sees:  auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Versions.Publish(c.ctx, a, c.id("publishable"), versions.Input{Name: "v2"}, nil)
			return err
		},
		rest: []string{`POST /containers/api/versions/{publishable} {"name":"v2"}`},
	},
	{
		name:  "list an app's versions",
		right: auth.ViewContainer,
		sees:  auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Versions.List(a, c.id("publishable"))
			return err
		},
		rest: []string{"GET /containers/api/versions/{publishable}"},
	},
	{
		name:  "list a project's versions",
		right: auth.ViewContainer,
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Versions.ListIn(a, c.place.id); return err },
		rest:  []string{"GET /containers/api/versions/project/{project}"},
	},
	{
		name:  "show a version",
		right: auth.ViewContainer,
		sees:  auth.ViewContainer,
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Versions.Get(a, c.id("version")); return err },
		rest:  []string{"GET /containers/api/version/{version}"},
	},
	{
		name:  "withdraw a version",
		right: auth.WithdrawVersion,
		sees:  auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Versions.Withdraw(c.ctx, a, c.id("version"), "")
			return err
		},
		rest: []string{"POST /containers/api/version/{version}/withdraw {}"},
	},
}
