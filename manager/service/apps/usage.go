package apps

import (
	"context"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/control/usage"
)

// Usage tells what containers use; see manager/control/usage.
type Usage interface {
	Report(ctx context.Context, of usage.Query) (client.UsageReport, error)
}

// ContainerUsage tells what a container uses and has used of late.
func (s *Service) ContainerUsage(ctx context.Context, a auth.Actor, id string) (client.UsageReport, error) {
	if _, err := s.container(a, id, auth.ViewContainer); err != nil {
		return client.UsageReport{}, err
	}
	return s.report(ctx, usage.Query{Container: id})
}

// ProjectUsage tells what the containers of a project use together.
func (s *Service) ProjectUsage(ctx context.Context, a auth.Actor, project string) (client.UsageReport, error) {
	if err := a.CheckIn(s.store, project, auth.ViewContainer); err != nil {
		return client.UsageReport{}, err
	}
	return s.report(ctx, usage.Query{Project: project})
}

// NodeUsage tells what the containers on a Docker host use together, for admins.
func (s *Service) NodeUsage(ctx context.Context, a auth.Actor, node string) (client.UsageReport, error) {
	if !a.Can(state.Project{}, "", auth.Administer) {
		return client.UsageReport{}, errNoNode
	}
	err := s.store.View(func(tx *state.Tx) error {
		n, ok, err := tx.Node(node)
		if err == nil && (!ok || n.Role != state.AgentNode) {
			err = errNoNode
		}
		return err
	})
	if err != nil {
		return client.UsageReport{}, err
	}
	return s.report(ctx, usage.Query{Node: node})
}

var errNoNode = fault.New(fault.NotFound, "The Docker host does not exist, or you do not have access to it.")

func (s *Service) report(ctx context.Context, of usage.Query) (client.UsageReport, error) {
	if s.cfg.Usage == nil {
		return client.UsageReport{}, fault.New(fault.Unavailable, "Resource usage is not available on this site.")
	}
	return s.cfg.Usage.Report(ctx, of)
}
