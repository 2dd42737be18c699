package matrix_test

import (
	"kiosc/manager/auth"
	"kiosc/manager/service/projects"
	"kiosc/manager/service/site"
)

// egressOperations leave all policies open and unlocked. TestEgress_Lock in manager/api covers the lock.
var egressOperations = []operation{
	{
		name:  "view an egress policy",
		right: auth.ViewContainer,
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Projects.Egress(a, c.place.id); return err },
		rest:  []string{"GET /project/api/egress/{project}"},
	},
	{
		name:  "change an egress policy",
		right: auth.ManageEgress,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Projects.SetEgress(c.ctx, a, c.place.id, projects.EgressChange{Policy: new("open")})
			return err
		},
		rest: []string{`PATCH /project/api/egress/{project} {"egress":"default"}`},
	},
	{
		name:  "allow a destination",
		right: auth.ManageEgress,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Projects.AllowEgress(c.ctx, a, c.place.id, "example.org")
			return err
		},
		rest: []string{`POST /project/api/egress/{project}/allow {"rule":"example.org"}`},
	},
	{
		name:  "view the site's network rules",
		right: auth.Administer,
		in:    once,
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Site.Network(a); return err },
		rest:  []string{"GET /project/api/egress/site"},
	},
	{
		name:  "change the site's network rules",
		right: auth.Administer,
		in:    once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Site.SetNetwork(c.ctx, a, site.NetworkChange{Egress: new("open")})
			return err
		},
		rest: []string{`PATCH /project/api/egress/site {"egress":"open"}`},
	},
}
