package notices

import (
	"context"
	"maps"
	"time"

	"kiosc/cluster/state"
)

// maxPatience limits how many times Pace.Over an app must stay up. It is once per retry, so that a slow crash loop
// remains one outage.
const maxPatience = 3

// outages ends the outages of apps that have stayed up or were stopped. A new leader restarts the wait, which only
// delays the notification.
type outages struct {
	*Sender
	up map[string]uptime // by container
}

// uptime is since when an app has been seen up after the outage's latest failure.
type uptime struct {
	outage state.Outage
	since  time.Time
}

func (o *outages) look(ctx context.Context) (again time.Duration, err error) {
	ended, err := o.ended(time.Now())
	for i := 0; i < len(ended) && err == nil; i++ {
		_, err = o.cfg.Node.Propose(ctx, &ended[i])
	}
	return o.cfg.Pace.Look, err
}

func (o *outages) ended(now time.Time) (ended []state.OutageEnded, err error) {
	before := maps.Clone(o.up)
	clear(o.up)
	err = o.cfg.Node.Store().View(func(tx *state.Tx) error {
		all, err := tx.Outages()
		for _, one := range all {
			progress, retries, err := tx.ProgressOf(one, now)
			if err != nil {
				return err
			}
			recovered := false
			if progress == state.OutageUp {
				up := before[one.Container]
				if up.outage.Failures != one.Failures || !up.outage.Since.Equal(one.Since) {
					up = uptime{one, now}
				}
				o.up[one.Container] = up
				recovered = now.Sub(up.since) >= o.cfg.Pace.Over*time.Duration(min(max(retries, 1), maxPatience))
			}
			if recovered || progress == state.OutageObsolete {
				ended = append(ended, state.OutageEnded{
					Container: one.Container,
					Failures:  one.Failures,
					Recovered: recovered,
					At:        now.UTC(),
				})
			}
		}
		return err
	})
	return ended, err
}
