package contentstore

import (
	"cmp"
	"context"
	"io"
	"strings"
	"time"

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
	return s.verify(ctx, &guarded{s, h.place}, t, depth{full: run.Input.Full})
}

// VerifyNext checks that all content exists, and reads as much of it as the budget allows. It is a periodic task.
func (s *Service) VerifyNext(ctx context.Context) (msg.Text, error) {
	store, err := s.inUse(ctx)
	if store == nil {
		return summaryUnused, err
	}
	var t tally
	if err := s.verify(ctx, store, &t, depth{slice: true}); err != nil {
		return "", err
	}
	return msg.New("no problems found, %s read", msg.Bytes(t.get().Bytes)), nil
}

// depth says whether a verification reads all data, the next slice of it, or none.
type depth struct{ full, slice bool }

func (s *Service) verify(ctx context.Context, store blob.Store, t *tally, d depth) error {
	listed := 0 // bytes
	report := func(problem msg.Text) {
		t.update(func(r *result) {
			if r.ProblemCount++; len(r.Problems) < maxProblems && listed < maxListBytes {
				text := strings.ToValidUTF8(msg.Truncate(problem, maxProblemBytes).String(), "?")
				r.Problems, listed = append(r.Problems, text), listed+len(text)
			}
		})
	}
	level, err := s.cfg.Node.Store().FeatureLevel()
	if err != nil {
		return err
	}
	for _, section := range s.sections {
		if section.Verify != nil {
			err = cmp.Or(err, sectionError(section, section.Verify(ctx, counted{store, t}, d.full, report)))
		}
	}
	done := state.ContentVerified{Read: d.full || d.slice}
	if d.slice && level >= state.Level7 { // earlier levels cannot record the cursor
		var failure error
		done.Cursor, failure = s.scrub(ctx, counted{store, t}, report)
		err = cmp.Or(err, failure)
	}
	if err = cmp.Or(err, ctx.Err()); err == nil && level >= state.Level7 { // an interrupted verification proves nothing
		done.At = time.Now().UTC()
		_, err = s.cfg.Node.Propose(ctx, &done)
	}
	if count := t.get().ProblemCount; err == nil && count > 0 {
		return fault.New(fault.Unavailable, msg.New("Missing or damaged items in the content store: %d. "+
			"\"kiosc store status\" shows what is still affected.", count))
	}
	return err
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
