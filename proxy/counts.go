package proxy

import (
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// answerer is who answers a request.
type answerer int

const (
	byPage answerer = iota // Kiosc itself
	byAPI                  // likewise
	byApp                  // in a container
	answerers
)

var answererNames = [answerers]string{"page", "api", "app"}

// ownAnswerer is that of a request to Kiosc itself: the addresses of its API have a part of that name.
func ownAnswerer(target string) answerer {
	if path, _, _ := strings.Cut(target, "?"); strings.Contains(path, "/api/") {
		return byAPI
	}
	return byPage
}

// maxStatus is the highest status that a head can have, and one.
const maxStatus = 1000

// counts are what passes through a server. All of it is a few atomic
// additions for each exchange and piece of a body, and nothing is allocated.
type counts struct {
	answers  *prometheus.CounterVec
	known    [answerers][maxStatus]atomic.Pointer[prometheus.Counter] // of answers
	latency  *prometheus.HistogramVec
	waits    [answerers]prometheus.Observer // of latency
	streams  prometheus.Gauge
	upgraded prometheus.Gauge
	in, out  prometheus.Counter

	// Requests to apps are also counted under the metric names of the first release.
	appRequests *prometheus.CounterVec
	appClasses  [5]prometheus.Counter // of appRequests: 1xx to 5xx
	appLatency  prometheus.Histogram
}

func newCounts() *counts {
	buckets := []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 60}
	c := &counts{
		answers: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "kiosc_http_requests_total",
			Help: "Requests by handler (app, page or API) and status; 101 counts upgrades, such as " +
				"WebSockets."}, []string{"kind", "code"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "kiosc_http_answer_seconds",
			Help:    "Time from a request (for apps, from its authorization) to the response header.",
			Buckets: buckets}, []string{"kind"}),
		streams: prometheus.NewGauge(prometheus.GaugeOpts{Name: "kiosc_proxy_streams",
			Help: "Number of active requests, event streams and WebSockets to apps."}),
		upgraded: prometheus.NewGauge(prometheus.GaugeOpts{Name: "kiosc_proxy_upgraded_streams",
			Help: "Number of open upgraded connections to apps, such as WebSockets."}),
		in: prometheus.NewCounter(prometheus.CounterOpts{Name: "kiosc_proxy_received_bytes_total",
			Help: "Bytes sent to apps in request bodies and upgraded connections."}),
		out: prometheus.NewCounter(prometheus.CounterOpts{Name: "kiosc_proxy_sent_bytes_total",
			Help: "Bytes received from apps in response bodies and upgraded connections."}),
		appRequests: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "kiosc_proxy_requests_total",
			Help: "Requests to apps by status class; 1xx are upgrades, such as to WebSockets."}, []string{"class"}),
		appLatency: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "kiosc_proxy_answer_seconds",
			Help: "Time from an authorized request to the app's response header.", Buckets: buckets}),
	}
	for i := range c.appClasses {
		c.appClasses[i] = c.appRequests.WithLabelValues(strconv.Itoa(i+1) + "xx")
	}
	for by, name := range answererNames {
		c.waits[by] = c.latency.WithLabelValues(name)
	}
	return c
}

// status counts an answer.
func (c *counts) status(by answerer, status int) {
	if status < 100 || status >= maxStatus {
		return
	}
	known := &c.known[by][status]
	counter := known.Load()
	if counter == nil {
		made := c.answers.WithLabelValues(answererNames[by], strconv.Itoa(status))
		counter = &made
		known.Store(counter)
	}
	(*counter).Inc()
	if class := status / 100; by == byApp && class <= len(c.appClasses) {
		c.appClasses[class-1].Inc()
	}
}

// answered counts an answer whose head is there, to a request from a time.
func (c *counts) answered(by answerer, status int, began time.Time) {
	c.status(by, status)
	seconds := time.Since(began).Seconds()
	c.waits[by].Observe(seconds)
	if by == byApp {
		c.appLatency.Observe(seconds)
	}
}

// Collectors are the server's metrics, for a registry of Prometheus.
func (s *Server) Collectors() []prometheus.Collector {
	c := s.counts
	gauge := func(name, help string, of func() int) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help},
			func() float64 { return float64(of()) })
	}
	return []prometheus.Collector{c.answers, c.latency, c.streams, c.upgraded, c.in, c.out, c.appRequests, c.appLatency,
		gauge("kiosc_http_connections", "Number of open client connections.", func() int { return len(s.slots) }),
		gauge("kiosc_http_connections_limit", "Maximum number of client connections; further connections wait.",
			func() int { return cap(s.slots) })}
}

// counted counts what is written.
type counted struct {
	to    io.Writer
	bytes prometheus.Counter
}

func (c counted) Write(p []byte) (int, error) {
	n, err := c.to.Write(p)
	c.bytes.Add(float64(n))
	return n, err
}
