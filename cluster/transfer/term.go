package transfer

import "context"

type termKey struct{}

// WithTerm marks the jobs that run with ctx as a leader's. An agent rejects or cancels them once it has seen a later
// Raft term, so a former leader cannot overwrite a volume that is in use again.
func WithTerm(ctx context.Context, term uint64) context.Context {
	return context.WithValue(ctx, termKey{}, term)
}

// Term returns the term of WithTerm, or 0.
func Term(ctx context.Context) uint64 {
	term, _ := ctx.Value(termKey{}).(uint64)
	return term
}
