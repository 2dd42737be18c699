package site

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// resourcesTimeout is how long a page waits for the Docker hosts to tell what they have.
const resourcesTimeout = 8 * time.Second

// Resources reaches Docker hosts.
type Resources interface {
	// Resources tells what a host's Docker Engine has, and with sizes also how large its volumes are.
	Resources(ctx context.Context, node string, sizes bool) (*wire.Resources, error)
	// Prune has it remove things, and calls told with what became of each. After an error that isn't known of
	// those that told wasn't called with.
	Prune(ctx context.Context, node string, what *wire.PruneRequest, told func(wire.PruneResult)) error
}

// DockerHost is the inventory of a Docker Engine.
type DockerHost struct {
	client.DockerHostOf[msg.Text]
	refs map[string]state.VolumeRef // by the Docker volume's name
}

// Removal reports whether administrators can remove an image or volume.
type Removal = client.RemovalOf[msg.Text]

// DockerImage is an image on a Docker host.
type DockerImage = client.DockerImageOf[msg.Text]

// DockerVolume is a volume on a Docker host.
type DockerVolume = client.DockerVolumeOf[msg.Text]

// Docker asks all Docker hosts at once what they have, for administrators, and with sizes also how large volumes are.
// One that doesn't answer is told as such.
func (s *Service) Docker(ctx context.Context, a auth.Actor, sizes bool) ([]DockerHost, error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	var nodes []state.Node
	var claims claims
	err := s.store.View(func(tx *state.Tx) (err error) {
		if nodes, err = tx.Agents(); err == nil {
			claims, err = readClaims(tx)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(nodes, func(a, b state.Node) int { return cmp.Compare(a.Name, b.Name) })
	all := make([]DockerHost, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		asking.Go(func() { all[i] = s.askDocker(ctx, n, &claims, sizes) })
	}
	asking.Wait()
	return all, nil
}

// DockerOf is Docker for one host.
func (s *Service) DockerOf(ctx context.Context, a auth.Actor, node string, sizes bool) (host DockerHost, err error) {
	if err := a.CheckAdmin(); err != nil {
		return host, err
	}
	var n state.Node
	var claims claims
	err = s.store.View(func(tx *state.Tx) (err error) {
		var known bool
		if n, known, err = tx.Node(node); err != nil {
			return err
		}
		if !known || n.Role == state.ManagerNode {
			return fault.New(fault.NotFound, "Docker host not found.")
		}
		claims, err = readClaims(tx)
		return err
	})
	if err != nil {
		return host, err
	}
	return s.askDocker(ctx, n, &claims, sizes), nil
}

func (s *Service) askDocker(ctx context.Context, n state.Node, claims *claims, sizes bool) DockerHost {
	ctx, cancel := context.WithTimeout(ctx, resourcesTimeout)
	defer cancel()
	host := DockerHost{DockerHostOf: client.DockerHostOf[msg.Text]{
		ID:         n.ID,
		Name:       n.Name,
		Containers: []client.DockerContainer{},
		Networks:   []client.DockerNetwork{},
		Images:     []DockerImage{},
		Volumes:    []DockerVolume{},
	}}
	resources, err := s.cfg.Resources.Resources(ctx, n.ID, sizes)
	switch {
	case err != nil:
		s.cfg.Logger.Debug("failed to list a Docker host's resources", "node", n.Name, "error", err)
		host.Error = "The Docker host is not responding."
	case resources.Error != "":
		host.Error = msg.Stored(resources.Error, "")
	default:
		claims.fill(&host, resources)
		describe := func(tx *state.Tx) (err error) {
			if host.Layers, err = nodeLayers(tx, n.ID); err != nil {
				return err
			}
			return describeVolumes(tx, &host, resources.Volumes)
		}
		if err := s.store.View(describe); err != nil {
			s.cfg.Logger.Error("failed to read volume owners", "node", n.Name, "error", err)
		}
	}
	return host
}
