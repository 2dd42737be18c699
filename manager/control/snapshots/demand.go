package snapshots

import (
	"cmp"
	"context"
	"maps"
	"time"

	"golang.org/x/time/rate"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

const (
	// A user can request demandBurst snapshots in a row, and then one per demandEvery.
	demandBurst = 10
	demandEvery = 5 * time.Minute
	// maxDemands limits the on-demand snapshots that run or wait, in total and per user.
	maxDemands        = 200
	maxDemandsPerUser = 4
)

// demand limits on-demand snapshots.
type demand struct {
	pending int
	users   map[string]*requester
}

type requester struct {
	pending int
	limiter *rate.Limiter
}

// admit counts a request, or refuses it.
func (l *leadership) admit(user string) (done func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := &l.demand
	if d.users == nil {
		d.users = make(map[string]*requester)
	}
	maps.DeleteFunc(d.users, func(_ string, r *requester) bool {
		return r.pending == 0 && r.limiter.Tokens() >= demandBurst
	})
	r := cmp.Or(d.users[user], &requester{limiter: rate.NewLimiter(rate.Every(demandEvery), demandBurst)})
	d.users[user] = r
	switch {
	case d.pending >= maxDemands || user != "" && r.pending >= maxDemandsPerUser:
		return nil, fault.New(fault.TooMany, "Too many snapshots are in progress. Try again when they have finished.")
	case user != "" && !r.limiter.Allow():
		return nil, fault.New(fault.TooMany, "You have requested too many snapshots. Try again in five minutes.")
	}
	d.pending++
	r.pending++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		d.pending--
		r.pending--
	}, nil
}

func (l *leadership) takeOnDemand(ctx context.Context, r request) (s state.Snapshot, err error) {
	var repository state.SnapshotRepository
	var source state.SnapshotSource
	reason := state.SnapshotManual
	if err := l.store.View(func(tx *state.Tx) (err error) {
		if r.Safety && tx.FeatureLevel() >= state.Level7 {
			reason = state.SnapshotSafety
		}
		if repository, err = tx.CurrentRepository(r.Volume); err == nil {
			repository.Volume = r.Volume
			source, err = tx.SnapshotSource(&repository)
		}
		return err
	}); err != nil {
		return s, err
	}
	_, _ = l.cfg.Content.Await(ctx) // OffOn reports the error
	if err := l.OffOn(source.Node); err != nil {
		return s, err
	}
	done, err := l.admit(r.User)
	if err != nil {
		return s, err
	}
	defer done()
	if err := l.ensureRecord(ctx, &repository); err != nil {
		return s, err
	}
	err = l.with(ctx, snapshotClaim(forDemand, &repository, source), func(ctx context.Context) (err error) {
		s, err = l.take(ctx, repository, reason, r.Pause)
		return err
	})
	return s, userError(err)
}
