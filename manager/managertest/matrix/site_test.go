package matrix_test

import (
	"errors"
	"strings"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/people"
	"kiosc/manager/service/projects"
	"kiosc/manager/service/site"
)

var siteOperations = []operation{
	{name: "find users", right: auth.ListContainers, in: once,
		call: func(c *cell, a auth.Actor) error { _, err := c.Service.People.Find(a); return err },
		rest: []string{"GET /project/api/users/list", "GET /project/api/users/{root}"}},
	{name: "make a token", right: auth.ManageTokens, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, _, err := c.Service.People.CreateToken(c.ctx, a, people.TokenInput{})
			return err
		},
		rest:  []string{"POST /api/auth/login/"},
		pages: []string{"GET /tokens/", "GET /tokens/create", "POST /tokens/create label=x&ttl=1&scope=read"}},
	{name: "create at the top", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Projects.Create(c.ctx, a, projects.Input{Title: new(title()), Type: state.TypeProject})
			return err
		},
		rest:  []string{`POST /project/api/create {"title":"{n}","type":"CATEGORY"}`},
		pages: []string{"GET /project/create", "POST /project/create title={n}&type=CATEGORY"}},
	{name: "see all users", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.People.Users(a)
			if err == nil {
				_, err = c.Service.People.User(a, c.id("root"))
			}
			return err
		},
		rest:  []string{"GET /kioscadmin/api/users/list"},
		pages: []string{"GET /kioscadmin/overview/users"}},
	{name: "see a user's roles", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Projects.RolesOf(a, c.id("root"))
			return err
		},
		pages: []string{"GET /kioscadmin/users/detail/{root}"}},
	{name: "see a user's sessions", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error { _, err := c.Service.People.SessionsOf(a, c.id("root")); return err }},
	{name: "log a user out everywhere", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.People.LogOutUser(c.ctx, a, c.id("stranger"))
			return err
		},
		rest:  []string{"POST /kioscadmin/api/users/logout/{stranger}"},
		pages: []string{"POST /kioscadmin/users/logout/{stranger}"}},
	{name: "revoke a user's API token", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			return c.Service.People.DeleteTokenOf(c.ctx, a, c.id("stranger"), c.id("stranger token"))
		},
		pages: []string{"POST /kioscadmin/users/revoke/{stranger}/{stranger token}"}},
	{name: "see the backups", right: auth.Administer, in: once,
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Site.BackupStatus(c.ctx, a); return err },
		pages: []string{"GET /kioscadmin/overview/backups"}},
	{name: "create a user", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.People.CreateUser(c.ctx, a, client.AccountInput{Name: title()})
			return err
		},
		rest:  []string{`POST /kioscadmin/api/users/create {"username":"{n}"}`},
		pages: []string{"GET /kioscadmin/users/create", "POST /kioscadmin/users/create username={n}&is_active=true"}},
	{name: "change a user", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.People.ChangeUser(c.ctx, a, client.AccountInput{
				Name:     c.id("stranger name"),
				FullName: new("New Name"),
			})
			return err
		},
		rest: []string{`PATCH /kioscadmin/api/users/update/{stranger} {"name":"New Name"}`},
		pages: []string{"GET /kioscadmin/users/update/{stranger}", "POST /kioscadmin/users/update/{stranger} " +
			"name=x&is_active=true",
			"POST /kioscadmin/users/password/{stranger}"}},
	{
		name:  "see all quotas",
		right: auth.Administer,
		in:    once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Projects.Quotas(a)
			if err == nil {
				_, err = c.Service.Projects.SiteQuota(a)
			}
			return err
		},
		rest: []string{"GET /containers/api/quota/site", "GET /containers/api/quota/list"},
		pages: []string{"GET /kioscadmin/overview/quotas", "GET /kioscadmin/quota/site",
			"GET /kioscadmin/quota/{project}"},
	},
	{name: "set a quota", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Projects.SetQuota(c.ctx, a, c.place.id, spec.QuotaChange{})
			return err
		},
		rest: []string{`PATCH /containers/api/quota/site {"running":null}`,
			`PATCH /containers/api/quota/{project} {"running":null}`},
		pages: []string{"POST /kioscadmin/quota/site running=", "POST /kioscadmin/quota/{project} running="}},
	{name: "see which images are allowed", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error { _, err := c.Service.Images.ImageAllowList(a); return err },
		rest: []string{"GET /containers/api/image-allow-list"}, pages: []string{"GET /kioscadmin/overview/images"}},
	{name: "update the image allowlist", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Images.SetImageAllowList(c.ctx, a, nil, nil)
			return err
		},
		rest:  []string{`PUT /containers/api/image-allow-list {"patterns":[]}`},
		pages: []string{"POST /kioscadmin/image-allow-list patterns="}},
	{name: "set the logo", right: auth.Administer, in: once,
		call:  func(c *cell, a auth.Actor) error { return c.Service.Site.SetLogo(c.ctx, a, strings.NewReader(dot)) },
		pages: []string{"GET /kioscadmin/overview/logo", "POST /kioscadmin/overview/logo file:image=png"}},
	{name: "remove the logo", right: auth.Administer, in: once,
		call:  func(c *cell, a auth.Actor) error { return c.Service.Site.RemoveLogo(c.ctx, a) },
		pages: []string{"POST /kioscadmin/logo/remove"}},
	{name: "see data mounts", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Data.DataMount(a, c.id("data mount"))
			return err
		},
		rest: []string{"GET /kioscadmin/api/data-mounts/list",
			"GET /kioscadmin/api/data-mounts/retrieve/{data mount}"},
		pages: []string{"GET /kioscadmin/overview/data-mounts", "GET /kioscadmin/data-mounts/update/{data mount}"}},
	{name: "define a data mount", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Data.SetDataMount(c.ctx, a, title(), client.DataMountInput{Source: "/srv/data"})
			return err
		},
		rest: []string{`PUT /kioscadmin/api/data-mounts/set/{n} {"source":"/srv/data"}`},
		pages: []string{"GET /kioscadmin/data-mounts/create",
			"POST /kioscadmin/data-mounts/create name={n}&source=/srv/data",
			"POST /kioscadmin/data-mounts/update/{data mount} source=/srv/data"}},
	{name: "give a data mount", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			return c.Service.Data.GiveDataMount(c.ctx, a, c.id("data mount"), c.place.id)
		},
		rest:  []string{`POST /kioscadmin/api/data-mounts/give/{data mount} {"project":"{project}"}`},
		pages: []string{"POST /kioscadmin/data-mounts/give/{data mount} project={project}"}},
	{name: "take a data mount", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			return c.Service.Data.TakeDataMount(c.ctx, a, c.id("data mount"), "", false)
		},
		rest:  []string{`POST /kioscadmin/api/data-mounts/take/{data mount} {"all_projects":true}`},
		pages: []string{"POST /kioscadmin/data-mounts/take/{data mount} all=true"}},
	{name: "remove a data mount", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			return c.Service.Data.RemoveDataMount(c.ctx, a, c.id("data mount"), false)
		},
		rest:  []string{"DELETE /kioscadmin/api/data-mounts/delete/{data mount}"},
		pages: []string{"POST /kioscadmin/data-mounts/remove/{data mount}"}},
	{name: "see the settings", right: auth.Administer, in: once,
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Site.Settings(a); return err },
		rest:  []string{"GET /kioscadmin/api/settings/list"},
		pages: []string{"GET /kioscadmin/overview/settings", "GET /kioscadmin/settings/KIOSC_SESSION_IDLE"}},
	{name: "set the site's settings", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error { _, err := c.Service.Site.SetSettings(c.ctx, a, nil); return err },
		rest: []string{`PATCH /kioscadmin/api/settings/update {"settings":{}}`},
		pages: []string{"POST /kioscadmin/settings/KIOSC_SESSION_IDLE value=1h",
			"POST /kioscadmin/overview/settings KIOSC_SESSION_IDLE=1h"}},
	{name: "see periodic tasks", right: auth.Administer, in: once,
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Site.Tasks(c.ctx, a); return err },
		rest:  []string{"GET /kioscadmin/api/tasks/list"},
		pages: []string{"GET /kioscadmin/overview/tasks"}},
	{name: "run a task", right: auth.Administer, in: once,
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Site.RunTask(c.ctx, a, "check"); return err },
		rest:  []string{"POST /kioscadmin/api/tasks/run/{task}"},
		pages: []string{"POST /kioscadmin/task/check", "POST /kioscadmin/backups/create"}},
	{
		name:  "see the containers of one's projects",
		right: auth.ListContainers,
		in:    once,
		pages: []string{"GET /containerlist/", "GET /follow/containerlist/", "GET /apps/", "GET /follow/apps/"},
	},
	{name: "see all containers and nodes", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Site.ClusterStatus(a)
			if err == nil {
				_, err = c.Service.Site.Topology(a)
			}
			return err
		},
		rest: []string{"GET /kioscadmin/api/cluster", "GET /kioscadmin/api/nodes/retrieve/{node}"},
		pages: []string{"GET /kioscadmin/overview", "GET /kioscadmin/overview/containers",
			"GET /follow/kioscadmin/overview/containers",
			"GET /kioscadmin/overview/topology", "GET /follow/kioscadmin/overview/topology",
			"GET /kioscadmin/node/detail/{node}", "GET /follow/kioscadmin/node/detail/{node}",
			"GET /kioscadmin/overview/nodes", "GET /kioscadmin/overview/docker",
			"GET /kioscadmin/overview/not-in-kiosc"}},
	{name: "run the site's checks", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, run := c.Service.Checks.Run(c.ctx, a)
			_, acceptable := c.Service.Checks.Acceptable(c.ctx, a, "single-manager", "")
			return errors.Join(run, acceptable)
		},
		rest:  []string{"GET /kioscadmin/api/checks"},
		pages: []string{"GET /kioscadmin/checks/accept/{check}"}},
	{name: "accept and reopen a risk", right: auth.Administer, in: once, conflicts: true,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Checks.Accept(c.ctx, a, "single-manager", client.AcceptInput{Reason: "A test site."})
			return errors.Join(err, c.Service.Checks.Reopen(c.ctx, a, "single-manager", ""))
		},
		rest: []string{`POST /kioscadmin/api/checks/accept/{check} {"reason":"A test site."}`,
			`POST /kioscadmin/api/checks/reopen/{check} {}`},
		pages: []string{"POST /kioscadmin/checks/accept/{check} reason=Test",
			"POST /kioscadmin/checks/reopen/{check}"}},
	{name: "see what Docker hosts have", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error { _, err := c.Service.Site.Docker(c.ctx, a, true); return err },
		rest: []string{"GET /containers/api/docker", "GET /containers/api/docker/{node}"}},
	{name: "remove from a Docker host", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Site.RemoveFromDocker(c.ctx, a, c.id("node"),
				site.PruneSelection{Volumes: []string{"gone"}}, true)
			return err
		},
		rest: []string{`POST /containers/api/docker/{node}/remove {"volumes":["gone"]}`},
		pages: []string{"GET /kioscadmin/docker/remove/{node}?volume=gone",
			"POST /kioscadmin/docker/remove/{node} volume=gone"}},
	{name: "drain and activate a Docker host", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Site.DrainNode(c.ctx, a, c.id("node"), 0)
			if err == nil {
				_, err = c.Service.Site.ActivateNode(c.ctx, a, c.id("node"))
			}
			return err
		},
		rest: []string{`POST /kioscadmin/api/nodes/drain/{node} {"deadline":60}`,
			"POST /kioscadmin/api/nodes/activate/{node}"},
		pages: []string{"POST /kioscadmin/node/drain/{node}", "POST /kioscadmin/node/activate/{node}"}},
	{
		name:  "see what a Docker host's containers use",
		right: auth.Administer,
		sees:  auth.Administer,
		in:    once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.NodeUsage(c.ctx, a, c.id("node"))
			return err
		},
		rest:  []string{"GET /containers/api/stats/node/{node}"},
		pages: []string{"GET /containers/ajax/figures/node/{node}"},
	},
}

// clusterOperations are those of administrators that have no page.
var clusterOperations = []operation{
	{name: "label a node", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Site.LabelNode(c.ctx, a, c.id("node"), map[string]string{"gpu": "true"}, nil)
			return err
		},
		rest: []string{`POST /kioscadmin/api/nodes/label/{node} {"set":{"gpu":"true"}}`}},
	{name: "say which managers vote", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Site.PromoteManager(c.ctx, a, c.id("manager"))
			if err == nil {
				_, err = c.Service.Site.DemoteManager(c.ctx, a, c.id("manager"))
			}
			return err
		},
		rest: []string{"POST /kioscadmin/api/nodes/promote/{manager}", "POST /kioscadmin/api/nodes/demote/{manager}"}},
	{name: "remove a node", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error { return c.Service.Site.RemoveNode(c.ctx, a, c.id("manager"), false) },
		rest: []string{"DELETE /kioscadmin/api/nodes/delete/{manager}"}},
	{name: "read and make join tokens", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Site.JoinToken(c.ctx, a, "agent", false)
			return err
		},
		rest: []string{`POST /kioscadmin/api/cluster/join-token/{node role} {"rotate":true}`}},
	{name: "reconnect managers", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error { _, err := c.Service.Site.Reconnect(c.ctx, a, nil); return err },
		rest: []string{`POST /kioscadmin/api/cluster/reconnect {"addresses":[]}`}},
	{name: "rotate the cluster's CA or key", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Site.Rotate(c.ctx, a, site.RotateInput{Of: state.RotateKey})
			return err
		},
		rest: []string{`POST /kioscadmin/api/cluster/rotate {"of":"key"}`}},
	{name: "manage the content store", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, status := c.Service.Site.Store(c.ctx, a)
			_, job := c.Service.Site.StoreJob(c.ctx, a, "job")
			_, verify := c.Service.Site.VerifyStore(c.ctx, a, false)
			_, migrate := c.Service.Site.MigrateStore(c.ctx, a, "")
			_, reset := c.Service.Site.ResetStore(c.ctx, a)
			return errors.Join(status, job, verify, migrate, reset)
		},
		rest: []string{"GET /kioscadmin/api/store", "GET /kioscadmin/api/store/jobs/{manager}",
			`POST /kioscadmin/api/store/verify {}`, `POST /kioscadmin/api/store/migrate {}`,
			"POST /kioscadmin/api/store/reset"}},
	{name: "make a backup", right: auth.Administer, in: once, conflicts: true,
		call: func(c *cell, a auth.Actor) error {
			request := site.BackupRequest{Passphrase: "a long passphrase", Confirm: true}
			b, err := c.Service.Site.Backup(c.ctx, a, request)
			_, concerns := c.Service.Site.BackupConcerns(a)
			_, _, failed := c.Service.Site.BackedUp(a, nil)
			return errors.Join(err, concerns, failed,
				c.Service.Site.ConfirmBackup(c.ctx, a, client.BackupResult{ID: b.ID}))
		},
		rest: []string{`POST /kioscadmin/api/backup?confirm=true {"passphrase":"a long passphrase"}`,
			`POST /kioscadmin/api/backup/result {"id":"unknown"}`}},
	{
		name:  "remove what has exited, stop everything",
		right: auth.Administer,
		in:    once,
		only:  []string{"owner", "nobody"},
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Apps.StopAll(c.ctx, a); return err },
		rest: []string{`POST /kioscadmin/api/containers/remove-stopped {"remove":true}`,
			"POST /kioscadmin/api/containers/stop-all"},
	},
	{name: "list what has exited", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error { _, err := c.Service.Apps.RemoveStopped(c.ctx, a, false); return err },
		rest: []string{`POST /kioscadmin/api/containers/remove-stopped {"remove":false}`}},
	{name: "see a user's API tokens", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.People.TokensOf(a, c.id("stranger"))
			return err
		},
		rest: []string{"GET /kioscadmin/api/tokens/list/{stranger}"}},
	{name: "make and delete a user's API token", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.People.CreateTokenOf(c.ctx, a, c.id("stranger"), people.TokenInput{Name: "x"})
			return err
		},
		rest: []string{`POST /kioscadmin/api/tokens/create/{stranger} {"name":"x"}`, "DELETE " +
			"/kioscadmin/api/tokens/delete/{stranger}/{stranger token}"}},
	{name: "bind an LDAP user", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.People.BindUsers(c.ctx, a, client.BindInput{Name: c.id("former user")})
			return err
		},
		rest: []string{`POST /kioscadmin/api/users/bind {"username":"{former user}"}`},
		pages: []string{"GET /kioscadmin/users/bind/{former user}", "POST /kioscadmin/users/bind/{former user}",
			"POST /kioscadmin/users/bind-all"}},
	{name: "retire an LDAP user", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.People.RetireUser(c.ctx, a, c.id("former user"))
			return err
		},
		rest:  []string{"POST /kioscadmin/api/users/retire/{former user}"},
		pages: []string{"POST /kioscadmin/users/retire/{former user}"}},
	{name: "forget who somebody is at the OpenID provider", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.People.RelinkUsers(c.ctx, a, client.RelinkInput{Name: c.id("stranger name")})
			return err
		},
		rest: []string{`POST /kioscadmin/api/users/relink {"username":"{stranger name}"}`}},
}

// remoteOperations are those on remote sites.
var remoteOperations = []operation{
	{name: "see remote sites", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Upstream.Targets(a)
			if err == nil {
				_, _, err = c.Service.Upstream.Target(a, c.id("site"))
			}
			if err == nil {
				_, err = c.Service.Upstream.Status(c.ctx, a)
			}
			return err
		},
		rest: []string{"GET /kioscadmin/api/remote-sites/list", "GET /kioscadmin/api/remote-sites/retrieve/{site}",
			"GET /kioscadmin/api/upstream"},
		pages: []string{"GET /kioscadmin/overview/remote", "GET /kioscadmin/remote/site/{site}"}},
	{name: "change remote sites", right: auth.Administer, in: once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Upstream.GiveProjects(c.ctx, a, c.id("site"), client.RemoteAccessInput{All: new(false)})
			return err
		},
		rest: []string{`POST /kioscadmin/api/remote-sites/create {"name":"{n}","url":"https://kiosc.example.org"}`,
			`POST /kioscadmin/api/remote-sites/give/{site} {"all":false}`,
			`PUT /kioscadmin/api/upstream {"name":"{n}","url":"https://sodar.example.org","secret":"s"}`,
			`POST /kioscadmin/api/upstream/release {"projects":[]}`}, // all would be those of walks beside this one
		pages: []string{"POST /kioscadmin/remote/add name={n}&url=https://kiosc.example.org",
			"POST /kioscadmin/remote/site/{site}",
			"POST /kioscadmin/remote/upstream name={n}&url=https://sodar.example.org&secret=s",
			"POST /kioscadmin/remote/upstream/remove",
			"POST /kioscadmin/remote/sync"}},
	{name: "remove a remote site", right: auth.Administer, in: once,
		call:  func(c *cell, a auth.Actor) error { return c.Service.Upstream.RemoveTarget(c.ctx, a, c.id("site")) },
		rest:  []string{"DELETE /kioscadmin/api/remote-sites/delete/{site}"},
		pages: []string{"POST /kioscadmin/remote/remove/{site}"}},
	{
		name:  "sync with an upstream site, of which there is none",
		right: auth.Administer,
		in:    once,
		only:  []string{"owner", "nobody"},
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Upstream.Sync(c.ctx, a); return err },
		rest:  []string{"POST /kioscadmin/api/upstream/sync"},
	},
}
