//go:build e2e && soak

package e2e_test

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/mirror"
)

// compressedByKiosc are the runtimes with large scripts that their framework does not compress.
var compressedByKiosc = []string{"dash", "streamlit", "shiny-python", "panel", "voila", "jupyter"}

// TestSoakRuntimes deploys each folder of testdata/runtimes without any setting, with the real framework from
// conda-forge. It uses the app below the path prefix, and then on its subdomain. Each has a site of its own, which
// frees the disk space of its environment.
func TestSoakRuntimes(t *testing.T) {
	m := mirror.Start(t)
	// An empty stand-in, for copies of conda-forge that lack this package. Only marimo's editor uses it. The app
	// must declare it, because Kiosc searches Bioconda only for declared packages.
	m.AddConda("bioconda", mirror.Package{Name: "loro", Version: "1.10.0"})
	for _, app := range []struct {
		folder, runtime string
		use             func(*browser)
		// files are further pairs of a name and content.
		files []string
	}{
		{"flask", "flask", countMice, nil},
		{"flask-dash", "flask", countMice, nil},
		{"fastapi", "fastapi", countMice, nil},
		{"dash", "dash", countMice, nil},
		{"dash-pages", "dash", countMice, nil},
		{"streamlit", "streamlit", countMice, nil},
		{"shiny-python", "shiny-python", countMice, nil},
		{"gradio", "gradio", countMice, nil},
		{"panel", "panel", countMice, nil},
		{"voila", "voila", countMiceInVoila, nil},
		{"marimo", "marimo", countMiceInMarimo, []string{"environment.yml", "dependencies: [loro]"}},
		{"jupyter", "jupyter", countMiceInJupyter, nil},
		{"plumber", "plumber", countMice, nil},
		{"golem", "shiny", countMice, nil},
		{"golem", "shiny", countMice, []string{"app.R", "pkgload::load_all()\ncolony::run_app()\n"}},
		{"rmarkdown", "rmarkdown", countMice, nil},
		{"rmarkdown-prerendered", "rmarkdown", countMice, nil},
		{"quarto-r", "quarto", countMice, nil},
		{"quarto-python", "quarto", countMice, nil},
	} {
		t.Run(app.folder, func(t *testing.T) {
			k := testbed.Start(t, m.Settings()...)
			f := newLockedFolder(t, &k.Client, k.Binary, "Colony", map[string]any{})
			require.NoError(t, os.CopyFS(f.dir, os.DirFS(filepath.Join("testdata", "runtimes", app.folder))))
			require.Contains(t, f.deploy(app.files...), "with the runtime "+app.runtime)
			id := f.id()
			use := func(site, where string) {
				b := open(t, site)
				logIn(b)
				b.visit("/containers/proxy/lobby/" + id)
				b.within("the app opens", where)
				app.use(b)
				if slices.Contains(compressedByKiosc, app.runtime) {
					b.until("a script is compressed", `performance.getEntriesByType("resource").some((e) =>
						e.name.includes(".js") && e.decodedBodySize > 80000 &&
						e.encodedBodySize < e.decodedBodySize / 2)`)
				}
				require.True(t, eval[bool](b, where), "the app has kept its URL")
			}
			use("http://"+k.Addr, `location.pathname.startsWith("/containers/proxy/`+id+`/")`)

			k.Act("stop", id)
			k.WaitState(appPatience, id, "exited")
			front := testbed.FreeAddr(t)
			_, port, err := net.SplitHostPort(front)
			require.NoError(t, err)
			site := "https://" + net.JoinHostPort(testbed.SiteName, port)
			k.Restart("KIOSC_TRUSTED_PROXIES=127.0.0.1", "KIOSC_URL="+site, "KIOSC_APP_DOMAIN="+testbed.AppNames)
			testbed.StartFront(t, "nginx", front, k.Addr)
			k.Act("start", id)
			use(site, `location.hostname.endsWith(".`+testbed.AppNames+`")`)
		})
	}
}

// within is until for an app that starts, renders or compiles first.
func (b *browser) within(what, script string) {
	b.Helper()
	b.untilFor(4*stepTimeout, what, script)
}

// countMice clicks until the server has responded, because an app ignores clicks before it is connected.
func countMice(b *browser) {
	b.Helper()
	b.within("the server has counted", `(() => {
		const below = (root) => [...root.querySelectorAll("*")].
			flatMap((e) => [e, ...e.shadowRoot ? below(e.shadowRoot) : []]);
		const all = below(document);
		if (all.some((e) => e.innerText?.trim() === "42 mice")) return true;
		const button = all.find((e) => e.matches("button") && e.innerText.trim() === "Count");
		if (button && !(Date.now() - window.clicked < 3000)) { window.clicked = Date.now(); button.click(); }
	})()`)
}

// executes is a promise of whether a kernel of the Jupyter server at base runs code that prints "42 mice".
func executes(base, kernel string) string {
	return `new Promise((resolve, reject) => {
		const path = ` + base + ` + "api/kernels/" + ` + kernel + ` + "/channels";
		const socket = new WebSocket(new URL(path, location.href));
		const send = (type, content) => socket.send(JSON.stringify({channel: "shell", parent_header: {}, metadata: {},
			header: {msg_id: type, msg_type: type, session: "test", username: "", version: "5.3"}, content}));
		let printed = false;
		socket.onerror = () => reject("the kernel is not reachable");
		socket.onopen = () => { // the kernel responds in order
			send("execute_request", {code: "print(6 * 7, 'mice')", silent: false});
			send("comm_info_request", {});
		};
		socket.onmessage = ({data}) => {
			const m = JSON.parse(data);
			printed ||= m.content.text?.includes("42 mice") === true;
			if (m.parent_header.msg_id === "comm_info_request" &&
				m.content.execution_state === "idle") resolve(printed);
		};
	})`
}

const jupyterConfig = `JSON.parse(document.getElementById("jupyter-config-data").textContent)`

func countMiceInVoila(b *browser) {
	b.Helper()
	countMice(b)
	b.fetches("a visitor cannot run code", executes(jupyterConfig+".baseUrl", jupyterConfig+".kernelId")+
		`.then((printed) => !printed)`)
}

func countMiceInMarimo(b *browser) {
	b.Helper()
	countMice(b)
	require.NotContains(b, eval[string](b, `document.body.innerText`), "run_button")
	require.False(b, eval[bool](b, `!!document.querySelector(".cm-editor")`), "there is no editor")
}

func countMiceInJupyter(b *browser) {
	b.Helper()
	b.within("the notebook is listed", `document.body.innerText.includes("colony.ipynb")`)
	base := jupyterConfig + ".baseUrl"
	b.fetches("a kernel runs code", `fetch(`+base+` + "api/kernels", {method: "POST", body: "{}",
		headers: {"X-XSRFToken": document.cookie.match(/_xsrf=([^;]*)/)?.[1]}}).then((r) => r.json()).
		then((kernel) => `+executes(base, "kernel.id")+`)`)
}
