package tracing

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
)

// exportTimeout bounds one request to the collector.
const exportTimeout = 10 * time.Second

// exporter sends spans in OpenTelemetry's protocol, as JSON over HTTP. The library for it would make the program a
// sixth larger, by gRPC, for those few who trace.
type exporter struct {
	address string
	headers map[string]string
	logger  *slog.Logger
}

// ExportSpans sends spans once. Those that can't be sent are lost.
func (e *exporter) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	if err := e.send(ctx, spans); err != nil {
		e.logger.Warn("exporting traces failed", "number", len(spans), "error", err)
	}
	return nil
}

// Shutdown has nothing to end.
func (e *exporter) Shutdown(context.Context) error { return nil }

func (e *exporter) send(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	body, err := json.Marshal(encode(spans))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, exportTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, e.address, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	for name, value := range e.headers {
		request.Header.Set(name, value)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("the collector responded with %s", response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body) // for the connection to be used again
	return err
}

// What follows has the names and forms of OTLP's JSON: ids in hexadecimal, times as texts, kinds as numbers.

type export struct {
	ResourceSpans []resourceSpans `json:"resourceSpans"`
}

type resourceSpans struct {
	Resource   described    `json:"resource"`
	ScopeSpans []scopeSpans `json:"scopeSpans"`
}

type described struct {
	Attributes []keyValue `json:"attributes"`
}

type scopeSpans struct {
	Scope struct {
		Name string `json:"name"`
	} `json:"scope"`
	Spans []span `json:"spans"`
}

type span struct {
	TraceID      string     `json:"traceId"`
	SpanID       string     `json:"spanId"`
	ParentSpanID string     `json:"parentSpanId,omitempty"`
	Name         string     `json:"name"`
	Kind         int        `json:"kind"`
	Began        string     `json:"startTimeUnixNano"`
	Ended        string     `json:"endTimeUnixNano"`
	Attributes   []keyValue `json:"attributes,omitempty"`
	Status       struct {
		Code int `json:"code,omitempty"`
	} `json:"status"`
}

type keyValue struct {
	Key   string         `json:"key"`
	Value map[string]any `json:"value"`
}

// statusError is the code of a span that has failed; the library has another number for it.
const statusError = 2

func encode(spans []sdk.ReadOnlySpan) export {
	list := scopeSpans{}
	list.Scope.Name = spans[0].InstrumentationScope().Name
	for _, s := range spans {
		one := span{
			TraceID:    s.SpanContext().TraceID().String(),
			SpanID:     s.SpanContext().SpanID().String(),
			Name:       s.Name(),
			Kind:       int(s.SpanKind()),
			Began:      strconv.FormatInt(s.StartTime().UnixNano(), 10),
			Ended:      strconv.FormatInt(s.EndTime().UnixNano(), 10),
			Attributes: encodeAttributes(s.Attributes()),
		}
		if s.Parent().HasSpanID() {
			one.ParentSpanID = s.Parent().SpanID().String()
		}
		if s.Status().Code == codes.Error {
			one.Status.Code = statusError
		}
		list.Spans = append(list.Spans, one)
	}
	return export{[]resourceSpans{{
		Resource:   described{encodeAttributes(spans[0].Resource().Attributes())},
		ScopeSpans: []scopeSpans{list},
	}}}
}

func encodeAttributes(attributes []attribute.KeyValue) (list []keyValue) {
	for _, a := range attributes {
		value := map[string]any{"stringValue": a.Value.String()}
		if a.Value.Type() == attribute.INT64 {
			value = map[string]any{"intValue": a.Value.String()}
		}
		list = append(list, keyValue{string(a.Key), value})
	}
	return list
}
