package install_test

import (
	"archive/tar"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/install"
)

func TestEnsure_InstallsOncePerLockFileCommandAndImage(t *testing.T) {
	f := newFixture(t)
	f.create("p1", "a", "one")
	first := f.start("a", image)
	f.update("a", 0, func(s *spec.Spec) { s.Bundle = f.upload("p1", "app.py", "new", "requirements.txt", "one") })
	require.Equal(t, first, f.start("a", image), "other code")
	f.create("p1", "b", "one")
	require.Equal(t, first, f.start("b", transfer.ImageResult{ID: "sha256:2", Digest: image.Digest}), "another engine")
	f.update("a", 0, func(s *spec.Spec) { s.Bundle = f.upload("p1", "app.py", "newer", "requirements.txt", "one") })
	require.Equal(t, first, f.start("a", transfer.ImageResult{ID: image.ID}), "a host that does not know the digest")
	require.Equal(t, 1, f.count())

	f.create("p1", "lock", "two")
	f.create("p1", "command", "one", func(s *spec.Spec) { s.InstallCommand += " more" })
	f.create("p1", "image", "one")
	f.create("p2", "project", "one")
	f.start("lock", image)
	f.start("command", image)
	f.start("image", transfer.ImageResult{ID: "sha256:3", Digest: "sha256:b"})
	f.start("project", image)
	require.Equal(t, 5, f.count())
}

func TestEnsure_RestrictedProjectsNeedEnforcement(t *testing.T) {
	f := newFixture(t)
	policy := egress.Policy{Restricted: true, Allow: []string{"example.org:443"}}
	f.do(&state.EgressChanged{Project: "p1", Policy: &policy})
	f.create("p1", "restricted", "one")
	f.create("p2", "open", "one")
	f.unenforced = msg.Error("n1 cannot enforce it")
	_, _, err := f.ensure("restricted")
	require.ErrorIs(t, err, f.unenforced)
	f.start("open", image)
	f.unenforced = nil
	f.start("restricted", image)
	require.Equal(t, 2, f.count())
	require.Zero(t, f.runs[0].Egress)
	require.Equal(t, policy, f.runs[1].Egress)
}

func TestEnsure_RevisionsKeepTheirDependencies(t *testing.T) {
	f := newFixture(t)
	f.create("p1", "a", "one")
	first := f.start("a", image)
	f.update("a", 0, func(s *spec.Spec) { s.Description = "needs no restart" })
	require.Equal(t, []string{first, first}, f.recorded("a"))

	f.do(&state.ActionRequested{Container: "a", Action: state.Restart, NewImage: true, Time: time.Now()})
	moved := transfer.ImageResult{ID: "sha256:2", Digest: "sha256:b"}
	second := f.start("a", moved)
	f.update("a", 0, func(s *spec.Spec) { s.Bundle = f.upload("p1", "requirements.txt", "two") })
	third := f.start("a", moved)
	f.update("a", 0, func(s *spec.Spec) { s.Bundle = f.upload("p1", "app.py", "without a lock file") })
	require.Empty(t, f.start("a", moved))
	require.Equal(t, []string{"", third, second, first, first}, f.recorded("a"))

	f.create("p1", "abandoned", "three")
	for _, lock := range []string{"four", "five"} { // each start is overtaken
		_, _, err := f.ensure("abandoned")
		require.NoError(t, err)
		f.update("abandoned", 0, func(s *spec.Spec) { s.Bundle = f.upload("p1", "requirements.txt", lock) })
	}
	pending, _, err := f.ensure("abandoned")
	require.NoError(t, err)
	f.do(&state.BundlesExpired{Project: "p1", At: time.Now().Add(2 * state.UnusedBundleLife)})
	require.ElementsMatch(t, []string{first, second, third, pending.ID}, f.stored())

	runs, oldest := f.count(), f.revisions("a")[4]
	f.update("a", oldest.Number, func(s *spec.Spec) { *s = oldest.Spec })
	require.Equal(t, first, f.recorded("a")[0], "a rollback has them before it starts")
	require.Equal(t, first, f.start("a", image))
	require.Equal(t, runs, f.count())
}

func TestEnsure_VersionKeepsItsDependenciesWithAnyImageID(t *testing.T) {
	f := newFixture(t)
	f.create("p1", "a", "one", func(s *spec.Spec) { s.Repository, s.Tag = spec.StaticRepository, spec.OwnImageTag })
	first := f.start("a", image)
	f.do(&state.VersionPublished{
		ID:           "v",
		Project:      "p1",
		Version:      state.Version{Name: "v1"},
		Spec:         f.revisions("a")[0].Spec,
		Image:        f.revisions("a")[0].Resolved,
		Dependencies: first,
	})
	f.do(&state.ActionRequested{Container: "v", Action: state.Start, Time: time.Now()})
	require.Equal(t, first, f.start("v", transfer.ImageResult{ID: "sha256:imported"}))
	require.Equal(t, []string{first}, f.recorded("v"))
	require.Equal(t, 1, f.count())
}

func TestEnsure_ReplacesLostFiles(t *testing.T) {
	f := newFixture(t)
	f.create("p1", "a", "one")
	b, _, err := f.ensure("a")
	require.NoError(t, err)
	require.NoError(t, f.content.Delete(t.Context(), oci.Key(b.Parts[0].Digest)))
	again := f.start("a", image)
	require.Equal(t, 2, f.count())
	// A published version may refer to the lost files, and must not get other packages under their ID.
	require.NotEqual(t, b.ID, again)
	require.ElementsMatch(t, []string{b.ID, again}, f.stored())
	f.create("p1", "b", "one")
	f.start("b", image)
	require.Equal(t, 2, f.count())
}

func TestEnsure_WithoutALockFile(t *testing.T) {
	f := newFixture(t)
	for i, c := range []struct {
		lockFile, command string
		needed            bool
	}{
		{"missing.txt", `pip install -r "$KIOSC_LOCK_FILE"`, false},
		{"missing.txt", "pip install -r ${KIOSC_LOCK_FILE}\n", false},
		{"requirements.txt", "", false},
		{"missing.txt", `pip install -r "$KIOSC_LOCK_FILE" streamlit`, true},
		{"", "pip install dash", true},
	} {
		id := fmt.Sprint("c", i)
		f.create("p1", id, "one", func(s *spec.Spec) { s.LockFile, s.InstallCommand = c.lockFile, c.command })
		_, needed, err := f.ensure(id)
		require.NoError(t, err)
		require.Equal(t, c.needed, needed, c)
	}
	require.Len(t, f.runs, 2)
	require.Empty(t, f.runs[0].lock+f.runs[1].lock)
}

func TestEnsure_ReadsLockFilesFromWindows(t *testing.T) {
	f := newFixture(t)
	const want = "# ä\na==1\n"
	for i, lock := range []string{want, "\ufeff" + want, "# ä\r\na==1\r\n", "# \xe4\r\na==1\r\n",
		"\xff\xfe#\x00 \x00\xe4\x00\r\x00\n\x00a\x00=\x00=\x001\x00\r\x00\n\x00"} {
		f.create("p1", fmt.Sprint("c", i), lock)
		f.start(fmt.Sprint("c", i), image)
	}
	f.create("p1", "case", "", func(s *spec.Spec) { s.Bundle = f.upload("p1", "Requirements.TXT", want) })
	require.NotEmpty(t, f.start("case", image))
	require.Len(t, f.runs, 1)
	require.Equal(t, want, f.runs[0].lock)

	f.create("p1", "binary", "bun\x00\r\n\xff")
	f.start("binary", image)
	require.Equal(t, "bun\x00\r\n\xff", f.runs[1].lock)
	f.create("p1", "damaged", "\xff\xfea\x00b")
	_, _, err := f.ensure("damaged")
	require.ErrorContains(t, err, "Save it as UTF-8")
	f.create("p1", "large", strings.Repeat("a", transfer.MaxLockFile+1))
	_, _, err = f.ensure("large")
	require.ErrorContains(t, err, "exceeds the limit of 8 MiB")
}

// begin calls Ensure in the background, and returns when it has reported its first step.
func (f *fixture) begin(ctx context.Context, in *state.Instance) (step string, result <-chan error) {
	steps, done := make(chan msg.Text, 100), make(chan error, 1)
	go func() {
		_, _, err := f.Ensure(ctx, "n1", in, image, func(text msg.Text, _ int) { steps <- text })
		done <- err
	}()
	return (<-steps).String(), done
}

// hold makes each installation wait for its result.
func (f *fixture) hold() chan<- transfer.InstallResult {
	results := make(chan transfer.InstallResult)
	f.command = func(ctx context.Context, r *run) transfer.InstallResult {
		fmt.Fprintln(r.output, "Collecting", r.lock)
		select {
		case result := <-results:
			return result
		case <-ctx.Done():
			return transfer.InstallResult{ExitCode: 137}
		}
	}
	return results
}

func TestEnsure_ReplicasShareOneInstallation(t *testing.T) {
	f := newFixture(t)
	finish := f.hold()
	f.create("p1", "a", "one", func(s *spec.Spec) { s.Replicas = 3 })
	replicas := f.pending("a")
	require.Len(t, replicas, 3)
	all := func(ctx context.Context) (results []<-chan error) {
		for i, in := range replicas {
			step, result := f.begin(ctx, in)
			require.Equal(t, i > 0, strings.HasPrefix(step, "Waiting for another instance"), step)
			results, ctx = append(results, result), t.Context()
		}
		return results
	}

	results := all(t.Context())
	require.Eventually(t, func() bool { return strings.Contains(f.log("a"), "Collecting one") }, patience, poll,
		"the output appears while the command runs")
	finish <- transfer.InstallResult{ExitCode: 3}
	for _, result := range results {
		require.ErrorContains(t, <-result, "exited with code 3")
	}
	require.Equal(t, 1, f.count())
	require.Empty(t, f.stored())

	first, stop := context.WithCancel(t.Context())
	results = all(first)
	require.Eventually(t, func() bool { return f.count() == 2 }, patience, poll, "the failure was not cached")
	stop()
	require.Error(t, <-results[0])
	finish <- transfer.InstallResult{}
	require.NoError(t, <-results[1])
	require.NoError(t, <-results[2])
	require.Equal(t, 3, f.count(), "one of the others has taken over")
}

func TestEnsure_BoundsConcurrentInstallations(t *testing.T) {
	f := newFixture(t)
	finish := f.hold()
	var results []<-chan error
	for i, c := range []struct {
		project string
		waits   bool
	}{{"p1", false}, {"p1", true}, {"p2", false}, {"p3", true}} {
		id := fmt.Sprint("c", i)
		f.create(c.project, id, id)
		step, result := f.begin(t.Context(), f.pending(id)[0])
		require.Equal(t, c.waits, step == "Waiting for other installations to finish", c)
		results = append(results, result)
	}
	for range results {
		finish <- transfer.InstallResult{}
	}
	for _, result := range results {
		require.NoError(t, <-result)
	}
}

func TestEnsure_PassesLimitsAndMirrorsOnly(t *testing.T) {
	f := newFixture(t)
	f.settings = install.Settings{PythonIndex: "http://pypi.test:81/simple", CRAN: "https://cran.test/", MaxProcesses: 9}
	f.create("p1", "a", "one", func(s *spec.Spec) {
		s.Environment, s.Volumes = []byte(`{"TOKEN":"secret"}`), []spec.VolumeMount{{Name: "data", Path: "/data"}}
		s.LimitMilliCPUs, s.LimitMemory, s.LayerLimit = 500, 1<<30, 2<<30
	})
	f.start("a", image)
	job := f.runs[0]
	require.Equal(t, []string{"PIP_INDEX_URL=http://pypi.test:81/simple", "UV_DEFAULT_INDEX=http://pypi.test:81/simple",
		"PIP_TRUSTED_HOST=pypi.test:81", "CRAN=https://cran.test", "RENV_CONFIG_REPOS_OVERRIDE=https://cran.test"},
		job.Limits.Env)
	require.Equal(t, []string{"pypi.test:81", "cran.test:443"}, job.Mirrors)
	require.Equal(t, []int64{500, 1 << 30, 9, 2 << 30},
		[]int64{job.Limits.LimitMilliCPUs, job.Limits.LimitMemory, job.Limits.MaxProcesses, job.MaxDisk})
	require.Empty(t, job.Limits.Volumes)
	require.Equal(t, install.DefaultTimeout, job.Timeout)
}

func TestEnsure_MasksAndLimitsTheOutput(t *testing.T) {
	f := newFixture(t)
	f.settings = install.Settings{PythonIndex: "https://ana:p%40ssw0rd@pypi.test", CRAN: "https://t0ken@cran.test"}
	f.command = func(_ context.Context, r *run) transfer.InstallResult {
		fmt.Fprint(r.output, strings.Repeat("flood\n", 20_000), strings.Repeat("x", 200_000), "\n10%\r100%\r\n\xff\x00\n")
		fmt.Fprint(r.output, strings.Join(r.Limits.Env, "\n"), "\np@ssw0rd\nthe cause")
		return transfer.InstallResult{ExitCode: 1}
	}
	f.create("p1", "a", "one")
	_, _, err := f.ensure("a")
	require.ErrorContains(t, err, "exited with code 1")
	log := f.log("a")
	for _, want := range []string{"Installing dependencies ...", "lines were dropped", "xx …\n100%\n",
		"PIP_INDEX_URL=https://ana:<masked>@pypi.test", "CRAN=https://<masked>@cran.test", "<masked>\nthe cause\n"} {
		require.Contains(t, log, want)
	}
	require.NotContains(t, log, "ssw0rd")
	require.NotContains(t, log, "t0ken")
}

func TestEnsure_NormalizesTheFiles(t *testing.T) {
	f := newFixture(t)
	built := time.Unix(1_700_000_000, 0)
	f.command = func(_ context.Context, r *run) transfer.InstallResult {
		r.files = []tar.Header{
			{Name: "kiosc-deps/bin/", Typeflag: tar.TypeDir, Mode: 0o700, ModTime: built},
			{Name: "kiosc-deps/bin/tool", Typeflag: tar.TypeReg, Mode: 0o4700, Uid: 7, ModTime: built},
			{Name: "kiosc-deps/data", Typeflag: tar.TypeReg, Mode: 0o600, ModTime: built},
			{Name: "kiosc-deps/pipe", Typeflag: tar.TypeFifo},
			{Name: "kiosc-deps/python", Typeflag: tar.TypeSymlink, Linkname: "/usr/bin/python", ModTime: built},
			{Name: "kiosc-deps/same", Typeflag: tar.TypeLink, Linkname: "kiosc-deps/data", ModTime: built},
		}
		return transfer.InstallResult{}
	}
	f.create("p1", "a", "one")
	b, _, err := f.ensure("a")
	require.NoError(t, err)
	content := f.bundles.Open(t.Context(), b.Parts...)
	defer content.Close()
	var entries []string
	for archive := tar.NewReader(content); ; {
		h, err := archive.Next()
		if err == io.EOF {
			break
		}
		require.NoError(t, err)
		require.True(t, h.ModTime.Equal(built) && h.Uid == 0, h)
		entries = append(entries, fmt.Sprintf("%s %o %s", h.Name, h.Mode, h.Linkname))
	}
	require.Equal(t, []string{"bin/ 755 ", "bin/tool 755 ", "data 644 ", "python 777 /usr/bin/python", "same 644 data"},
		entries)
	require.Equal(t, 2, b.Files)
}

func TestEnsure_RejectsBadResults(t *testing.T) {
	f := newFixture(t)
	f.settings.CRAN = "https://ana:password@cran.test"
	link := tar.Header{Name: "kiosc-deps/a", Typeflag: tar.TypeSymlink, Linkname: "/srv"}
	file := func(name string) tar.Header { return tar.Header{Name: name, Typeflag: tar.TypeReg} }
	for i, c := range []struct {
		lock  string
		files []tar.Header
		want  string
	}{
		{"", []tar.Header{file("kiosc-deps/../a")}, "not a relative path"},
		{"", []tar.Header{file("srv/a")}, "leads outside"},
		{"", []tar.Header{link, file("kiosc-deps/a/b")}, "leads outside"},
		{"", []tar.Header{link, {Name: "kiosc-deps/b", Typeflag: tar.TypeLink, Linkname: "kiosc-deps/a/b"}}, "outside"},
		{strings.Repeat("x", 64<<10-10) + f.settings.CRAN, []tar.Header{file("kiosc-deps/a")}, "contains the password"},
		{strings.Repeat("x", 6<<20), []tar.Header{file("kiosc-deps/a"), file("kiosc-deps/b"), file("kiosc-deps/c")},
			"exceed the limit of 16 MiB"},
	} {
		f.command = func(_ context.Context, r *run) transfer.InstallResult {
			r.files = c.files
			return transfer.InstallResult{}
		}
		f.create("p1", fmt.Sprint("c", i), c.lock, func(s *spec.Spec) { s.LayerLimit = 16 << 20 })
		_, _, err := f.ensure(fmt.Sprint("c", i))
		require.ErrorContains(t, err, c.want)
	}
	require.Empty(t, f.stored())
}

func TestParseMirror(t *testing.T) {
	for _, text := range []string{"", "https://mirror.test/simple/", "http://ana:p%40ss@192.0.2.7:8081"} {
		got, err := install.ParseMirror(text)
		require.NoError(t, err)
		require.Equal(t, text, got)
	}
	for _, text := range []string{"mirror.test", "file:///srv", "https://ana:se/cret@mirror.test", "http://a:0",
		"https://a.test;https://b.test", "https://a.test?key=secret", "https://a.test https://b.test"} {
		_, err := install.ParseMirror(text)
		require.ErrorContains(t, err, "enter an HTTP or HTTPS URL", text)
	}
}
