package contentstore

import (
	"context"
	"encoding/json"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/manager/client"
)

// The methods that managers call on each other.
const (
	methodProbe = "store-probe"
	methodSync  = "store-sync"
	methodStart = "store-start"
	methodJobs  = "store-jobs"
)

// Serves reports whether Serve handles a method.
func Serves(method string) bool { return strings.HasPrefix(method, "store-") }

// Serve handles a call from another manager.
func (s *Service) Serve(ctx context.Context, method string, body []byte) ([]byte, error) {
	switch method {
	case methodProbe:
		return serve(ctx, body, s.serveProbe)
	case methodStart:
		return serve(ctx, body, s.startHere)
	case methodSync:
		return []byte("{}"), s.cfg.Node.Sync(ctx)
	case methodJobs:
		return json.Marshal(s.jobs.list())
	}
	return nil, fault.New(fault.Invalid, "Cannot decode the other manager's request. Upgrade all managers to the "+
		"same version.")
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

// start runs a job on a manager.
func (s *Service) start(ctx context.Context, manager string, request jobRequest) (job client.StoreJob, err error) {
	if manager == s.cfg.Node.ID() {
		return s.startHere(ctx, request)
	}
	err = s.cfg.Call(ctx, manager, methodStart, request, &job)
	return job, err
}
