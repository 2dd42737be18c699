package dispatch

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/control/schedule"
	"kiosc/manager/node/disk"
)

// DefaultMemoryMark is the available memory below which a host's suspended apps are stopped.
var DefaultMemoryMark = disk.Threshold{Percent: 10, Bytes: 4 << 30}

// reliefDelay lets stopped apps exit, and their host report its memory again, before more are stopped.
const reliefDelay = 20 * time.Second

// relieve stops as many suspended apps as each host needs to get back to its minimum of available memory.
func (p *placer) relieve(ctx context.Context) error {
	mark := p.d.settings.get().MemoryMark
	for _, id := range p.ids {
		s := p.lead.stream(id)
		memory := s.status().memory
		minimum := mark.Of(memory.Total)
		if p.hosts[id].Away != "" || memory.Total == 0 || memory.Available >= minimum ||
			time.Since(s.relieved) < reliefDelay {
			continue
		}
		units, err := p.stoppable(id)
		if err != nil {
			return err
		}
		missing, n := minimum-memory.Available, 0
		for ; n < len(units) && missing > 0; n++ {
			for _, in := range units[n].Instances {
				if in.Node == id {
					missing -= min(missing, in.Status.Suspension.Memory)
				}
			}
		}
		if n == 0 {
			continue
		}
		s.relieved = time.Now()
		if _, err := p.stopSuspended(ctx, id, units[:n]); err != nil {
			return err
		}
	}
	return nil
}

// freeMemory stops suspended apps whose memory reservations keep an instance from every host, if that lets it start. It
// chooses the host on which users lose the least. The next pass places the instance.
func (p *placer) freeMemory(ctx context.Context, c *state.Instance) error {
	if c.Spec.ReservedMemory == 0 || p.freed || time.Since(p.lead.claimExpired) < reliefDelay {
		return nil
	}
	want := p.want(c)
	var host string
	var victims []*state.Unit
	for _, id := range p.ids {
		only, restricted := p.only[c.ID]
		if restricted && !slices.Contains(only, id) || slices.Contains(p.tried.of(c.ID, c.Status.Generation), id) {
			continue
		}
		units, err := p.blocking(c, want, *p.hosts[id])
		if err != nil {
			return err
		}
		if len(units) > 0 && (host == "" || state.CompareStoppable(units[len(units)-1], victims[len(victims)-1]) < 0) {
			host, victims = id, units
		}
	}
	stopped, err := p.stopSuspended(ctx, host, victims)
	p.freed = stopped // the usage of this pass is outdated, so other starts could stop more than they need
	return err
}

// blocking returns the suspended units whose stop would let an instance run on a host, or nothing.
func (p *placer) blocking(c *state.Instance, want schedule.Want,
	host schedule.Host) (units []*state.Unit, _ error) {
	id, reserved := host.Node.ID, host.Usage.MemoryBytes
	fits := func(reserved int64) bool {
		host.Usage.MemoryBytes = reserved
		return schedule.Against(want, schedule.Without(want, p.transfers.Readmit(c, host))) == ""
	}
	if slices.Contains(p.transfers.StaleHosts(c), id) || fits(reserved) || !fits(0) {
		return nil, nil
	}
	candidates, err := p.stoppable(id)
	for _, u := range candidates {
		before := reserved
		for _, in := range u.Instances {
			if in.Node == id {
				reserved -= in.Spec.ReservedMemory
			}
		}
		if reserved == before || u.ID == c.Container {
			reserved = before
			continue
		}
		if units = append(units, u); fits(reserved) {
			return units, err
		}
	}
	return nil, err
}

// stoppable reads a host's suspended units once per pass.
func (p *placer) stoppable(node string) (units []*state.Unit, err error) {
	units, known := p.suspended[node]
	if known {
		return units, nil
	}
	err = p.d.store.View(func(tx *state.Tx) (err error) {
		units, err = tx.Stoppable(node, time.Now())
		return err
	})
	units = slices.DeleteFunc(units, func(u *state.Unit) bool { // its agents could not confirm a claim
		return slices.ContainsFunc(u.Instances, func(in state.Instance) bool {
			h := p.hosts[in.Node]
			return h != nil && h.Away != "" && h.Node.Health != state.Down
		})
	})
	p.suspended[node] = units
	return units, err
}

// stopSuspended stops the units that are still suspended.
func (p *placer) stopSuspended(ctx context.Context, node string, units []*state.Unit) (stopped bool, _ error) {
	for _, u := range units {
		why := msg.Join(" ", "The suspended app was stopped because its Docker host needed the memory.",
			u.StorageWarning())
		e := u.Container.Event(uuid.NewString(), "container_memory_reclaimed",
			msg.New("stop suspended app {container} because the Docker host %s needed the memory",
				p.hosts[node].Node.Name), time.Now().UTC())
		e.Status = state.EventSubmit
		command, err := state.Record(e, &state.ActionScheduled{
			Container:  u.ID,
			Generation: u.Status().Generation,
			Seen:       u.Status().State,
			Action:     u.End,
			Suspended:  true,
			Why:        why.String(),
			WhyMsg:     why,
			At:         e.Time,
			Event:      e.ID,
		})
		if err != nil {
			return stopped, err
		}
		began := time.Now()
		done, err := p.d.StopSuspended(ctx, u, func() (bool, error) {
			done, err := p.d.node.Propose(ctx, command)
			return done == true, err
		})
		if code := fault.CodeOf(err); err != nil && code != fault.Conflict && code != fault.TooMany {
			return stopped, err
		}
		if done {
			stopped = true
			p.d.counts.reclaimed.Inc()
		} else if time.Since(began) >= claimTimeout {
			p.lead.claimExpired = time.Now()
			break
		}
	}
	return stopped, nil
}
