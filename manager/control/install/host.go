package install

import (
	"cmp"
	"slices"

	"kiosc/cluster/state"
)

// host is the Docker host of a start.
type host struct {
	name string
	// architecture is empty for an older agent. known are those of all hosts that report one.
	architecture string
	known        []string
}

func hostOf(tx *state.Tx, node string) (h host, err error) {
	all, err := tx.Agents()
	for _, n := range all {
		if n.ID == node {
			h.name, h.architecture = n.Name, n.Architecture
		}
		if n.Architecture != "" && !slices.Contains(h.known, n.Architecture) {
			h.known = append(h.known, n.Architecture)
		}
	}
	return h, err
}

// mixed reports whether the site is known to have several CPU architectures.
func (h *host) mixed() bool { return len(h.known) > 1 }

// assumed returns the host's architecture, or else the site's only one. It can be empty.
func (h *host) assumed() string {
	if len(h.known) == 1 {
		return h.known[0]
	}
	return h.architecture
}

// fits reports whether dependencies can run on the host. Older releases have recorded no architecture, which is safe
// only if the site has just one.
func (h *host) fits(b *state.Bundle) bool {
	if built, here := b.Environment.Architecture, h.assumed(); built != "" && here != "" {
		return built == here
	}
	return !h.mixed()
}

// fitsRecorded is fits for the revision's own dependencies, which have run with its image.
func (r *request) fitsRecorded(b *state.Bundle) bool {
	unknown := b.Environment.Architecture == "" || r.host.architecture == ""
	return r.host.fits(b) || unknown && r.image.ID == r.revision.Resolved.ID
}

// keyByArchitecture changes the ID to one that only hosts of this architecture use.
func (r *request) keyByArchitecture() {
	r.id, r.keyed = digest("%s on %s", r.id, cmp.Or(r.host.assumed(), r.image.ID)), true
}
