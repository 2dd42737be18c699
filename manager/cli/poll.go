package cli

import (
	"context"
	"errors"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/manager/client"
)

// overdue is the cause of a context that has ended because of a deadline.
type overdue string

func (o overdue) Error() string { return string(o) }

var errEnded = errors.New("interrupted")

// interrupted says why a request has ended with its context.
func interrupted(ctx context.Context) error {
	if cause := context.Cause(ctx); errors.As(cause, new(overdue)) {
		return cause
	}
	return errEnded
}

// pauses are those between a command's looks at what it waits for. They begin short, as most of that is soon over, and
// grow with the time that it takes.
type pauses struct{ next time.Duration }

const firstPause, longestPause = 20 * time.Millisecond, time.Second

// wait returns after the next pause, or earlier where ctx ends.
func (p *pauses) wait(ctx context.Context) {
	p.next = min(max(p.next*3/2, firstPause), longestPause)
	_ = backoff.Sleep(ctx, p.next)
}

// poll calls look until it says that it is done, or has failed for good.
func poll(ctx context.Context, look func() (done bool, err error)) error {
	for pause := new(pauses); ; pause.wait(ctx) {
		done, err := look()
		switch {
		case ctx.Err() != nil:
			return interrupted(ctx)
		case done, err != nil && !client.IsTemporary(err):
			return err
		}
	}
}
