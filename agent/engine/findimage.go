package engine

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/distribution/reference"
	"github.com/docker/go-connections/nat"

	"kiosc/cluster/wire"
)

// Declared returns the TCP ports and the paths that an image declares with EXPOSE and VOLUME. It fails if the image is
// not on the host.
func (e *Engine) Declared(ctx context.Context, name string) (ports []uint16, volumes []string, err error) {
	named, err := parseImage(name)
	if err != nil {
		return nil, nil, err
	}
	info, err := e.inspectImage(ctx, named.String())
	if err != nil || info.Config == nil {
		return nil, nil, err
	}
	for exposed := range info.Config.ExposedPorts {
		if port := nat.Port(exposed); port.Proto() == "tcp" && port.Int() > 0 {
			ports = append(ports, uint16(port.Int()))
		}
	}
	slices.Sort(ports)
	return ports, volumePaths(info.Config.Volumes), nil
}

// FindImage looks for an image on the Docker host, and else asks its registry, in the way in which Docker would pull
// it. missing says why it can't be had; it is empty where it can. The error is why nobody knows.
func (e *Engine) FindImage(ctx context.Context, name string, login *wire.RegistryLogin) (missing string, err error) {
	named, err := parseImage(name)
	if err != nil {
		return "the image name \"" + name + "\" is not valid", nil
	}
	if _, err := e.inspectImage(ctx, named.String()); err == nil {
		return "", nil
	}
	_, err = e.askRegistry(ctx, named, login, callTimeout)
	if errors.Is(err, errNoImage) || errors.Is(err, errLoginDenied) {
		return err.Error(), nil
	}
	return "", err
}

// askRegistry returns the digest of an image in its registry.
func (e *Engine) askRegistry(ctx context.Context, named reference.Named, login *wire.RegistryLogin,
	limit time.Duration) (digest string, err error) {
	auth, err := encodeLogin(login)
	if err != nil {
		return "", err
	}
	ref := reference.FamiliarString(named)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, unreachable(ref, context.DeadlineExceeded))
	defer cancel()
	found, err := e.docker.DistributionInspect(ctx, named.String(), auth)
	if err != nil {
		return "", pullError(ctx, ref, login, err)
	}
	return found.Descriptor.Digest.String(), nil
}
