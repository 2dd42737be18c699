package agents

import (
	"context"

	"kiosc/cluster/wire"
)

// CheckImage asks a Docker host whether it has an image, or could pull it.
func (h *Hub) CheckImage(ctx context.Context, node string, what *wire.CheckImage) (*wire.ImageChecked, error) {
	stream, err := h.Reach(ctx, node, wire.ImageCheck, wire.ImageCheckHeader{})
	if err != nil {
		return nil, err
	}
	defer stream.Kill()
	stop := context.AfterFunc(ctx, stream.Kill)
	defer stop()
	if err := wire.Write(stream, what); err != nil {
		return nil, err
	}
	return wire.ReadAs[*wire.ImageChecked](stream)
}
