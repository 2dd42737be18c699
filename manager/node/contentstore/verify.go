package contentstore

import (
	"cmp"
	"context"
	"io"
	"strings"

	"kiosc/cluster/blob"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// A result lists up to maxProblems problems, which must fit into an operation's record.
const (
	maxProblems     = 200
	maxProblemBytes = 2 << 10
	maxListBytes    = state.MaxOperationData - 4*maxProblemBytes
)

// Verify starts a verification on the leader. The event is stored with the request.
func (s *Service) Verify(ctx context.Context, a auth.Actor, full bool, e state.Event) (out client.StoreJob, err error) {
	if _, err := s.record(); err != nil {
		return out, err
	}
	err = s.cfg.Node.WithLeader(ctx, func(leader string) (err error) {
		out, err = s.start(ctx, leader, false, request{Kind: kindVerify, Full: full}, origin{a, &e})
		return err
	})
	return out, err
}

func (s *Service) runVerification(ctx context.Context, run *attempt, t *tally) error {
	h := s.check(ctx)
	if h.err != nil {
		return h.err
	}
	return s.verify(ctx, &guarded{s, h.place}, run.Input.Full, t)
}

// VerifyPresence checks that all content exists. It is a periodic task.
func (s *Service) VerifyPresence(ctx context.Context) (msg.Text, error) {
	store, err := s.inUse(ctx)
	if store == nil {
		return summaryUnused, err
	}
	return "no problems found", s.verify(ctx, store, false, &tally{})
}

func (s *Service) verify(ctx context.Context, store blob.Store, full bool, t *tally) (err error) {
	listed := 0 // bytes
	report := func(problem msg.Text) {
		t.update(func(r *result) {
			if r.ProblemCount++; len(r.Problems) < maxProblems && listed < maxListBytes {
				text := strings.ToValidUTF8(msg.Truncate(problem, maxProblemBytes).String(), "?")
				r.Problems, listed = append(r.Problems, text), listed+len(text)
			}
		})
	}
	for _, section := range s.sections {
		if section.Verify != nil {
			err = cmp.Or(err, sectionError(section, section.Verify(ctx, counted{store, t}, full, report)))
		}
	}
	if count := t.get().ProblemCount; err == nil && count > 0 {
		return fault.New(fault.Unavailable, msg.New("Missing or damaged items in the content store: %d. "+
			"\"kiosc store verify\" lists them.", count))
	}
	return cmp.Or(err, ctx.Err()) // an interrupted verification proves nothing
}

// counted adds reads to a tally.
type counted struct {
	blob.Store
	tally *tally
}

func (c counted) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	r, err := c.Store.Get(ctx, key, offset, length)
	if err != nil {
		return nil, err
	}
	c.tally.update(func(r *result) { r.Objects++ })
	return countedReader{r, c.tally}, nil
}

type countedReader struct {
	io.ReadCloser
	tally *tally
}

func (c countedReader) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	c.tally.update(func(r *result) { r.Bytes += int64(n) })
	return n, err
}
