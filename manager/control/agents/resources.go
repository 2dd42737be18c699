package agents

import (
	"context"

	"kiosc/cluster/wire"
)

// Resources asks a Docker host what its Docker Engine has, and with sizes also how large its volumes are.
func (h *Hub) Resources(ctx context.Context, node string, sizes bool) (*wire.Resources, error) {
	stream, err := h.Reach(ctx, node, wire.DockerResources, wire.ResourcesHeader{Sizes: sizes})
	if err != nil {
		return nil, err
	}
	defer stream.Kill()
	stop := context.AfterFunc(ctx, stream.Kill)
	defer stop()
	return wire.ReadAs[*wire.Resources](stream)
}

// Prune has a Docker host remove what no Docker container uses there. It calls told with what became of each, as
// it is told. After an error it is not known what became of those that weren't.
func (h *Hub) Prune(ctx context.Context, node string, what *wire.PruneRequest,
	told func(wire.PruneResult)) error {
	stream, err := h.Reach(ctx, node, wire.Prune, wire.PruneHeader{})
	if err != nil {
		return err
	}
	defer stream.Kill()
	stop := context.AfterFunc(ctx, stream.Kill)
	defer stop()
	if err := wire.Write(stream, what); err != nil {
		return err
	}
	for range len(what.Images) + len(what.Volumes) {
		one, err := wire.ReadAs[*wire.PruneResult](stream)
		if err != nil {
			return err
		}
		told(*one)
	}
	return nil
}
