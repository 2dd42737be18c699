// Package tracing exports request traces to an OpenTelemetry collector. It is disabled unless the standard
// OpenTelemetry environment variables are set.
//
// Invariants:
//   - Exporting never delays a request: spans that cannot be sent in time are dropped.
//   - Spans identify neither the user nor the requested URL.
package tracing

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"kiosc/proxy"
)

// closeTimeout bounds the wait for the collector at the end.
const closeTimeout = 3 * time.Second

// Tracer makes spans of requests.
type Tracer struct {
	provider *sdk.TracerProvider
	tracer   trace.Tracer
}

// Open returns nil where the environment names no collector. version is Kiosc's, and manager this one's name.
func Open(version, manager string, logger *slog.Logger) (*Tracer, error) {
	address, err := collector()
	if err != nil || address == "" {
		return nil, err
	}
	headers, err := headersOf(os.Getenv("OTEL_EXPORTER_OTLP_HEADERS"))
	if err != nil {
		return nil, err
	}
	about, err := resource.New(context.Background(), resource.WithAttributes(
		attribute.String("service.name", "kiosc"),
		attribute.String("service.version", version),
		attribute.String("service.instance.id", manager),
	), resource.WithFromEnv()) // which goes before
	if err != nil {
		return nil, fmt.Errorf("reading OTEL_RESOURCE_ATTRIBUTES: %w", err)
	}
	// Which requests are traced, OTEL_TRACES_SAMPLER says.
	provider := sdk.NewTracerProvider(sdk.WithResource(about), sdk.WithBatcher(&exporter{
		address: address,
		headers: headers,
		logger:  logger,
	}))
	logger.Info("request tracing enabled", "collector", address)
	return &Tracer{provider, provider.Tracer("kiosc/proxy")}, nil
}

// collector is the address for traces; empty where there is none.
func collector() (string, error) {
	address := os.Getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT")
	if base := os.Getenv("OTEL_EXPORTER_OTLP_ENDPOINT"); address == "" && base != "" {
		address = strings.TrimSuffix(base, "/") + "/v1/traces"
	}
	if address == "" || strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true") {
		return "", nil
	}
	if at, err := url.Parse(address); err != nil || at.Scheme != "http" && at.Scheme != "https" || at.Host == "" {
		return "", errors.New("OTEL_EXPORTER_OTLP_ENDPOINT must be a URL such as http://localhost:4318")
	}
	return address, nil
}

// headersOf reads names and values, as in "a=b,c=d%20e".
func headersOf(text string) (map[string]string, error) {
	headers := make(map[string]string)
	for pair := range strings.SplitSeq(text, ",") {
		if strings.TrimSpace(pair) == "" {
			continue
		}
		name, escaped, found := strings.Cut(pair, "=")
		value, err := url.PathUnescape(escaped)
		if !found || err != nil { // it may be a secret
			return nil, errors.New("OTEL_EXPORTER_OTLP_HEADERS must have the format name=value,name=value")
		}
		headers[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	return headers, nil
}

// Request makes a span of a request that has ended, and one of each of its parts.
func (t *Tracer) Request(r proxy.Trace) {
	parent := propagation.TraceContext{}.Extract(context.Background(), propagation.MapCarrier{"traceparent": r.Parent})
	ctx, span := t.tracer.Start(parent, r.Method+" "+r.Kind, trace.WithTimestamp(r.Began),
		trace.WithSpanKind(trace.SpanKindServer), trace.WithAttributes(
			attribute.String("http.request.method", r.Method),
			attribute.Int("http.response.status_code", r.Status),
			attribute.String("kiosc.request", r.Request.String()),
		))
	if r.Container != "" {
		span.SetAttributes(attribute.String("kiosc.container", r.Container))
	}
	if r.Status >= 500 {
		span.SetStatus(codes.Error, "")
	}
	began := r.Asked
	for _, part := range r.Parts {
		_, child := t.tracer.Start(ctx, part.Name, trace.WithTimestamp(began))
		child.End(trace.WithTimestamp(part.Ended))
		began = part.Ended
	}
	span.End(trace.WithTimestamp(r.Ended))
}

// Close sends what waits.
func (t *Tracer) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = t.provider.Shutdown(ctx) // what the collector doesn't take is lost
}
