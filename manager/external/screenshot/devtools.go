package screenshot

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"kiosc/cluster/backoff"
)

// devtools speaks the DevTools protocol with a browser over its pipe: JSON messages that end with a zero byte.
type devtools struct {
	in      io.Writer
	out     *bufio.Reader
	session string // of the page; empty for the browser itself
	sent    int
}

func newDevtools(in io.Writer, out io.Reader) *devtools {
	return &devtools{in: in, out: bufio.NewReader(out)}
}

// command is a message to the browser, and answer one from it. Events, which have no id, are left out.
type command struct {
	ID      int    `json:"id"`
	Session string `json:"sessionId,omitempty"`
	Method  string `json:"method"`
	Params  any    `json:"params"`
}

type answer struct {
	ID     int
	Result json.RawMessage
	Error  *struct{ Message string }
}

type params map[string]any

// refusal is an answer of the browser's that says why it has not done something.
type refusal struct{ method, why string }

func (r *refusal) Error() string { return r.method + ": " + r.why }

// call sends a command and reads its answer into result.
func (t *devtools) call(method string, in params, result any) error {
	t.sent++
	message, err := json.Marshal(command{t.sent, t.session, method, in})
	if err == nil {
		_, err = t.in.Write(append(message, 0))
	}
	for err == nil {
		if message, err = t.out.ReadBytes(0); err != nil {
			break
		}
		var a answer
		if err = json.Unmarshal(message[:len(message)-1], &a); err != nil || a.ID != t.sent {
			continue
		}
		if a.Error != nil {
			return &refusal{method, a.Error.Message}
		}
		return json.Unmarshal(a.Result, result)
	}
	return fmt.Errorf("%s: %w", method, err)
}

// picture opens a page and waits until it looks ready.
func (t *devtools) picture(ctx context.Context, page string) (png []byte, err error) {
	var target struct{ TargetID string }
	if err := t.call("Target.createTarget", params{"url": "about:blank"}, &target); err != nil {
		return nil, err
	}
	var attached struct{ SessionID string }
	if err := t.call("Target.attachToTarget", params{"targetId": target.TargetID, "flatten": true},
		&attached); err != nil {
		return nil, err
	}
	t.session = attached.SessionID
	var gone struct{ ErrorText string }
	if err := t.call("Page.navigate", params{"url": page}, &gone); err != nil {
		return nil, err
	}
	if gone.ErrorText != "" {
		return nil, errors.New("opening the page: " + gone.ErrorText)
	}
	return t.whenStill(ctx)
}

// whenStill returns the picture of the page once it has stopped to change, or was given enough time.
func (t *devtools) whenStill(ctx context.Context) (png []byte, err error) {
	began := time.Now()
	changed := began
	for time.Since(began) < patience && time.Since(changed) < still {
		var shot struct{ Data []byte }
		var notYet *refusal // while one page takes the place of another
		err = t.call("Page.captureScreenshot", params{"format": "png"}, &shot)
		switch {
		case errors.As(err, &notYet):
			changed = time.Now()
		case err != nil:
			return nil, err
		case !bytes.Equal(shot.Data, png):
			png, changed = shot.Data, time.Now()
		}
		if err := backoff.Sleep(ctx, look); err != nil {
			return nil, err
		}
	}
	if png == nil {
		return nil, err
	}
	return png, nil
}
