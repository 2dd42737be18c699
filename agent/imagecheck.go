package agent

import (
	"cmp"
	"context"
	"time"

	"kiosc/cluster/wire"
)

// serveImageCheck looks for one image.
func (a *Agent) serveImageCheck(ctx context.Context, stream *wire.Stream) {
	defer stream.Close()
	stream.SetReadDeadline(time.Now().Add(writeTimeout))
	req, err := wire.ReadAs[*wire.CheckImage](stream)
	if err != nil {
		a.logger.Warn("cannot decode an image lookup request", "error", err)
		stream.Kill()
		return
	}
	ports, volumes, err := a.engine.Declared(ctx, cmp.Or(req.Local, req.Image))
	out := wire.ImageChecked{Ports: ports, Volumes: wire.NewImageVolumes(volumes).Paths}
	if err != nil && req.Local == "" {
		out.Missing, err = a.engine.FindImage(ctx, req.Image, req.Registry)
	}
	if err != nil {
		out.Unknown = err.Error()
	}
	stream.SetWriteDeadline(time.Now().Add(writeTimeout))
	if err := wire.Write(stream, &out); err != nil {
		a.logger.Debug("cannot send the result of an image lookup", "error", err)
	}
}
