package apps

import (
	"net/url"
	"strings"

	"kiosc/cluster/spec"

	"github.com/google/uuid"
)

// appsPath is what the addresses of apps below Kiosc's own begin with.
const appsPath = "/containers/proxy/"

// ownHeartbeat has a heartbeat URL that is the address at which visitors find the app, below Kiosc's own or at a host
// of the app's, say the path that the app is asked for there. What isn't there yet has no address; for it, container is
// empty and that of any app counts, such as the one whose definition was copied.
func ownHeartbeat(spec *spec.Spec, container string) {
	u, err := url.Parse(strings.TrimSpace(spec.HeartbeatURL))
	if err != nil || u.Host != "" && u.Scheme != "http" && u.Scheme != "https" || u.Host == "" && u.Scheme != "" {
		return
	}
	isApp := func(id string, length int) bool {
		parsed, err := uuid.Parse(id)
		return err == nil && len(id) == length && (container == "" || parsed.String() == container)
	}
	path := u.EscapedPath()
	if below, ok := strings.CutPrefix(path, appsPath); ok {
		id, rest, _ := strings.Cut(below, "/")
		if !isApp(id, 36) {
			return
		}
		if !spec.KeepPrefix {
			path = "/" + rest
		}
	} else if label, _, _ := strings.Cut(u.Hostname(), "."); !isApp(label, 32) {
		return
	}
	if path == "" {
		path = "/"
	}
	if u.RawQuery != "" {
		path += "?" + u.RawQuery
	}
	spec.HeartbeatURL = path
}
