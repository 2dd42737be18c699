package agent

import (
	"context"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

// serveResources tells once what Docker has.
func (a *Agent) serveResources(ctx context.Context, stream *wire.Stream, header wire.ResourcesHeader) {
	defer stream.Close()
	resources, err := a.engine.Resources(ctx, header.Sizes)
	if err != nil {
		a.logger.Warn("cannot list Docker's resources", "error", err)
		resources = &wire.Resources{Error: msg.Key("Its Docker Engine does not respond.")}
	}
	stream.SetWriteDeadline(time.Now().Add(writeTimeout))
	if err := wire.Write(stream, resources); err != nil {
		a.logger.Debug("cannot send the list of Docker's resources", "error", err)
	}
}

// removalTime is how long one wish for removals may take. What it isn't enough for is left.
const removalTime = 20 * time.Second

// serveRemoval removes what a manager names, one after the other, and tells each time what became of it. Where
// nobody listens any more the rest is left.
func (a *Agent) serveRemoval(ctx context.Context, stream *wire.Stream) {
	defer stream.Close()
	stream.SetReadDeadline(time.Now().Add(writeTimeout))
	req, err := wire.ReadAs[*wire.PruneRequest](stream)
	if err != nil || len(req.Images)+len(req.Volumes) > wire.MaxPrune {
		a.logger.Warn("cannot decode a prune request", "error", err)
		stream.Kill()
		return
	}
	ctx, cancel := context.WithTimeout(ctx, removalTime)
	defer cancel()
	tell := func(id string, remove func() wire.PruneResult) (heard bool) {
		out := wire.PruneResult{ID: id, Refused: msg.Key("The request timed out. Try again.")}
		if ctx.Err() == nil {
			out = remove()
		}
		a.logger.Info("processed a prune request", "id", id, "refused", out.Refused, "gone", out.Gone)
		stream.SetWriteDeadline(time.Now().Add(writeTimeout))
		if err := wire.Write(stream, &out); err != nil {
			a.logger.Warn("cannot send the result of a prune request", "id", id, "error", err)
			return false
		}
		return true
	}
	for _, one := range req.Images {
		if !tell(one.ID, func() wire.PruneResult { return a.engine.RemoveImage(ctx, one) }) {
			return
		}
	}
	for _, name := range req.Volumes {
		if !tell(name, func() wire.PruneResult { return a.engine.RemoveUnusedVolume(ctx, name) }) {
			return
		}
	}
}
