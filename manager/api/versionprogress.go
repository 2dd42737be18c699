package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"sync"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service"
	"kiosc/manager/service/versions"
	"kiosc/manager/web/download"
)

// publishWithProgress streams client.PublishEvent. A request that is refused gets an ordinary error response. A
// disconnect ends only the stream.
func (a *API) publishWithProgress(c *fiber.Ctx, actor auth.Actor, app string, in versions.Input) error {
	publishing, err := a.service.Versions.StartPublish(a.closing, actor, app, in)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(a.closing)
	site := a.site(c)
	out, pipe := io.Pipe()
	var streaming sync.WaitGroup
	streaming.Go(func() {
		lines, step := json.NewEncoder(pipe), versions.FirstStep
		send := func(p versions.Progress) {
			step = cmp.Or(p.Step, step) // clients print each step
			// Writing fails only after cancel.
			_ = lines.Encode(client.PublishEvent{Operation: publishing.ID, Step: step.String(), Bytes: p.Bytes})
		}
		send(versions.Progress{})
		published, err := publishing.Wait(ctx, send)
		last := a.lastEvent(site, &published, err)
		last.Operation = publishing.ID
		pipe.CloseWithError(lines.Encode(last))
	})
	return download.Send(c, "publish.jsonl", "application/x-ndjson", stoppable{out, func() {
		cancel()
		out.Close()
		streaming.Wait()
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

// stoppable is a response body whose Close ends the goroutine that writes it.
type stoppable struct {
	io.Reader
	stop func()
}

func (s stoppable) Close() error {
	s.stop()
	return nil
}
