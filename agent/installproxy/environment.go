package installproxy

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

// probeTimeout is ample for a mirror within the site. One outside of it delays each installation by this long.
const probeTimeout = 2 * time.Second

// Direct returns the hosts of the mirrors, given as host:port, that this host reaches without a proxy.
func Direct(ctx context.Context, mirrors []string) []string {
	mirrors = slices.Compact(slices.Sorted(slices.Values(mirrors)))
	hosts := make([]string, len(mirrors))
	var probing sync.WaitGroup
	for i, mirror := range mirrors {
		probing.Go(func() {
			// Containers have no IPv6 route.
			if conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp4", mirror); err == nil {
				conn.Close()
				hosts[i], _, _ = net.SplitHostPort(mirror)
			}
		})
	}
	probing.Wait()
	return slices.DeleteFunc(hosts, func(host string) bool { return host == "" })
}

// Environment returns the variables that make tools use the proxy at an address, except for some hosts. Tools differ in
// the case that they read.
func Environment(address string, except []string) []string {
	url, direct := "http://"+address, strings.Join(append([]string{"localhost", "127.0.0.1"}, except...), ",")
	return []string{
		"http_proxy=" + url, "HTTP_PROXY=" + url,
		"https_proxy=" + url, "HTTPS_PROXY=" + url,
		"no_proxy=" + direct, "NO_PROXY=" + direct,
	}
}
