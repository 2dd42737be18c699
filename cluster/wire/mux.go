//go:build !yamux

package wire

import "kiosc/cluster/mux"

// The default multiplexer. Aliases rather than an interface keep calls on the data path direct.
type (
	muxSession = mux.Session
	muxStream  = mux.Stream
)

var muxClient, muxServer = mux.Client, mux.Server
