package apps

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"

	"kiosc/cluster/state"
)

// Hosts is this manager's live view of the Docker hosts. The state learns of a dead host only after the grace period.
type Hosts interface {
	Reachable(node string) (reachable, shuttingDown bool)
	// Epoch increases whenever a result of Reachable may have changed.
	Epoch() uint64
	// Visits counts the connections of visitors to an instance, through all managers.
	Visits(instance string) int
}

// idleHosts is the default for services without agents.
type idleHosts struct{}

func (idleHosts) Reachable(string) (reachable, shuttingDown bool) { return true, false }
func (idleHosts) Epoch() uint64                                   { return 0 }
func (idleHosts) Visits(string) int                               { return 0 }

// hostRank orders hosts from best to worst. None is excluded: an app may have no better one.
type hostRank int

const (
	hostServing hostRank = iota
	hostStopping
	hostUnreachable
)

func (s *Service) rankOf(node string) hostRank {
	switch reachable, shuttingDown := s.cfg.Hosts.Reachable(node); {
	case !reachable:
		return hostUnreachable
	case shuttingDown:
		return hostStopping
	}
	return hostServing
}

// instanceFor returns the instance for a browser's request, and the ID of the one that the state assigns to the user.
// They differ if the assigned replica was tried or another one is on a better host.
func (s *Service) instanceFor(tx *state.Tx, c *state.Container, user string,
	tried []string) (in state.Instance, assigned string, ok bool, err error) {
	if in, ok, err = tx.InstanceFor(c, user); err != nil || !ok {
		return in, "", false, err
	}
	rank, untried := s.rankOf(in.Node), !slices.Contains(tried, in.ID)
	if untried && rank == hostServing {
		return in, in.ID, true, nil
	}
	others, otherRank, err := s.bestReplicas(tx, c, tried)
	if err != nil || len(others) == 0 || untried && otherRank >= rank {
		return in, in.ID, untried, err
	}
	byAffinity := func(a, b state.Instance) int { return cmp.Compare(a.Affinity(user), b.Affinity(user)) }
	return slices.MaxFunc(others, byAffinity), in.ID, true, nil
}

// leastBusy returns the replica with the fewest open requests.
func (s *Service) leastBusy(tx *state.Tx, c *state.Container, user string,
	tried []string) (state.Instance, bool, error) {
	all, _, err := s.bestReplicas(tx, c, tried)
	if err != nil {
		return state.Instance{}, false, err
	}
	if len(all) == 0 {
		in, ok, err := tx.InstanceFor(c, user)
		return in, ok && len(tried) == 0, err
	}
	best := rand.IntN(len(all)) // breaks ties
	least := s.cfg.Hosts.Visits(all[best].ID)
	for i := range all {
		if n := s.cfg.Hosts.Visits(all[i].ID); n < least {
			best, least = i, n
		}
	}
	return all[best], true, nil
}

// bestReplicas returns the untried replicas on the best hosts. Retiring ones are a last resort.
func (s *Service) bestReplicas(tx *state.Tx, c *state.Container, tried []string) ([]state.Instance, hostRank, error) {
	all, err := tx.Answering(c)
	best, bestRank := all[:0], hostUnreachable
	for _, in := range all {
		switch rank := s.rankOf(in.Node); {
		case rank > bestRank || slices.Contains(tried, in.ID):
		case rank < bestRank:
			best, bestRank = append(best[:0], in), rank
		default:
			best = append(best, in)
		}
	}
	staying := slices.DeleteFunc(slices.Clone(best), func(in state.Instance) bool {
		retiring, unreadable := tx.Retiring(&in)
		err = errors.Join(err, unreadable)
		return retiring
	})
	if len(staying) > 0 {
		best = staying
	}
	return best, bestRank, err
}

// Failover leads from the replica chosen for a request to the remaining ones. It is immutable, because requests share
// cached decisions.
type Failover struct {
	s     *Service
	key   accessKey
	node  string
	tried []string // including the chosen replica
	// sticky is the replica that the user stays with, unless move is set, which reassigns the user.
	sticky string
	move   *state.Access
}

// route returns the instance for a request. The Failover is nil unless that is a replica.
func (s *Service) route(tx *state.Tx, c *state.Container, user *state.User, key accessKey,
	tried []string) (in state.Instance, f *Failover, ok bool, err error) {
	var assigned string
	switch {
	case !c.Spec.Replicated():
		in, ok, err = tx.InstanceFor(c, user.ID)
		return in, nil, ok, err
	case key.api:
		in, ok, err = s.leastBusy(tx, c, user.ID, tried)
	default:
		in, assigned, ok, err = s.instanceFor(tx, c, user.ID, tried)
	}
	f = &Failover{s: s, key: key, node: in.Node, tried: append(slices.Clip(tried), in.ID)}
	switch {
	case assigned == in.ID:
		f.sticky = in.ID
	case assigned != "" && tx.FeatureLevel() >= state.ReleaseA3110a68:
		f.move = &state.Access{Container: c.ID, User: user.Name, Instance: in.ID, From: assigned}
	}
	return in, f, ok, err
}

// Next authorizes the request again and returns the best replica that it has not tried.
func (f *Failover) Next() (App, bool) {
	app, _, err := f.s.decide(f.key, f.tried)
	return app, err == nil && app.Failover != nil
}

// Unreachable reports whether the host of the chosen replica has stopped responding.
func (f *Failover) Unreachable() bool { return f.s.rankOf(f.node) == hostUnreachable }

// Stay keeps a user who was diverted to the chosen replica there, so that the user's session moves only once.
func (f *Failover) Stay() {
	if f.move != nil && f.s.cfg.Moved != nil {
		f.s.cfg.Moved(*f.move)
	}
}
