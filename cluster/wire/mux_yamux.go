//go:build yamux

package wire

import mux "kiosc/cluster/mux/hashicorp"

// The build tag yamux runs every session on hashicorp/yamux. See docs/internals/decisions/0002-multiplexer.md.
type (
	muxSession = mux.Session
	muxStream  = mux.Stream
)

var muxClient, muxServer = mux.Client, mux.Server
