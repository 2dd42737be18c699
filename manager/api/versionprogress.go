package api

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service"
	"kiosc/manager/service/versions"
	"kiosc/manager/web/download"
)

// progressEvery is also how soon a client that has left is noticed.
const progressEvery = 500 * time.Millisecond

// publishWithProgress streams client.PublishEvent. A failure before the first step is an ordinary error response.
func (a *API) publishWithProgress(c *fiber.Ctx, actor auth.Actor, app string, in versions.Input) error {
	ctx, cancel := context.WithCancel(a.closing)
	var (
		latest    atomic.Pointer[versions.Progress]
		published versions.View
		failure   error
		running   sync.WaitGroup
	)
	started, done := make(chan struct{}), make(chan struct{})
	running.Go(func() {
		defer close(done)
		published, failure = a.service.Versions.Publish(ctx, actor, app, in, func(p versions.Progress) {
			if latest.Swap(&p) == nil {
				close(started)
			}
		})
	})
	select {
	case <-started:
	case <-done:
		if failure != nil {
			cancel()
			return failure
		}
	}
	site := a.site(c)
	out, pipe := io.Pipe()
	running.Go(func() {
		lines, tick := json.NewEncoder(pipe), time.NewTicker(progressEvery)
		defer tick.Stop()
		for {
			if p := latest.Load(); p != nil {
				_ = lines.Encode(client.PublishEvent{Step: p.Step.String(), Bytes: p.Bytes}) // fails only after cancel
			}
			select {
			case <-tick.C:
			case <-done:
				pipe.CloseWithError(lines.Encode(a.lastEvent(site, &published, failure)))
				return
			}
		}
	})
	return download.Send(c, "publish.jsonl", "application/x-ndjson", stoppable{out, func() {
		cancel()
		out.Close()
		running.Wait()
	}})
}

func (a *API) lastEvent(site string, v *versions.View, err error) client.PublishEvent {
	if err == nil {
		return client.PublishEvent{Version: new(asVersion(site, v))}
	}
	if known, ok := errors.AsType[*fault.Error](err); ok && known.Code != fault.Internal && service.Status(err) != 0 {
		return client.PublishEvent{Error: known.Sentence().String(), Status: service.Status(err)}
	}
	a.opts.Logger.Error("publishing a version failed", "error", err)
	return client.PublishEvent{Error: generalText, Status: fiber.StatusInternalServerError}
}

// stoppable is a response body whose Close ends the work behind it.
type stoppable struct {
	io.Reader
	stop func()
}

func (s stoppable) Close() error {
	s.stop()
	return nil
}
