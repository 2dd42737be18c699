package appcheck

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/coder/websocket"

	"kiosc/cluster/wire"
)

// shinyPing gets an error response once the server has handled the messages before it. A server function without
// outputs and observers sends nothing else.
const shinyPing = `{"method":"kioscPing","tag":1,"args":[]}`

// shinyDocument is the output that contains a whole R Markdown document.
const shinyDocument = "__reactivedoc__"

var (
	// inServerFunction matches R's stack trace of an error outside of observers and outputs.
	inServerFunction = regexp.MustCompile(`(?m)^\s*\d+: (server|serverFuncSource)\b`)
	// missingValue matches R's complaints about NULL, which is the value of an input that was not sent.
	missingValue = regexp.MustCompile(`length|NULL|missing value|interpretable as logical|non-character|non-numeric`)
)

type shinyMessage struct {
	Busy     string
	Response json.RawMessage
	Values   json.RawMessage
	Errors   json.RawMessage
}

type shinyError struct {
	Message string
	// Type has the classes of an R condition.
	Type json.RawMessage
}

// shiny runs a session of Shiny for R or Python until its first outputs are complete.
func (v *visit) shiny(ctx context.Context) {
	page := readShinyPage(v.body, v.page)
	init, err := json.Marshal(map[string]any{"method": "init", "data": page.inputs})
	s := v.open(ctx, v.beside("websocket/"))
	if err != nil || s == nil {
		v.noSession(ctx)
		return
	}
	defer s.close()
	flush, reacted, err := s.firstFlush(ctx, init)
	if died(ctx, err) {
		v.judgeShinyDeath(ctx, page.complete, reacted)
		return
	}
	v.judgeShinyOutputs(ctx, flush)
}

func (v *visit) noSession(ctx context.Context) {
	if ctx.Err() == nil {
		v.note(wire.SessionUnclear, "")
	}
}

// firstFlush returns the first message with outputs, which is empty if the app has none. reacted means that the server
// function has created an observer or an output.
func (s *session) firstFlush(ctx context.Context, init []byte) (flush shinyMessage, reacted bool, err error) {
	err = s.conn.Write(ctx, websocket.MessageText, init)
	busy, pings := false, 0
	for ping := true; err == nil; {
		if ping {
			pings++
			_ = s.conn.Write(ctx, websocket.MessageText, []byte(shinyPing)) // the next read fails, too
		}
		var text []byte
		var m shinyMessage
		if text, err = s.read(ctx); len(text) == maxMessage && bytes.Contains(text, []byte(`"values":`)) {
			return flush, reacted, nil
		}
		_ = json.Unmarshal(text, &m) // apps may send anything
		switch ping = m.Busy == "idle"; {
		case m.Busy != "":
			busy, reacted = !ping, true
		case m.Values != nil && !busy:
			return m, reacted, nil
		case m.Response != nil:
			if pings--; pings <= 0 && !busy {
				return flush, reacted, nil
			}
		}
	}
	return flush, reacted, err
}

// judgeShinyDeath fails an app unless a browser might have kept the session alive with inputs that the check lacks.
func (v *visit) judgeShinyDeath(ctx context.Context, allInputs, reacted bool) {
	line, output := v.awaitErrorFor(ctx, evidencePatience)
	early := !reacted || inServerFunction.MatchString(output)
	// In Python, code that reads a missing input waits for it.
	python := strings.Contains(output, traceback)
	if line != "" && (allInputs || python || causeOf(line).certain || early && !missingValue.MatchString(line)) {
		v.note(wire.CodeFails, line)
		return
	}
	v.note(wire.SessionUnclear, line) // without an error, the app has closed the session on purpose
}

// judgeShinyOutputs warns of failed outputs. They fail the app only if it can show nothing else, whatever the inputs.
func (v *visit) judgeShinyOutputs(ctx context.Context, flush shinyMessage) {
	var values map[string]json.RawMessage
	var failed map[string]shinyError
	_ = json.Unmarshal(flush.Values, &values) // R sends an empty array for an empty object
	_ = json.Unmarshal(flush.Errors, &failed)
	hopeless, line := len(values) == 0, ""
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		e := failed[name]
		if line = e.Message; line == "" || bytes.Contains(e.Type, []byte("shiny.silent.error")) { // validate, req
			hopeless = false
			continue
		}
		if name == shinyDocument {
			if logged, _ := v.awaitError(ctx); logged != "" { // the message may be sanitized
				line = logged
			}
			v.note(wire.CodeFails, line)
			return
		}
		hopeless = hopeless && causeOf(line).installation
		v.note(wire.PartFails, name+": "+line)
	}
	if hopeless && line != "" {
		v.note(wire.CodeFails, line)
	}
}
