//go:build e2e

package wake_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/quiet"
)

// browser is a tab of Chromium.
type browser struct {
	testing.TB
	ctx  context.Context
	base string
	// navigated receives a value when the tab has a new document. Polling for that would take CPU time from the app.
	navigated chan struct{}
}

func logIn(t testing.TB, base string) *browser {
	network, err := quiet.Network()
	require.NoError(t, err)
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath("/usr/bin/chromium-headless-shell"),
		chromedp.NoSandbox, chromedp.WindowSize(1280, 800))
	ctx, cancel := context.WithTimeout(context.Background(), 10*patience)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewExecAllocator(ctx, append(options, network...)...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	b := &browser{TB: t, ctx: ctx, base: base, navigated: make(chan struct{}, 1)}
	require.NoError(t, chromedp.Do(ctx, chromedp.Navigate(base+"/login/"), chromedp.SendKeys("#username", "admin"),
		chromedp.SendKeys("#password", testbed.Password), chromedp.Click("form button"),
		chromedp.WaitReady(`form[action^="/logout"]`)))
	require.NoError(t, chromedp.Listen(ctx, func(event any) {
		if _, ok := event.(*page.EventFrameNavigated); ok {
			select {
			case b.navigated <- struct{}{}:
			default:
			}
		}
	}))
	return b
}

// click follows a link on a page, and returns the time to the first byte of a successful response at the path to, by
// the browser's clock. Then it leaves that page, which closes its connections.
func (b *browser) click(from, link, to string) time.Duration {
	require.NoError(b, chromedp.Do(b.ctx, chromedp.Navigate(b.base+from)))
	asUser := func(p *runtime.EvaluateParams) { p.UserGesture = new(true) }
	clicked, err := chromedp.Run(b.ctx, chromedp.Evaluate[float64](fmt.Sprintf(`new Promise((resolve) =>
		requestIdleCallback(() => {
			const link = document.querySelector(%q);
			link.target = "_self";
			resolve(performance.timeOrigin + performance.now());
			setTimeout(() => link.click());
		}))`, link), chromedp.EvalAwaitPromise, asUser))
	require.NoError(b, err)
	firstByte := chromedp.Evaluate[float64](fmt.Sprintf(`(([entry]) => location.pathname === %q &&
		entry.responseStatus === 200 ? performance.timeOrigin + entry.responseStart : 0
		)(performance.getEntriesByType("navigation"))`, to))
	for timeout := time.After(patience); ; {
		select {
		case <-b.navigated:
		case <-timeout:
			b.Fatalf("the link does not lead to %s", to)
		}
		// It fails if the document is replaced meanwhile.
		if at, err := chromedp.Run(b.ctx, firstByte); err == nil && at > 0 {
			require.NoError(b, chromedp.Do(b.ctx, chromedp.Navigate("about:blank")))
			return time.Duration((at - clicked) * float64(time.Millisecond))
		}
	}
}
