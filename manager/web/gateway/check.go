package gateway

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"kiosc/cluster/appcheck"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/agents"
	"kiosc/manager/web/h2c"
	"kiosc/proxy"
)

// maxCheckedHead limits how much of a response a check reads, in bytes.
const maxCheckedHead = 1 << 20

// Checks requests the start pages of apps for the scheduled check. Unlike the proxy, it records no visit.
type Checks struct {
	Hub *agents.Hub
	// Subdomains is set if apps have their own hosts, and so no path prefix.
	Subdomains bool
}

func (c Checks) dial(ctx context.Context, in *state.Instance) (net.Conn, error) {
	return c.Hub.DialUncounted(ctx, in.Node, wire.ProxyHeader{
		Container: in.ID,
		DockerID:  in.DockerID,
		Port:      in.Spec.Port,
		TLS:       in.Spec.Protocol == spec.HTTPS,
	})
}

func (c Checks) startPage(in *state.Instance) *url.URL {
	page := &url.URL{Path: "/" + strings.TrimLeft(in.Spec.Path, "/")}
	if in.Spec.KeepPrefix && !c.Subdomains {
		page.Path = proxy.Prefix + in.Container + page.Path
	}
	if plain, err := url.PathUnescape(page.Path); err == nil {
		page.Path, page.RawPath = plain, page.Path
	}
	return page
}

// App returns an instance for the check of its code. The agent adds TLS.
func (c Checks) App(in *state.Instance) appcheck.App {
	return appcheck.App{
		URL:  "http://localhost:" + strconv.Itoa(in.Spec.Port) + c.startPage(in).String(),
		User: state.CheckUser,
		Dial: func(ctx context.Context) (net.Conn, error) { return c.dial(ctx, in) },
	}
}

// Request returns the status of an instance's start page.
func (c Checks) Request(ctx context.Context, in *state.Instance) (status int, err error) {
	conn, err := c.dial(ctx, in)
	if err != nil {
		return 0, err
	}
	if in.Spec.Protocol == spec.H2C {
		conn = h2c.Over(conn)
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	_ = conn.SetDeadline(deadline)
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	page := c.startPage(in)
	request := &http.Request{Method: http.MethodGet, URL: page, Host: "localhost", Close: true, Header: http.Header{
		"Accept":           {"text/html,*/*"},
		"User-Agent":       {"Kiosc scheduled check"},
		"X-Forwarded-User": {state.CheckUser},
	}}
	if err := request.Write(conn); err != nil {
		return 0, fmt.Errorf("sending the request: %w", err)
	}
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxCheckedHead)), request)
	if err != nil {
		return 0, fmt.Errorf("reading the response: %w", err)
	}
	return response.StatusCode, nil // closing the connection discards the body
}
