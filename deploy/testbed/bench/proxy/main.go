// Command proxy measures what Kiosc's proxy costs, next to nginx, HAProxy and Caddy as plain reverse proxies before the
// same backend, on the same machine, in the same minutes. It prints figures and asserts nothing.
//
// Kiosc is a real manager process and a real agent process; the backend is a container that Kiosc has started, so a
// request goes through the front door with a session's cookie and is authorised. It is measured by both ways: over a
// socket that the agent has handed over, and over TLS to the agent, as from another machine. All others dial the
// container's address themselves.
//
// The workloads use HTTP/1.1 without TLS, and then HTTP/2 over TLS. A manager serves only one of them, so each protocol
// gets its own cluster. A failed or incomplete response fails the run.
//
// Everything runs on one machine, so a ratio is about the whole of the CPU's work for a request and not about latency
// alone. Targets are measured in turn, in reversed order every other round; ratios are those of the same round.
package main

import (
	"context"
	"flag"
	"fmt"
	"net"
	"net/http"
	_ "net/http/pprof" // for the nodes, which this program also is
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"kiosc/manager/cli"
)

// self is this program's file.
var self, _ = os.Executable()

func main() {
	if len(os.Args) > 1 && os.Args[1] == "backend" {
		fmt.Fprintln(os.Stderr, serveBackend())
		os.Exit(1)
	}
	if len(os.Args) > 1 && os.Args[1] == "kiosc" {
		if l, err := net.Listen("unix", os.Getenv("KIOSC_BENCH_PPROF")); err == nil {
			go http.Serve(l, nil)
		}
		os.Exit(cli.Main(os.Args[2:]))
	}
	o := options{}
	flag.IntVar(&o.rounds, "rounds", 4, "how often each target is measured")
	flag.DurationVar(&o.duration, "duration", 900*time.Millisecond, "how long each time, after the warm-up")
	flag.StringVar(&o.protocol, "protocol", "", "measure only http1 or http2; both if empty")
	flag.StringVar(&o.only, "only", "", "targets to measure, such as direct,kiosc; all if empty")
	flag.StringVar(&o.workload, "workload", "", "measure only workloads with this in their title, such as 32; all if "+
		"empty")
	flag.StringVar(&o.profile, "profile", "", "write CPU and allocation profiles of manager and agent to this "+
		"directory, and measure Kiosc alone; with -only kiosc-tunnel by its tunnel")
	flag.Parse()
	// SIGPIPE comes where nobody reads on, as behind "| head". All that was started has to end then, too.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGPIPE)
	defer stop()
	if err := benchEach(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

type options struct {
	rounds                            int
	duration                          time.Duration
	only, workload, profile, protocol string
}

// workload is one thing to measure.
type workload struct {
	title, unit string
	run         func(context.Context, *target) (result, error)
}

var (
	http1Shapes = []shape{{1 << 10, 32, 1}, {1 << 10, 256, 1}, {1 << 20, 32, 1}, {1 << 20, 256, 1}}
	http2Shapes = []shape{{1 << 10, 32, 1}, {1 << 10, 2, 16}, {1 << 10, 32, 8}, {1 << 20, 32, 1}, {1 << 20, 2, 16}}
)

func workloads(o options, http2 bool) []workload {
	shapes, protocol := http1Shapes, "HTTP/1.1, "
	if http2 {
		shapes, protocol = http2Shapes, "HTTP/2, "
	}
	var all []workload
	for _, s := range shapes {
		size := map[int]string{1 << 10: "1 KiB", 1 << 20: "1 MiB"}[s.size]
		title := fmt.Sprintf("%s%s, %d connections", protocol, size, s.conns)
		if s.streams > 1 {
			title += fmt.Sprintf(" with %d streams each", s.streams)
		}
		all = append(all, workload{title, "requests/s",
			func(ctx context.Context, t *target) (result, error) { return h2load(ctx, t, s, o.duration) }})
	}
	if !http2 {
		all = append(all,
			workload{fmt.Sprintf("WebSocket echo of %d bytes, %d connections", echoSize, echoConns), "round trips/s",
				func(ctx context.Context, t *target) (result, error) { return echoes(ctx, t, o.duration) }})
	}
	all = append(all, workload{protocol + "first byte on a new connection", "connections/s", firstBytes})
	return slices.DeleteFunc(all, func(w workload) bool { return !strings.Contains(w.title, o.workload) })
}

// benchEach measures each selected protocol.
func benchEach(ctx context.Context, o options) error {
	protocols := []string{"http1", "http2"}
	if slices.Contains(protocols, o.protocol) {
		protocols = []string{o.protocol}
	} else if o.protocol != "" {
		return fmt.Errorf("unknown protocol %q; use http1 or http2", o.protocol)
	}
	for _, protocol := range protocols {
		o := o
		if o.profile != "" {
			o.profile = filepath.Join(o.profile, protocol)
		}
		if err := bench(ctx, o, protocol == "http2"); err != nil {
			return err
		}
	}
	return nil
}

func bench(ctx context.Context, o options, http2 bool) (err error) {
	work := workloads(o, http2)
	if len(work) == 0 {
		return nil
	}
	dir, err := os.MkdirTemp("", "kiosc-bench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	var cert *certificate
	if http2 {
		if cert, err = newCertificate(dir); err != nil {
			return err
		}
	}
	ctx, stop := context.WithCancel(ctx)
	k, err := startKiosc(ctx, dir, cert)
	defer func() {
		stop()
		for _, p := range running {
			<-p.ended
		}
		k.remove()
	}()
	if err != nil {
		return err
	}
	if o.profile != "" {
		return profiles(ctx, k, o)
	}
	targets, err := startTargets(ctx, k, dir, o.only)
	if err != nil {
		return err
	}
	if o.workload == "" && !http2 {
		if err := printMemory(ctx, targets); err != nil {
			return err
		}
	}
	return measure(ctx, targets, work, o)
}

func startTargets(ctx context.Context, k *kiosc, dir, only string) ([]*target, error) {
	backend, err := k.backend(ctx)
	if err != nil {
		return nil, err
	}
	wanted := func(name string) bool { return only == "" || slices.Contains(strings.Split(only, ","), name) }
	var targets []*target
	if wanted("direct") && k.tls == nil {
		targets = append(targets, &target{name: "direct", addr: backend})
	}
	for _, a := range anchors {
		if !wanted(a.name) || k.tls != nil && a.http2Conf == "" {
			continue
		}
		t, err := a.start(ctx, dir, backend, k.tls)
		if err != nil {
			return nil, err
		}
		targets = append(targets, t)
	}
	if wanted("kiosc") {
		targets = append(targets, k.target())
	}
	if wanted(byTunnel) {
		targets = append(targets, k.tunnelTarget())
	}
	return targets, nil
}

func measure(ctx context.Context, targets []*target, work []workload, o options) error {
	var names []string
	for _, t := range targets {
		names = append(names, t.name)
	}
	order := slices.Clone(targets)
	var tables []*table
	for range o.rounds {
		for i, w := range work {
			if i == len(tables) {
				tables = append(tables, &table{title: w.title, unit: w.unit, of: map[string][]result{}})
			}
			for _, t := range order {
				r, err := w.run(ctx, t)
				if err != nil {
					return fmt.Errorf("%s, %s: %w", w.title, t.name, err)
				}
				tables[i].of[t.name] = append(tables[i].of[t.name], r)
			}
		}
		slices.Reverse(order)
	}
	fmt.Printf("\n%d rounds of %s; medians, and ratios of the same round with their median (min–max).\n", o.rounds,
		o.duration)
	for _, t := range tables {
		t.print(names)
	}
	printPeaks(targets)
	return nil
}
