package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/site"
)

// registerCluster adds the addresses of the cluster, its nodes and its backups. A node is named by its id, the first
// characters of that, or its name.
func (a *API) registerCluster(api fiber.Router) {
	post := func(path, summary string, h handler, in any, needs ...string) {
		a.route(api, path, adminMedia, methods{fiber.MethodPost: h}).
			post(about{summary: summary, right: auth.Administer, in: in, needs: needs, out: client.NodeStatus{}})
	}
	a.route(api, "/cluster", adminMedia, reading(answer(a.showCluster))).
		get(about{
			summary: "Show the status of the cluster and its nodes",
			right:   auth.Administer,
			out:     client.ClusterStatus{},
		})
	a.route(api, "/cluster/reconnect", adminMedia, methods{fiber.MethodPost: answer(a.reconnect)}).
		post(about{
			summary: "Reconnect to the other managers after all their addresses have changed",
			right:   auth.Administer,
			in:      client.ReconnectInput{},
			needs:   []string{"addresses"},
			out:     client.ReconnectResult{},
		})
	a.route(api, "/cluster/rotate", adminMedia, methods{fiber.MethodPost: answer(a.rotate)}).
		post(about{summary: "Rotate the cluster's certificate authority or key, or show the rotation in " +
			"progress", right: auth.Administer,
			in: client.RotateInput{}, needs: []string{"of"}, out: client.RotationStatus{}})
	a.route(api, "/cluster/join-token/:role", adminMedia, methods{fiber.MethodPost: answer(a.joinToken)}).
		post(about{
			summary: "Show or rotate the join token for managers or agents",
			right:   auth.Administer,
			in:      client.JoinTokenInput{},
			out:     client.Secret{},
		})
	a.registerBackups(api)
	a.route(api, "/nodes/retrieve/:node", adminMedia, reading(answer(a.showNode))).
		get(about{
			summary: "Show a node and its containers",
			right:   auth.Administer,
			out:     client.NodeStatus{},
		})
	a.route(api, "/nodes/delete/:node", adminMedia, methods{fiber.MethodDelete: a.removeNode}).
		del(about{
			summary: "Permanently remove a node from the cluster",
			right:   auth.Administer,
			status:  fiber.StatusNoContent,
			query: []query{{"force", "boolean", "Remove the Docker host even if it has running containers or " +
				"volumes."}},
		})
	a.registerStore(api)
	a.registerChecks(api)
	post("/nodes/drain/:node", "Drain a Docker host", answer(a.drainNode), client.DrainInput{})
	post("/nodes/activate/:node", "Reactivate a drained Docker host", answer(a.activateNode), nil)
	post("/nodes/label/:node", "Set or remove node labels", answer(a.labelNode), client.LabelInput{})
	post("/nodes/promote/:node", "Promote a manager to voter", answer(a.promoteManager), nil)
	post("/nodes/demote/:node", "Demote a manager to non-voter", answer(a.demoteManager), nil)
}

func (a *API) showCluster(_ *fiber.Ctx, actor auth.Actor) (client.ClusterStatus, error) {
	return english[client.ClusterStatus](a.service.Site.ClusterStatus(actor))
}

func (a *API) reconnect(c *fiber.Ctx, actor auth.Actor) (out client.ReconnectResult, err error) {
	in, err := body[client.ReconnectInput](c, "addresses")
	if err != nil {
		return out, err
	}
	return a.service.Site.Reconnect(c.UserContext(), actor, in.Addresses)
}

func (a *API) rotate(c *fiber.Ctx, actor auth.Actor) (out client.RotationStatus, err error) {
	in, err := body[client.RotateInput](c, "of")
	if err != nil {
		return out, err
	}
	return a.service.Site.Rotate(c.UserContext(), actor, site.RotateInput{
		Of:         state.RotationOf(in.Of),
		Overlap:    seconds(in.Overlap),
		LeftBehind: in.LeaveBehind,
	})
}

func (a *API) joinToken(c *fiber.Ctx, actor auth.Actor) (out client.Secret, err error) {
	in, err := body[client.JoinTokenInput](c)
	if err != nil {
		return out, err
	}
	out.Token, err = a.service.Site.JoinToken(c.UserContext(), actor, named(c, "role"), in.Rotate)
	return out, err
}

func (a *API) showNode(c *fiber.Ctx, actor auth.Actor) (client.NodeStatus, error) {
	return english[client.NodeStatus](a.service.Site.Node(actor, named(c, "node")))
}

func (a *API) removeNode(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Site.RemoveNode(c.UserContext(), actor, named(c, "node"), c.QueryBool("force")))
}

func (a *API) drainNode(c *fiber.Ctx, actor auth.Actor) (out client.NodeStatus, err error) {
	in, err := body[client.DrainInput](c)
	if err != nil {
		return out, err
	}
	return english[client.NodeStatus](a.service.Site.DrainNode(c.UserContext(), actor, named(c, "node"),
		seconds(in.Deadline)))
}

func (a *API) activateNode(c *fiber.Ctx, actor auth.Actor) (client.NodeStatus, error) {
	return english[client.NodeStatus](a.service.Site.ActivateNode(c.UserContext(), actor, named(c, "node")))
}

func (a *API) labelNode(c *fiber.Ctx, actor auth.Actor) (out client.NodeStatus, err error) {
	in, err := body[client.LabelInput](c)
	if err != nil {
		return out, err
	}
	return english[client.NodeStatus](a.service.Site.LabelNode(c.UserContext(), actor, named(c, "node"), in.Set,
		in.Remove))
}

func (a *API) promoteManager(c *fiber.Ctx, actor auth.Actor) (client.NodeStatus, error) {
	return english[client.NodeStatus](a.service.Site.PromoteManager(c.UserContext(), actor, named(c, "node")))
}

func (a *API) demoteManager(c *fiber.Ctx, actor auth.Actor) (client.NodeStatus, error) {
	return english[client.NodeStatus](a.service.Site.DemoteManager(c.UserContext(), actor, named(c, "node")))
}
