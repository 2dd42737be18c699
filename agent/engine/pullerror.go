package engine

import (
	"context"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/client"

	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

var (
	// errNoImage includes a denied anonymous request, which is how Docker Hub reports an unknown repository.
	errNoImage      = errors.New("the registry has no such image")
	errUnknownImage = errors.New("the registry grants access but has no such image")
	errLoginDenied  = errors.New("the registry denies access with these credentials")
	errRateLimited  = errors.New("the registry's rate limit is reached")
)

// locations matches the URLs, paths and image names in an error, whose words say nothing about its cause.
var locations = regexp.MustCompile(`\S{2,}/\S*|\S+:\S+`)

// pullError adds advice to a failed registry request. Docker reports most causes only as text, which differs between
// its versions and image stores.
func pullError(ctx context.Context, ref string, login *wire.RegistryLogin, err error) error {
	text := strings.ToLower(locations.ReplaceAllString(err.Error(), ""))
	has := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
	}
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case client.IsErrConnectionFailed(err), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF):
		return explain(err, "pulling "+ref)
	case errdefs.IsResourceExhausted(err), has("toomanyrequests", "too many requests", "rate limit", "rate exceeded",
		" 429 "):
		return msg.Error(msg.New("the registry's rate limit prevents pulling the image %s; try again later, or add "+
			"credentials to the project's registries for a higher limit (%s)", ref, err), err, errRateLimited)
	case has("no matching manifest", "no match for platform"):
		return msg.Error(msg.New("the image %s is not built for the CPU architecture of this Docker host; use another "+
			"tag, or rebuild it with docker build --platform (%s)", ref, err), err)
	case has("dial tcp", "lookup ", "no such host", "connection refused", "i/o timeout", "client.timeout",
		"tls handshake timeout", "request canceled"):
		return unreachable(ref, err)
	// Before "not found", because registries call what they hide not found and denied.
	case errdefs.IsUnauthorized(err), errdefs.IsPermissionDenied(err), has("denied", "unauthorized", "forbidden",
		" 403 ", "authentication required", "no basic auth credentials"):
		return noAccess(ref, login, err)
	case errdefs.IsNotFound(err), has("not found", "manifest unknown", "name unknown"):
		return msg.Error(msg.New("the image %s was not found in its registry; check the image name and tag "+
			"(%s)", ref, err), err,
			errNoImage, errUnknownImage)
	}
	return explain(err, "pulling "+ref)
}

func unreachable(ref string, err error) error {
	return msg.Error(msg.New("the registry of the image %s is unreachable from this Docker host (%s)", ref, err), err)
}

func noAccess(ref string, login *wire.RegistryLogin, err error) error {
	if login == nil {
		return msg.Error(msg.New(
			"anonymous users have no access to the image %s, or it does not exist; if it is private, add credentials "+
				"to the project's registries (%s)", ref, err), err, errNoImage)
	}
	return msg.Error(msg.New("the registry %s grants the user %s no access to the image %s, or the image does not "+
		"exist; check the credentials in the app's settings or the project's registries (%s)",
		login.Host, login.User, ref, err), err, errLoginDenied)
}
