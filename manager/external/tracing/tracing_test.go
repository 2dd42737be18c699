package tracing_test

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager/external/tracing"
	"kiosc/proxy"
)

// keyValue is an attribute in OTLP's JSON.
type keyValue struct {
	Key   string
	Value struct{ StringValue, IntValue string }
}

type span struct {
	TraceID, SpanID, ParentSpanID, Name string
	Kind                                int
	StartTimeUnixNano, EndTimeUnixNano  string
	Attributes                          []keyValue
	Status                              struct{ Code int }
}

// export is what a collector gets.
type export struct {
	ResourceSpans []struct {
		Resource   struct{ Attributes []keyValue }
		ScopeSpans []struct{ Spans []span }
	}
}

func attributes(list []keyValue) map[string]string {
	out := make(map[string]string)
	for _, a := range list {
		out[a.Key] = a.Value.StringValue + a.Value.IntValue
	}
	return out
}

func TestRequest(t *testing.T) {
	var got export
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.URL.Path != "/v1/traces" || r.Header.Get("Key") != "a b" || json.Unmarshal(body, &got) != nil {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	defer collector.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.URL)
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "Key=a%20b")
	t.Setenv("OTEL_RESOURCE_ATTRIBUTES", "deployment.environment=test")
	tracer, err := tracing.Open("1.2.3", "m1", slog.New(slog.DiscardHandler))
	require.NoError(t, err)

	at := time.Unix(1700000000, 0)
	tracer.Request(proxy.Trace{
		Parent:    "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
		Method:    "GET",
		Kind:      "app",
		Container: "c1",
		Status:    502,
		Began:     at,
		Asked:     at.Add(time.Second),
		Ended:     at.Add(4 * time.Second),
		Parts: []proxy.Part{
			{Name: "authorised", Ended: at.Add(2 * time.Second)},
			{Name: "dialled", Ended: at.Add(3 * time.Second)},
		},
	})
	tracer.Close()

	require.Len(t, got.ResourceSpans, 1)
	about := attributes(got.ResourceSpans[0].Resource.Attributes)
	require.Equal(t, []string{"kiosc", "1.2.3", "m1", "test"}, []string{about["service.name"], about["service.version"],
		about["service.instance.id"], about["deployment.environment"]})
	spans := got.ResourceSpans[0].ScopeSpans[0].Spans
	require.Len(t, spans, 3)
	whole := spans[2]
	require.Equal(t, "0af7651916cd43dd8448eb211c80319c", whole.TraceID)
	require.Equal(t, "b7ad6b7169203331", whole.ParentSpanID, "of the proxy in front")
	require.Equal(t, [2]string{"1700000000000000000", "1700000004000000000"},
		[2]string{whole.StartTimeUnixNano, whole.EndTimeUnixNano})
	require.Equal(t, [2]int{2, 2}, [2]int{whole.Kind, whole.Status.Code}, "a server's, and failed")
	require.Equal(t, map[string]string{
		"http.request.method":       "GET",
		"http.response.status_code": "502",
		"kiosc.request":             "0000000000000000",
		"kiosc.container":           "c1",
	}, attributes(whole.Attributes))
	for i, name := range []string{"authorised", "dialled"} {
		require.Equal(t, [3]string{name, whole.SpanID, whole.TraceID},
			[3]string{spans[i].Name, spans[i].ParentSpanID, spans[i].TraceID})
	}
	require.Equal(t, spans[0].EndTimeUnixNano, spans[1].StartTimeUnixNano)
}

func TestOpen(t *testing.T) {
	const endpoint = "OTEL_EXPORTER_OTLP_ENDPOINT"
	for name, c := range map[string]struct {
		environment map[string]string
		traces      bool
		fails       string
	}{
		"nothing is set": {},
		"an address":     {environment: map[string]string{endpoint: "http://[::1]:1"}, traces: true},
		"turned off": {environment: map[string]string{
			endpoint:            "http://[::1]:1",
			"OTEL_SDK_DISABLED": "true",
		}},
		"no address": {environment: map[string]string{endpoint: "localhost:4317"}, fails: "must be a URL"},
		"headers that can't be read": {environment: map[string]string{
			endpoint:                     "http://[::1]:1",
			"OTEL_EXPORTER_OTLP_HEADERS": "secret",
		}, fails: "must have the format name=value"},
	} {
		t.Run(name, func(t *testing.T) {
			for key, value := range c.environment {
				t.Setenv(key, value)
			}
			tracer, err := tracing.Open("1", "m1", slog.New(slog.DiscardHandler))
			if c.fails != "" {
				require.ErrorContains(t, err, c.fails)
				require.NotContains(t, err.Error(), "secret")
				return
			}
			require.NoError(t, err)
			if require.Equal(t, c.traces, tracer != nil); tracer != nil {
				tracer.Close()
			}
		})
	}
}
