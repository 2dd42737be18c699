package appcheck

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/wire"
)

// logDelay is how long a line usually takes to reach the log.
const logDelay = 500 * time.Millisecond

// dash requests what the browser needs before it shows anything. Callbacks are single outputs, and are not run.
func (v *visit) dash(ctx context.Context) {
	for _, path := range []string{"_dash-layout", "_dash-dependencies"} {
		response, err := v.send(ctx, http.MethodGet, v.beside(path), v.header(), "")
		if err != nil {
			return
		}
		response.Body.Close()
		if response.StatusCode == http.StatusInternalServerError {
			v.failRequest(ctx, response)
			return
		}
	}
}

// voila has run the notebook for the start page, and has stopped at the first cell that failed.
func (v *visit) voila(ctx context.Context) {
	const failure = "There was an error when executing cell"
	if v.pageHas(failure) {
		line, _ := v.awaitError(ctx)
		v.note(wire.CodeFails, cmp.Or(line, failure))
	}
}

// bokeh covers Panel. The server has run the script for the start page, and reports a failure only in its log.
func (v *visit) bokeh(ctx context.Context) {
	const failure = "Error running application handler"
	if backoff.Sleep(ctx, logDelay) != nil || !strings.Contains(strings.Join(v.Output(ctx), "\n"), failure) {
		return
	}
	line, _ := v.awaitError(ctx)
	v.note(wire.CodeFails, cmp.Or(line, failure))
}
