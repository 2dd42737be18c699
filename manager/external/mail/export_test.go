package mail

import "net"

// Far has the mailer take every server for one elsewhere.
func (m *Mailer) Far() { m.near = func(net.Addr) bool { return false } }
