// Package setup turns an installed package into a running site, or adds the machine to one. It computes a Plan from the
// options and the machine's present state, and then applies it. It needs Linux and systemd.
//
// Invariants:
//   - Computing a plan changes nothing, and reports every mistake that can be known before a service starts.
//   - Settings go only to the services' environment files, and policies through the admin socket.
//   - An existing value is never replaced, unless an unfinished run wrote it and nobody has edited it since.
//   - Defaults apply only to a site that this package creates.
//   - A progress file exists from the first change until the result is verified, so that the next run can continue.
//   - KIOSC_BOOTSTRAP and join tokens are removed once used. Otherwise, a node whose data directory is lost or not
//     mounted would silently start as a new one.
package setup
