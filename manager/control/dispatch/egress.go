package dispatch

import (
	"context"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/egress"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

// enforcement is what the current order stream has shown about a host's support for egress policies.
type enforcement struct {
	// listed is set by the first inventory with content, and supported by an EgressStatus.
	listed, supported bool
	wire.EgressStatus
}

func (e enforcement) verified() bool { return e.supported && e.Verified && e.Problem == "" }

// failed reports whether the host is known not to enforce policies. A host that has not checked yet has not failed.
func (e enforcement) failed() bool { return e.listed && (!e.supported || e.Problem != "") }

// obstacle explains why a host may not run restricted projects. It is empty if the host may.
func (e enforcement) obstacle(host string) msg.Text {
	switch {
	case e.verified():
		return ""
	case !e.failed():
		return msg.New("%s has not verified yet that it can enforce the project's egress policy.", host)
	case !e.supported:
		return msg.New("%s needs a newer agent to enforce the project's egress policy.", host)
	}
	return msg.New("%s cannot enforce the project's egress policy. %s", host, e.Problem)
}

// egressSent is what a stream has carried. orderStream.writing guards it.
type egressSent struct {
	stream   *wire.Stream
	policies map[string]egress.Policy // by project
	hosts    *wire.HostAddresses
}

// noteEnforcement takes the status of an inventory with content. After an outage of Docker, the host gets all policies
// again, because it may not have known their networks meanwhile.
func (s *orderStream) noteEnforcement(status *wire.EgressStatus) error {
	resend := !s.status().dockerAway.IsZero()
	s.setEnforcement(true, status)
	return s.syncEgress(resend)
}

func (s *orderStream) setEnforcement(listed bool, status *wire.EgressStatus) {
	next := enforcement{listed: listed, supported: status != nil}
	if status != nil {
		next.EgressStatus = *status
	}
	s.mu.Lock()
	changed := s.host.egress != next
	s.host.egress = next
	s.mu.Unlock()
	if changed {
		s.d.wake()
	}
}

// updateEnforcement takes the status of a LeaseAck. It establishes support if Docker has not responded since the stream
// was opened, because apps continue to run then.
func (s *orderStream) updateEnforcement(status *wire.EgressStatus) error {
	before := s.status().egress
	if status == nil || before.listed && !before.supported {
		return nil
	}
	if s.setEnforcement(before.listed, status); before.supported {
		return nil
	}
	return s.syncEgress(false)
}

// writeEgress runs f as the stream's only writer. Policies are read inside f, so an older one never follows a newer
// one. The enforcement is that of the stream that f writes to, even if another agent has connected meanwhile.
func (s *orderStream) writeEgress(f func(host enforcement, sent *egressSent) error) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.mu.Lock()
	stream, host := s.stream, s.host.egress
	s.mu.Unlock()
	if stream == nil {
		return errNoStream
	}
	if s.egress.stream != stream {
		s.egress = egressSent{stream: stream, policies: make(map[string]egress.Policy)}
	}
	return f(host, &s.egress)
}

func (e *egressSent) write(msg any) error {
	e.stream.SetWriteDeadline(time.Now().Add(writeTimeout))
	return wire.Write(e.stream, msg)
}

// errUnenforced delays an order whose project or host has changed since the placer looked at them.
var errUnenforced = errors.New("the host does not enforce the project's egress policy")

// runs reports whether an action may cause a container to run.
func runs(a state.Action) bool { return a == state.Start || a == state.Restart || a == state.Unpause }

// writeOrder precedes an order that may run a container with the project's policy.
func (s *orderStream) writeOrder(c *state.Instance, order *wire.Order) error {
	if !runs(c.Status.Action) {
		return s.write(order)
	}
	return s.writeEgress(func(host enforcement, sent *egressSent) error {
		policy, err := s.d.egressOf(c.Project)
		if err != nil {
			return err
		}
		if policy.Restricted && !host.verified() {
			return errUnenforced
		}
		if !host.listed { // the agent may hold a policy that no longer applies
			return errNoStream
		}
		if host.supported {
			if err := sent.write(&wire.Egress{Project: c.Project, Policy: policy}); err != nil {
				return err
			}
			sent.policies[c.Project] = policy
		}
		return sent.write(order)
	})
}

// egressOf returns a restricted policy along with an error.
func (d *Dispatcher) egressOf(project string) (egress.Policy, error) {
	policy := egress.Policy{Restricted: true}
	err := d.store.View(func(tx *state.Tx) (err error) {
		policy, err = tx.EgressOf(project)
		return err
	})
	return policy, err
}

// syncEgress sends the policies of the host's projects and the protected addresses, if they have changed.
func (s *orderStream) syncEgress(resend bool) error {
	return s.writeEgress(func(host enforcement, sent *egressSent) error {
		if !host.supported {
			return nil
		}
		var policies map[string]egress.Policy
		var hosts wire.HostAddresses
		err := s.d.store.View(func(tx *state.Tx) (err error) {
			if policies, err = policiesOn(tx, s.node); err == nil {
				hosts.Addresses, err = protectedFrom(tx, s.node)
			}
			return err
		})
		if err != nil {
			return err
		}
		for project, policy := range policies {
			if before, ok := sent.policies[project]; ok && !resend && before.Equal(policy) {
				continue
			}
			if err := sent.write(&wire.Egress{Project: project, Policy: policy}); err != nil {
				return err
			}
		}
		if sent.hosts == nil || !slices.Equal(sent.hosts.Addresses, hosts.Addresses) {
			err = sent.write(&hosts)
		}
		sent.policies, sent.hosts = policies, &hosts
		return err
	})
}

// policiesOn returns the policies of the projects that have instances on a node.
func policiesOn(tx *state.Tx, node string) (map[string]egress.Policy, error) {
	instances, err := tx.InstancesOn(node)
	policies := make(map[string]egress.Policy)
	for i := 0; i < len(instances) && err == nil; i++ {
		project := instances[i].Project
		if _, ok := policies[project]; !ok {
			policies[project], err = tx.EgressOf(project)
		}
	}
	return policies, err
}

// followEgress sends changes until ctx ends or the stream fails.
func (s *orderStream) followEgress(ctx context.Context) {
	changed, stop := s.d.store.Watch(state.TopicEgress)
	defer stop()
	for s.syncEgress(false) == nil {
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// enforcementPoll is the interval at which an installation looks whether its host has been checked.
const enforcementPoll = 100 * time.Millisecond

// AwaitEnforcement returns nil if a node enforces egress policies, and the reason if it cannot. It waits while a
// connected host has not checked yet.
func (d *Dispatcher) AwaitEnforcement(ctx context.Context, node string) error {
	tick := time.NewTicker(enforcementPoll)
	defer tick.Stop()
	for {
		s := d.streamOf(node)
		if s == nil || !s.isReady() {
			return errNoStream
		}
		if host := s.status().egress; host.verified() {
			return nil
		} else if host.failed() {
			return msg.Error(host.obstacle(d.store.NodeName(node)), errUnenforced)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
