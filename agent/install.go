package agent

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/time/rate"

	"kiosc/agent/engine"
	_ "kiosc/agent/envbuild" // registers the helper mode that builds environments
	"kiosc/agent/firewall"
	"kiosc/cluster/egress"
	"kiosc/cluster/transfer"
)

// installOutputRate slows down an install command that writes more output, in bytes per second.
const installOutputRate = 1 << 20

func (a *Agent) install(ctx context.Context, t *transfer.Task, job transfer.Install) (transfer.InstallResult, error) {
	return a.runInstall(ctx, t, job, nil)
}

func (a *Agent) buildEnvironment(ctx context.Context, t *transfer.Task,
	job transfer.BuildEnvironment) (transfer.InstallResult, error) {
	build, err := a.bundles.BeginBuild(ctx, t, job.Image.Project, job.Image.Name)
	if err != nil {
		return transfer.InstallResult{}, err
	}
	defer build.End(ctx)
	return a.runInstall(ctx, t, job.Install, &engine.Builder{
		Result:  build.Result,
		Cache:   build.Packages,
		Measure: build.Measure,
		Succeeded: func() error {
			stream, err := openInstallStream(ctx, t, transfer.InstallFiles)
			if err != nil {
				return err
			}
			return build.Send(ctx, stream)
		},
	})
}

func openInstallStream(ctx context.Context, t *transfer.Task, kind byte) (*transfer.Stream, error) {
	stream, err := t.Open(ctx)
	if err == nil {
		_, err = stream.Write([]byte{kind})
	}
	return stream, err
}

// runInstall runs the job's command, unless builder is set.
func (a *Agent) runInstall(ctx context.Context, t *transfer.Task, job transfer.Install,
	builder *engine.Builder) (r transfer.InstallResult, _ error) {
	if job.Image.Exact == nil {
		return r, errNoExactImage
	}
	output, err := openInstallStream(ctx, t, transfer.InstallOutput)
	if err != nil {
		return r, err
	}
	lock, err := io.ReadAll(output)
	if err != nil {
		return r, err
	}
	var bridge string
	blocked := func() []egress.Destination { return nil }
	proxy := a.newProxyAccess(ctx, &job)
	defer func() {
		a.firewall.mirrors.Delete(bridge)
		for _, problem := range proxy.close() {
			fmt.Fprintln(output, problem.String())
		}
		for _, destination := range blocked() {
			if r.ExitCode != 0 {
				fmt.Fprintln(output, destination.LogLine().String())
			}
		}
	}()
	return a.engine.Install(ctx, engine.Installation{
		Job:     job,
		Image:   a.wantedImage(job.Image),
		Lock:    lock,
		DNS:     a.firewall.dnsFor(job.Egress.Restricted),
		Output:  pacedWriter{ctx, output, rate.NewLimiter(installOutputRate, installOutputRate)},
		Connect: proxy.open,
		Protect: func(ctx context.Context, n engine.ProjectNetwork) error {
			bridge = n.Bridge
			endpoints, rules := resolveMirrors(ctx, proxy.reachable())
			a.firewall.mirrors.Store(bridge, endpoints)
			blocked = a.firewall.egress.Installation(n.Project, job.Egress, rules)
			gaps, err := a.firewall.reconcile(ctx, n.Project)
			if err == nil && job.Egress.Restricted && gaps.notEnforced != nil {
				return errNotEnforced(gaps.notEnforced)
			}
			return err
		},
		Measured: func(bytes int64) { t.Report(transfer.Progress{Done: bytes}) },
		Files: func(files io.Reader) error {
			stream, err := openInstallStream(ctx, t, transfer.InstallFiles)
			if err == nil {
				_, err = io.Copy(stream, files)
			}
			return err
		},
		Builder: builder,
	})
}

// resolveMirrors skips the names that it cannot resolve, for which the install command has the better message.
func resolveMirrors(ctx context.Context, mirrors []string) (endpoints []firewall.Endpoint, rules []egress.Rule) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	for _, mirror := range mirrors {
		host, service, _ := net.SplitHostPort(mirror)
		port, err := strconv.ParseUint(service, 10, 16)
		if err != nil || port == 0 {
			continue
		}
		ports := egress.Ports{First: uint16(port), Last: uint16(port)}
		rules = append(rules, egress.Rule{Name: strings.ToLower(strings.TrimSuffix(host, ".")), Ports: ports})
		found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip4", host)
		for _, addr := range slices.DeleteFunc(found, func(a netip.Addr) bool { return !a.IsGlobalUnicast() }) {
			prefix := netip.PrefixFrom(addr.Unmap(), 32)
			endpoints = append(endpoints, firewall.Endpoint{Prefix: prefix, Port: uint16(port)})
			rules = append(rules, egress.Rule{Prefix: prefix, Ports: ports})
		}
	}
	return endpoints, rules
}

// mirrorsOf returns firewall.Rules.Mirrors.
func (f *firewallSync) mirrorsOf(networks []firewall.Network) map[string][]firewall.Endpoint {
	mirrors := make(map[string][]firewall.Endpoint)
	for _, n := range networks {
		if endpoints, ok := f.mirrors.Load(n.Bridge); ok {
			mirrors[n.Bridge] = endpoints.([]firewall.Endpoint)
		}
	}
	return mirrors
}

type pacedWriter struct {
	ctx     context.Context
	to      io.Writer
	limiter *rate.Limiter
}

func (w pacedWriter) Write(p []byte) (int, error) {
	if err := w.limiter.WaitN(w.ctx, min(len(p), w.limiter.Burst())); err != nil {
		return 0, err
	}
	return w.to.Write(p)
}
