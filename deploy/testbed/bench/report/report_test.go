//go:build e2e

// Package report_test measures how long Chromium loads a static report over a slow link, against nginx with
// precompressed files. Run it as root with make bench-report.
package report_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

const (
	patience   = 2 * time.Minute
	reportSize = 10_000_000
)

// writeReport writes real libraries, and a page that embeds a table of differential expression results.
func writeReport(b *testing.B) (dir string) {
	dir = b.TempDir()
	page, size := []byte("<!doctype html><meta charset=utf-8><title>Report</title>"), 0
	for _, library := range []string{"bootstrap/dist/css/bootstrap.css", "bootstrap/dist/js/bootstrap.bundle.js",
		"axe-core/axe.js"} {
		content, err := os.ReadFile("../../../../webui/frontend/node_modules/" + library)
		require.NoError(b, err)
		name, tag := filepath.Base(library), "<script src=%q></script>"
		require.NoError(b, os.WriteFile(filepath.Join(dir, name), content, 0o644))
		if strings.HasSuffix(name, ".css") {
			tag = "<link rel=stylesheet href=%q>"
		}
		page, size = fmt.Appendf(page, tag, name), size+len(content)
	}
	page = append(page, `<h1>Results</h1><script id=results type=application/json>[`...)
	random := rand.New(rand.NewPCG(1, 2))
	for i := 0; size+len(page) < reportSize; i++ {
		page = fmt.Appendf(page, `{"gene":"ENSG%011d","chr":"chr%d","baseMean":%.2f,"log2FoldChange":%.3f,"padj":%.3g},`,
			i*7+random.IntN(7), 1+random.IntN(22), math.Exp(4+2*random.NormFloat64()), random.NormFloat64(),
			math.Pow(random.Float64(), 4))
	}
	require.NoError(b, os.WriteFile(filepath.Join(dir, "index.html"), append(page, "{}]</script>"...), 0o644))
	return dir
}

func startNginx(b *testing.B) (addr string) {
	dir, config, addr := writeReport(b), filepath.Join(b.TempDir(), "nginx.conf"), testbed.FreeAddr(b)
	run(b, exec.Command("gzip", "-9", "--keep", "--recursive", dir))
	require.NoError(b, os.WriteFile(config, fmt.Appendf(nil, `daemon off; master_process off; pid %s.pid; events {}
		http { include /etc/nginx/mime.types; access_log off; sendfile on; gzip_static on;
		server { listen %s; root %s; } }`, config, addr, dir), 0o600))
	start(b, exec.Command("nginx", "-e", "stderr", "-c", config), func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	})
	return addr
}

// load returns the milliseconds from a navigation to the report's load event. The browser is new, and has only logged
// in to Kiosc.
func load(b *testing.B, link []chromedp.ExecAllocatorOption, kiosc, url string) float64 {
	ctx, cancel := context.WithTimeout(b.Context(), patience)
	defer cancel()
	ctx, cancel = chromedp.NewExecAllocator(ctx, slices.Concat(chromedp.DefaultExecAllocatorOptions[:], link,
		[]chromedp.ExecAllocatorOption{chromedp.ExecPath("/usr/bin/chromium-headless-shell"), chromedp.NoSandbox})...)
	defer cancel()
	ctx, cancel = chromedp.NewContext(ctx)
	defer cancel()
	require.NoError(b, chromedp.Do(ctx, chromedp.Navigate("http://"+kiosc+"/login/"),
		chromedp.SendKeys("#username", "admin"), chromedp.SendKeys("#password", testbed.Password),
		chromedp.Click("form button"), chromedp.WaitReady(`form[action^="/logout"]`), chromedp.Navigate("about:blank")))
	began := time.Now()
	require.NoError(b, chromedp.Do(ctx, chromedp.Navigate(url), chromedp.WaitReady("#results")))
	times, err := chromedp.Run(ctx, chromedp.Evaluate[[]float64](`new Promise(function check(resolve) {
		const [entry] = performance.getEntriesByType("navigation");
		if (!entry.loadEventEnd) return setTimeout(check, 50, resolve);
		const complete = axe.version && bootstrap.Modal && JSON.parse(results.text).length;
		resolve(complete && [performance.timeOrigin + entry.loadEventEnd, entry.responseStart, entry.encodedBodySize]);
	})`, chromedp.EvalAwaitPromise))
	require.NoError(b, err)
	took := times[0] - float64(began.UnixMilli())
	fmt.Fprintf(b.Output(), "%.0f ms, first byte after %.0f ms, page of %.0f bytes: %s\n", took, times[1], times[2], url)
	return took
}

// BenchmarkReport restarts the app in each round, which empties its cache of compressed files.
func BenchmarkReport(b *testing.B) {
	k, nginx := testbed.Start(b), startNginx(b)
	link := slowLink(b, k.Addr, testbed.AppAddr(k.Addr), nginx)
	k.CLI("deploy", writeReport(b), "--project", k.Project(), "--title", "Report", "--wait=2m")
	id := regexp.MustCompile(`UUID +(\S+)`).FindStringSubmatch(k.CLI("container", "show", "Report"))[1]
	figures := map[string][]float64{}
	for b.Loop() {
		k.CLI("container", "restart", id, "--wait=2m")
		app := "http://" + k.Addr + "/containers/proxy/" + id + "/"
		first := load(b, link, k.Addr, app)
		baseline := load(b, link, k.Addr, "http://"+nginx+"/")
		later := load(b, link, k.Addr, app)
		for unit, value := range map[string]float64{"nginx-ms": baseline, "first-ms": first, "later-ms": later,
			"first-ratio": first / baseline, "later-ratio": later / baseline} {
			figures[unit] = append(figures[unit], value)
		}
	}
	for unit, values := range figures {
		b.ReportMetric(slices.Sorted(slices.Values(values))[len(values)/2], unit)
	}
	b.ReportMetric(0, "ns/op")
}
