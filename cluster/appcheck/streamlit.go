package appcheck

import (
	"cmp"
	"context"
	"regexp"
	"strings"

	"github.com/coder/websocket"
	"google.golang.org/protobuf/encoding/protowire"

	"kiosc/cluster/wire"
)

// Field numbers of Streamlit's protocol, which keeps them stable for its frontends.
const (
	backRerun    = 11 // BackMsg.rerun_script
	rerunContext = 8  // ClientState.context_info

	forwardDelta    = 5  // ForwardMsg.delta
	forwardFinished = 6  // ForwardMsg.script_finished
	forwardEvent    = 10 // ForwardMsg.session_event
	eventCompile    = 3  // SessionEvent.script_compilation_exception
	deltaElement    = 3  // Delta.new_element

	elementException     = 8  // Element.exception
	elementComponent     = 37 // Element.component_instance
	elementBidiComponent = 59 // Element.bidi_component

	exceptionType    = 1
	exceptionMessage = 2
	exceptionWarning = 5

	finishedUncompiled = 1 // ScriptFinishedStatus, which eventCompile follows
	finishedForRerun   = 2
)

// uncaughtException matches the log entries of current versions, of old ones, and of those that use the package rich.
// The page is no evidence, because st.exception shows the same element.
var uncaughtException = regexp.MustCompile(`Uncaught app|script_runner\.py|Traceback \(most recent call last\) ─`)

// scriptRun is how a run of a Streamlit script has ended.
type scriptRun struct {
	// exception is the last one that the page shows.
	exception string
	// uncompiled means that the script has not started.
	uncompiled bool
	// components send their values from the browser, which then runs the script again.
	components bool
}

// streamlit runs the script in a session. Its health check would need a setting, and gives no cause.
func (v *visit) streamlit(ctx context.Context) {
	s := v.open(ctx, v.beside("_stcore/stream"), v.beside("stream")) // the latter before version 1.18
	if s == nil {
		v.noSession(ctx)
		return
	}
	defer s.close()
	run, err := s.runScript(ctx, v.page.String())
	if died(ctx, err) {
		v.noSession(ctx)
	}
	if err != nil || run.exception == "" {
		return
	}
	line, output := v.awaitError(ctx)
	uncaught := uncaughtException.MatchString(oneLine(output))
	if line == "" || strings.HasPrefix(oneLine(run.exception), line) { // rich wraps long lines
		line = run.exception
	}
	if run.uncompiled || uncaught && (!run.components || causeOf(line).certain) {
		v.note(wire.CodeFails, line)
		return
	}
	v.note(wire.PartFails, run.exception)
}

func (s *session) runScript(ctx context.Context, url string) (run scriptRun, err error) {
	err = s.conn.Write(ctx, websocket.MessageBinary, appendField(nil, backRerun,
		appendField(nil, rerunContext, browserContext(url))))
	for err == nil {
		var message []byte
		message, err = s.read(ctx)
		if compile, ok := field(message, forwardEvent, eventCompile); ok {
			return scriptRun{exception: describeException(compile), uncompiled: true}, nil
		}
		if status, ok := field(message, forwardFinished); ok {
			if n, _ := protowire.ConsumeVarint(status); n != finishedForRerun && n != finishedUncompiled {
				return run, nil
			}
		}
		if delta, ok := field(message, forwardDelta); ok {
			run.add(delta)
		}
	}
	return run, err
}

func (r *scriptRun) add(delta []byte) {
	element, _ := field(delta, deltaElement)
	_, component := field(element, elementComponent)
	_, bidi := field(element, elementBidiComponent)
	r.components = r.components || component || bidi
	if exception, ok := field(element, elementException); ok {
		if _, warning := field(exception, exceptionWarning); !warning {
			r.exception = describeException(exception)
		}
	}
}

func describeException(exception []byte) string {
	kind, _ := field(exception, exceptionType)
	message, _ := field(exception, exceptionMessage)
	return cmp.Or(string(kind), "Exception") + ": " + string(message)
}

// browserContext is a ContextInfo, which scripts read from st.context.
func browserContext(url string) []byte {
	info := appendField(nil, 1, []byte("UTC"))
	info = protowire.AppendVarint(protowire.AppendTag(info, 2, protowire.VarintType), 0) // the time zone's offset
	info = appendField(info, 3, []byte("en-US"))
	info = appendField(info, 4, []byte(url))
	return appendField(info, 6, []byte("light"))
}

func appendField(message []byte, number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(message, number, protowire.BytesType), value)
}

// field returns the content of a nested field of a Protocol Buffers message.
func field(message []byte, path ...protowire.Number) (value []byte, ok bool) {
	if len(path) == 0 {
		return message, true
	}
	for {
		number, kind, tagSize := protowire.ConsumeTag(message)
		if tagSize < 0 {
			return nil, false
		}
		size := protowire.ConsumeFieldValue(number, kind, message[tagSize:])
		if size < 0 {
			return nil, false
		}
		if value, message = message[tagSize:tagSize+size], message[tagSize+size:]; number == path[0] {
			if kind == protowire.BytesType {
				value, _ = protowire.ConsumeBytes(value)
			}
			return field(value, path[1:]...)
		}
	}
}
