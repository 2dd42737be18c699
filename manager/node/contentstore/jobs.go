package contentstore

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/client"
)

const (
	kindVerify  = "verify"
	kindMigrate = "migrate"
	// keptJobs is the number of jobs that a manager remembers, and keptProblems that of the problems of each.
	keptJobs     = 8
	keptProblems = 200
	jobTimeout   = 7 * 24 * time.Hour
)

var errBusy = fault.New(fault.Conflict, "The content store is being verified or migrated. \"kiosc store status\" "+
	"shows the progress.")

type jobRequest struct {
	Kind        string
	Full        bool
	Destination string
}

// job is a verification or migration. It outlives the request that started it, but not the manager.
type job struct {
	request jobRequest
	mu      sync.Mutex
	status  client.StoreJob
}

func (j *job) update(f func(*client.StoreJob)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	f(&j.status)
}

func (j *job) snapshot() client.StoreJob {
	j.mu.Lock()
	defer j.mu.Unlock()
	status := j.status
	status.Problems = append([]string{}, status.Problems...)
	return status
}

// jobs runs one job at a time.
type jobs struct {
	mu      sync.Mutex
	recent  []*job // newest first
	cancel  context.CancelFunc
	stopped bool
	active  sync.WaitGroup
}

func (js *jobs) list() (list []client.StoreJob) {
	js.mu.Lock()
	defer js.mu.Unlock()
	for _, j := range js.recent {
		list = append(list, j.snapshot())
	}
	return list
}

func (js *jobs) running() bool {
	list := js.list()
	return len(list) > 0 && list[0].Finished == nil
}

// start runs a job, or returns the running one if it has the same request.
func (js *jobs) start(j *job, run func(context.Context) error) (client.StoreJob, error) {
	js.mu.Lock()
	defer js.mu.Unlock()
	if js.stopped {
		return client.StoreJob{}, context.Canceled
	}
	if len(js.recent) > 0 {
		if last := js.recent[0].snapshot(); last.Finished == nil && js.recent[0].request == j.request {
			return last, nil
		} else if last.Finished == nil {
			return client.StoreJob{}, errBusy
		}
	}
	js.recent = slices.Insert(js.recent[:min(len(js.recent), keptJobs-1)], 0, j)
	ctx, cancel := context.WithTimeout(context.Background(), jobTimeout)
	js.cancel = cancel
	js.active.Go(func() {
		defer cancel()
		err := run(ctx)
		j.update(func(status *client.StoreJob) {
			if status.Finished = new(time.Now().UTC()); err != nil {
				status.Error = err.Error()
			}
		})
	})
	return j.snapshot(), nil
}

func (js *jobs) stop() {
	js.mu.Lock()
	if js.stopped = true; js.cancel != nil {
		js.cancel()
	}
	js.mu.Unlock()
	js.active.Wait()
}

func (s *Service) startHere(ctx context.Context, request jobRequest) (client.StoreJob, error) {
	j := &job{request: request, status: client.StoreJob{
		ID:          uuid.NewString(),
		Kind:        request.Kind,
		Manager:     s.nameOf(s.cfg.Node.ID()),
		Started:     time.Now().UTC(),
		Destination: request.Destination,
	}}
	h := s.check(ctx)
	if request.Kind == kindVerify {
		if h.err != nil {
			return client.StoreJob{}, h.err
		}
		return s.jobs.start(j, func(ctx context.Context) error { return s.verify(ctx, &guarded{s, h.place}, j) })
	}
	if h.place == nil {
		return client.StoreJob{}, h.err
	}
	m, err := s.newMigration(ctx, h.place, j)
	if err != nil {
		return client.StoreJob{}, err
	}
	return s.jobs.start(j, m.run)
}

// allJobs returns the jobs of each reachable manager, newest first.
func (s *Service) allJobs(ctx context.Context) ([][]client.StoreJob, error) {
	members, err := s.others()
	lists := make([][]client.StoreJob, len(members))
	ctx, cancel := context.WithTimeout(ctx, probeTimeout/2)
	defer cancel()
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() { s.cfg.Call(ctx, m.ID, methodJobs, struct{}{}, &lists[i]) })
	}
	asking.Wait()
	return append(lists, s.jobs.list()), err
}

// Job returns the progress of a job on any manager.
func (s *Service) Job(ctx context.Context, id string) (client.StoreJob, error) {
	lists, err := s.allJobs(ctx)
	for _, job := range slices.Concat(lists...) {
		if job.ID == id {
			return job, nil
		}
	}
	if err == nil {
		err = fault.New(fault.NotFound, "The job is unknown, or its manager has stopped. Start it again.")
	}
	return client.StoreJob{}, err
}

// sectionError names the section in an error that is not meant for users.
func sectionError(section Section, err error) error {
	if err == nil || errors.As(err, new(*fault.Error)) || errors.Is(err, context.Canceled) {
		return err
	}
	return fault.New(fault.Unavailable, msg.New("Processing %s in the content store failed: %s.", section.Prefix,
		err.Error()))
}
