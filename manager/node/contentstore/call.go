package contentstore

import (
	"context"
	"encoding/json"
	"strings"

	"kiosc/cluster/fault"
)

// The methods that managers call on each other.
const (
	methodProbe    = "store-probe"
	methodSync     = "store-sync"
	methodValidate = "store-validate"
)

var errUnknownRequest = fault.New(fault.Invalid, "Cannot decode the other manager's request. Upgrade all managers to "+
	"the same version.")

// Serves reports whether Serve handles a method.
func Serves(method string) bool { return strings.HasPrefix(method, "store-") }

// Serve handles a call from another manager.
func (s *Service) Serve(ctx context.Context, method string, body []byte) ([]byte, error) {
	switch method {
	case methodProbe:
		return serve(ctx, body, s.serveProbe)
	case methodSync:
		return []byte("{}"), s.cfg.Node.Sync(ctx)
	case methodValidate:
		return serve(ctx, body, s.validate)
	case methodStart:
		return serve(ctx, body, s.serveStart)
	case methodList:
		return serve(ctx, body, s.serveList)
	}
	return nil, errUnknownRequest
}

func serve[In, Out any](ctx context.Context, body []byte, f func(context.Context, In) (Out, error)) ([]byte, error) {
	var in In
	if err := json.Unmarshal(body, &in); err != nil {
		return nil, err
	}
	out, err := f(ctx, in)
	if err != nil {
		return nil, err
	}
	return json.Marshal(out)
}
