package envbuild

import (
	"context"
	"crypto/sha256"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

const (
	forge    = "conda-forge"
	bioconda = "bioconda"
)

// subdir is the directory of a channel for this architecture.
var subdir = map[string]string{"amd64": "linux-64", "arm64": "linux-aarch64"}[runtime.GOARCH]

// channel is a Conda channel.
type channel struct {
	repository
	// name is the Source of its packages, and key its directory in the relay.
	name, key string
	// index is nil until it is loaded, and empty if the channel is absent or err is set.
	index index
	err   error
}

// channelsOf returns the channels by priority.
func channelsOf(plan *environment.Plan) (channels []*channel) {
	names := append([]string{forge, bioconda}, plan.Channels...)
	for _, r := range plan.Requirements {
		if r.Ecosystem == environment.Conda && r.Repository != "" {
			names = append(names, r.Repository)
		}
	}
	for _, name := range names {
		c := newChannel(name)
		if c != nil && !slices.ContainsFunc(channels, func(other *channel) bool { return other.name == c.name }) {
			channels = append(channels, c)
		}
	}
	return channels
}

// newChannel returns nil for Anaconda's own channels, whose terms of use can require a license.
func newChannel(name string) *channel {
	const public = "https://conda.anaconda.org"
	name = strings.TrimPrefix(strings.TrimRight(name, "/"), public+"/")
	if slices.Contains([]string{"defaults", "nodefaults", "main", "anaconda"}, name) ||
		strings.HasPrefix(name, "pkgs/") || strings.Contains(name, "//repo.anaconda.com") {
		return nil
	}
	c := &channel{repository: repository{url: name}, name: withoutLogins(name), key: name}
	if !strings.Contains(name, "://") {
		c.repository = mirrorOr(environment.CondaVariable, public, environment.CondaSetting)
		c.url += "/" + name
	}
	if name != forge && name != bioconda {
		c.key = fmt.Sprintf("channel-%.6x", sha256.Sum256([]byte(c.name)))
	}
	return c
}

func (c *channel) relayURL() string { return "http://" + relayAddress + "/" + c.key }

// lacks is the failure for a file that the channel must have.
func (c *channel) lacks(path string) *failure {
	return c.fail(environment.IncompleteMirror, strings.TrimPrefix(path, "/")+": 404 Not Found")
}

func (b *builder) loadForge(ctx context.Context) error {
	c := b.conda.channels[0]
	if c.index, c.err = b.loadIndex(ctx, c); c.err == nil && len(c.index) == 0 {
		return c.lacks(subdir + "/repodata.json")
	}
	return c.err
}

// indexOf loads a channel's index on first use. An error matters only if a package is missing in the end.
func (b *builder) indexOf(ctx context.Context, c *channel) index {
	if c.index == nil {
		if c.index, c.err = b.loadIndex(ctx, c); c.err != nil {
			logf("Continuing without the channel %s: %v", c.name, c.err)
			c.index = index{}
		}
	}
	return c.index
}

// inForge returns the builds of a package in conda-forge.
func (b *builder) inForge(name string) []release { return b.conda.channels[0].index.releases(name) }

// releases returns the builds of a package in the first channel that has it.
func (b *builder) releases(ctx context.Context, name string) []release {
	for _, c := range b.conda.channels {
		if found := b.indexOf(ctx, c).releases(name); len(found) > 0 {
			return found
		}
	}
	return nil
}

// missing is the error for packages that no channel has, unless one of the channels could not be read.
func (b *builder) missing(detail string, names ...string) error {
	for _, c := range b.conda.channels {
		if c.err != nil {
			return c.err
		}
	}
	return fail(environment.MissingPackage, detail, names...)
}
