package api

import (
	"bufio"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/site"
)

// registerCluster adds the addresses of the cluster, its nodes and its backups. A node is named by its id, the first
// characters of that, or its name.
func (a *API) registerCluster(api fiber.Router) {
	post := func(path, summary string, h handler, in any, needs ...string) {
		a.route(api, path, adminMedia, methods{fiber.MethodPost: h}).
			post(about{summary: summary, right: auth.Administer, in: in, needs: needs, out: site.NodeStatus{}})
	}
	a.route(api, "/cluster", adminMedia, reading(answer(a.showCluster))).
		get(about{
			summary: "Show how the cluster and its nodes stand",
			right:   auth.Administer,
			out:     site.ClusterStatus{},
		})
	a.route(api, "/cluster/reconnect", adminMedia, methods{fiber.MethodPost: answer(a.reconnect)}).
		post(about{
			summary: "Look for the other managers at new addresses, after all have moved",
			right:   auth.Administer,
			in:      reconnectInput{},
			needs:   []string{"addresses"},
			out:     site.Reconnected{},
		})
	a.route(api, "/cluster/rotate", adminMedia, methods{fiber.MethodPost: answer(a.rotate)}).
		post(about{summary: "Replace the certificate authority or the key of the cluster, or follow the rotation " +
			"under way", right: auth.Administer,
			in: rotateInput{}, needs: []string{"of"}, out: site.RotationStatus{}})
	a.route(api, "/cluster/join-token/:role", adminMedia, methods{fiber.MethodPost: answer(a.joinToken)}).
		post(about{
			summary: "Read the token with which managers or agents join, or make a new one",
			right:   auth.Administer,
			in:      joinTokenInput{},
			out:     tokenJSON{},
		})
	a.route(api, "/backup", adminMedia, methods{fiber.MethodPost: a.backup}).
		post(about{summary: "Make a backup of the whole state, as a file for kiosc restore", right: auth.Administer,
			in: backupInput{}, needs: []string{"passphrase"}, text: fiber.MIMEOctetStream})
	a.route(api, "/nodes/retrieve/:node", adminMedia, reading(answer(a.showNode))).
		get(about{
			summary: "Show a node with the containers that are placed on it",
			right:   auth.Administer,
			out:     site.NodeStatus{},
		})
	a.route(api, "/nodes/delete/:node", adminMedia, methods{fiber.MethodDelete: a.removeNode}).
		del(about{
			summary: "Remove a node from the cluster for good",
			right:   auth.Administer,
			status:  fiber.StatusNoContent,
			query:   []query{{"force", "boolean", "remove a Docker host with running containers or volumes, too"}},
		})
	post("/nodes/drain/:node", "Drain a Docker host", answer(a.drainNode), drainInput{})
	post("/nodes/activate/:node", "Bring a Docker host back into use", answer(a.activateNode), nil)
	post("/nodes/label/:node", "Set and remove labels of a node", answer(a.labelNode), labelInput{})
	post("/nodes/promote/:node", "Give a manager a vote", answer(a.promoteManager), nil)
	post("/nodes/demote/:node", "Take the vote of a manager", answer(a.demoteManager), nil)
}

func (a *API) showCluster(_ *fiber.Ctx, actor auth.Actor) (site.ClusterStatus, error) {
	return a.service.Site.ClusterStatus(actor)
}

// reconnectInput says where other managers are, as host:port of their cluster ports.
type reconnectInput struct {
	Addresses []string `json:"addresses"`
}

func (a *API) reconnect(c *fiber.Ctx, actor auth.Actor) (out site.Reconnected, err error) {
	in, err := body[reconnectInput](c, "addresses")
	if err != nil {
		return out, err
	}
	return a.service.Site.Reconnect(c.UserContext(), actor, in.Addresses)
}

// rotateInput says what is replaced.
type rotateInput struct {
	Of          string   `json:"of"`           // ca or key
	Overlap     int64    `json:"overlap"`      // seconds for which both count at least
	LeaveBehind []string `json:"leave_behind"` // nodes that the rotation doesn't wait for
}

func (a *API) rotate(c *fiber.Ctx, actor auth.Actor) (out site.RotationStatus, err error) {
	in, err := body[rotateInput](c, "of")
	if err != nil {
		return out, err
	}
	return a.service.Site.Rotate(c.UserContext(), actor, site.RotateInput{
		Of:         state.RotationOf(in.Of),
		Overlap:    seconds(in.Overlap),
		LeftBehind: in.LeaveBehind,
	})
}

// joinTokenInput says whether a new join token takes the place of the one before.
type joinTokenInput struct {
	Rotate bool `json:"rotate"`
}

// tokenJSON is a token, to be kept secret.
type tokenJSON struct {
	Token string `json:"token"`
}

func (a *API) joinToken(c *fiber.Ctx, actor auth.Actor) (out tokenJSON, err error) {
	in, err := body[joinTokenInput](c)
	if err != nil {
		return out, err
	}
	out.Token, err = a.service.Site.JoinToken(c.UserContext(), actor, named(c, "role"), in.Rotate)
	return out, err
}

// backupInput has the passphrase without which the backup can't be restored.
type backupInput struct {
	Passphrase string `json:"passphrase"`
}

// backup sends the backup piece by piece. One that breaks off lacks its checksum, and so is none.
func (a *API) backup(c *fiber.Ctx, actor auth.Actor) error {
	in, err := body[backupInput](c, "passphrase")
	if err != nil {
		return err
	}
	write, err := a.service.Site.Backup(c.UserContext(), actor, in.Passphrase)
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderContentType, fiber.MIMEOctetStream)
	stream(c, func(out *bufio.Writer) error { return write(out) })
	return nil
}

func (a *API) showNode(c *fiber.Ctx, actor auth.Actor) (site.NodeStatus, error) {
	return a.service.Site.Node(actor, named(c, "node"))
}

func (a *API) removeNode(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Site.RemoveNode(c.UserContext(), actor, named(c, "node"), c.QueryBool("force")))
}

// drainInput says how many seconds visitors of apps may stay.
type drainInput struct {
	Deadline int64 `json:"deadline"`
}

func (a *API) drainNode(c *fiber.Ctx, actor auth.Actor) (out site.NodeStatus, err error) {
	in, err := body[drainInput](c)
	if err != nil {
		return out, err
	}
	return a.service.Site.DrainNode(c.UserContext(), actor, named(c, "node"), seconds(in.Deadline))
}

func (a *API) activateNode(c *fiber.Ctx, actor auth.Actor) (site.NodeStatus, error) {
	return a.service.Site.ActivateNode(c.UserContext(), actor, named(c, "node"))
}

// labelInput changes the labels of a node.
type labelInput struct {
	Set    map[string]string `json:"set"`
	Remove []string          `json:"remove"`
}

func (a *API) labelNode(c *fiber.Ctx, actor auth.Actor) (out site.NodeStatus, err error) {
	in, err := body[labelInput](c)
	if err != nil {
		return out, err
	}
	return a.service.Site.LabelNode(c.UserContext(), actor, named(c, "node"), in.Set, in.Remove)
}

func (a *API) promoteManager(c *fiber.Ctx, actor auth.Actor) (site.NodeStatus, error) {
	return a.service.Site.PromoteManager(c.UserContext(), actor, named(c, "node"))
}

func (a *API) demoteManager(c *fiber.Ctx, actor auth.Actor) (site.NodeStatus, error) {
	return a.service.Site.DemoteManager(c.UserContext(), actor, named(c, "node"))
}
