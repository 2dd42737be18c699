package state

import (
	"slices"

	"github.com/stretchr/testify/require"
)

// prepareMove returns a valid move, or else the next command on the way to one. A move needs an app whose replicas all
// respond, which random commands hardly ever produce.
func (g *generator) prepareMove(move *ReplicaMoveRequested) Command {
	apps := slices.DeleteFunc(allOf(g.t, g.tx.EachContainer), func(c Container) bool {
		return c.Spec.Replicas < 2 || c.Version != nil
	})
	if len(apps) == 0 {
		return move
	}
	app := oneOf(g, apps...)
	pool, err := g.tx.PoolOf(app.ID)
	require.NoError(g.t, err)
	if app.movable(pool) {
		return &ReplicaMoveRequested{Instance: oneOf(g, pool...).ID, Node: g.anyKey(bucketNodes), At: g.now}
	}
	for _, in := range pool {
		if !in.Status.Pending() {
			continue
		}
		if in.Node == "" {
			return &ContainerPlaced{Container: in.ID, Generation: in.Status.Generation, Node: g.anyKey(bucketNodes)}
		}
		report := &ContainerReported{Container: in.ID, Node: in.Node, Generation: in.Status.Generation,
			Seq: in.ReportSeq + 1, Done: true, State: Running, DockerID: g.newID(), StartedAt: g.now, Time: g.now}
		if end, ok := map[Action]State{Stop: Exited, Delete: Deleted}[in.Status.Action]; ok {
			report.State = end
		}
		return report
	}
	if app.Status.State != Running {
		return &ActionRequested{Container: app.ID, Action: Start, Time: g.now}
	}
	return &PoolReconciled{Container: app.ID, At: g.now}
}
