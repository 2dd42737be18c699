package matrix_test

import (
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service/operations"
	"kiosc/manager/service/sharing"
	"kiosc/manager/service/versions"
)

// removeVersions withdraws the versions of an app, and deletes it.
func (c *cell) removeVersions(app string) {
	publishing, err := c.Service.Operations.List(c.ctx, auth.Operator(),
		operations.Filter{Container: app, Kind: "publish"})
	require.NoError(c.T, err)
	for _, o := range publishing { // the form does not wait
		o, err := c.Service.Operations.Wait(c.ctx, auth.Operator(), o.ID, managertest.Patience)
		require.NoError(c.T, err)
		require.False(c.T, o.Active())
	}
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
		rest:  []string{"GET /containers/api/versions/{publishable}/plan"},
		pages: []string{"GET /containers/publish/{publishable}"},
	},
	{
		name:  "publish a version",
		right: auth.PublishVersion,
		sees:  auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Versions.Publish(c.ctx, a, c.id("publishable"), versions.Input{Name: "v2"}, nil)
			return err
		},
		rest:  []string{`POST /containers/api/versions/{publishable} {"name":"v2"}`},
		pages: []string{"POST /containers/publish/{publishable} name=v2"},
	},
	{
		name:  "list an app's versions",
		right: auth.ViewContainer,
		sees:  auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Versions.List(a, c.id("publishable"))
			return err
		},
		rest:  []string{"GET /containers/api/versions/{publishable}"},
		pages: []string{"GET /containers/versions/{publishable}"},
	},
	{
		name:  "list a project's versions",
		right: auth.ViewContainer,
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Versions.ListIn(a, c.place.id); return err },
		rest:  []string{"GET /containers/api/versions/project/{project}"},
		pages: []string{"GET /containers/published/{project}"},
	},
	{
		name:  "show a version",
		right: auth.ViewContainer,
		sees:  auth.ViewContainer,
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Versions.Get(a, c.id("version")); return err },
		rest:  []string{"GET /containers/api/version/{version}", "GET /containers/api/public/{version}"},
	},
	{
		name:  "withdraw a version",
		right: auth.WithdrawVersion,
		sees:  auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Versions.Withdraw(c.ctx, a, c.id("version"), "")
			return err
		},
		rest:  []string{"POST /containers/api/version/{version}/withdraw {}"},
		pages: []string{"GET /containers/withdraw/{version}", "POST /containers/withdraw/{version} reason=a"},
	},
	{
		name:  "make a version public",
		right: auth.MakePublic,
		sees:  auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Sharing.MakePublic(c.ctx, a, c.id("version"), sharing.PublicInput{MaxVisitors: 1})
			return err
		},
		rest:  []string{"PUT /containers/api/public/{version} {}"},
		pages: []string{"GET /containers/public/{version}", "POST /containers/public/{version} max_visitors=1"},
	},
	{
		name:  "make a version private",
		right: auth.MakePublic,
		sees:  auth.ViewContainer,
		call:  func(c *cell, a auth.Actor) error { return c.Service.Sharing.MakePrivate(c.ctx, a, c.id("version")) },
		rest:  []string{"DELETE /containers/api/public/{version}"},
		pages: []string{"POST /containers/private/{version}"},
	},
	{
		name:  "list the public versions",
		right: auth.Administer,
		in:    once,
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Sharing.AllPublic(a); return err },
		rest:  []string{"GET /containers/api/public-versions"},
		pages: []string{"GET /kioscadmin/overview/public-versions"},
	},
}
