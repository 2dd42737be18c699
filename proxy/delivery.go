package proxy

import (
	"cmp"
	"io"
	"syscall"
	"time"
)

// manager/web/download uses these methods to find out whether a client has received a response.

// closeTimeout is how long a client may take to read what is in its socket buffer, and to close the connection.
const closeTimeout = time.Minute

// Socket returns the client's socket, or nil for an HTTP/2 stream, which shares it.
func (a *appConn) Socket() syscall.Conn {
	socket, _ := a.transport().(syscall.Conn)
	return socket
}

// Canceled reports whether the client has canceled its HTTP/2 stream.
func (a *appConn) Canceled() bool {
	st, ok := a.client.Conn.(*stream)
	return ok && st.request.Context().Err() != nil
}

// AfterClose ends the connection with this response, and then calls report with an error unless the client has read
// all of it: a socket that is closed with unread data is reset. It must be called before the response is written.
//
// It does nothing and returns false if a reset would be misleading. TLS sends an alert that clients need not read, and
// load balancers reset connections routinely.
func (a *appConn) AfterClose(report func(error)) bool {
	if a.tls != nil || a.trusted || a.Socket() == nil {
		return false
	}
	a.afterClose = report
	return true
}

// awaitClose returns the result for AfterClose. served is the error of serving the request.
func (a *appConn) awaitClose(served error) error {
	if err := cmp.Or(a.writeErr, served); err != nil {
		return err
	}
	a.closeWrite()
	_ = a.client.SetReadDeadline(time.Now().Add(closeTimeout)) // a closed connection fails the read
	_, err := io.Copy(io.Discard, a.br)
	return err
}
