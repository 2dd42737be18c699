// Package backoff computes the delays between retries, and waits for them.
//
// Invariant: a delay never exceeds its policy's maximum, whatever the number of failures.
package backoff

import (
	"context"
	"math/rand/v2"
	"time"
)

// Policy is an exponential backoff.
type Policy struct {
	First, Max time.Duration
	// Factor multiplies the delay after each failure. The default is 2.
	Factor int
}

// Delay returns the wait after a number of consecutive failures. It is First for the first one.
func (p Policy) Delay(failures int) time.Duration {
	factor, delay := time.Duration(max(p.Factor, 2)), p.First
	for ; failures > 1 && delay > 0; failures-- {
		if delay > p.Max/factor {
			return p.Max
		}
		delay *= factor
	}
	return min(delay, p.Max)
}

// Jitter returns a random duration between d/2 and d, so that many nodes do not retry at the same moment.
func Jitter(d time.Duration) time.Duration { return d/2 + rand.N(max(d/2, 1)) }

// Sleep waits for a duration. If ctx ends first, it returns ctx.Err().
func Sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
