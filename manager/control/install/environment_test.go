package install_test

import (
	"archive/tar"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/environment"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/install"
)

// addEnvironment simulates the builder. The version of its package is the number of the installation.
func (r *run) addEnvironment(number int) {
	r.add(environment.RunFile, "#!/bin/sh")
	r.add(environment.FrozenFile, fmt.Sprintf(`{"language": "python", "version": "3.12.1", "packages": [
		{"ecosystem": "conda", "name": "six", "version": "%d", "build": "b0", "source": "conda-forge"}]}`, number))
}

func newBuildFixture(t *testing.T) *fixture {
	f := newFixture(t)
	f.settings.Conda = install.CondaAuto
	return f
}

func built(s *spec.Spec) { s.LockFile, s.InstallCommand = "", environment.Command+" python:dash" }

// deploy changes an app's code, and completes its start.
func (f *fixture) deploy(id, code, requirements string) string {
	f.Helper()
	f.update(id, 0, func(s *spec.Spec) { s.Bundle = f.upload("p1", "app.py", code, "requirements.txt", requirements) })
	return f.start(id, image)
}

// lastBuild returns the input of the latest build.
func (f *fixture) lastBuild() (build environment.Build) {
	f.Helper()
	require.NoError(f, json.Unmarshal([]byte(f.runs[f.count()-1].lock), &build))
	return build
}

// kept returns the version that the latest build was asked to keep, if any.
func (f *fixture) kept() string {
	f.Helper()
	if previous := f.lastBuild().Previous; previous != nil {
		return previous.Packages[0].Version
	}
	return ""
}

func (f *fixture) frozen(b state.Bundle) environment.Frozen {
	f.Helper()
	list, ok, err := f.bundles.Frozen(f.Context(), &b)
	require.NoError(f, err)
	require.True(f, ok)
	return list
}

func TestEnvironment_KeepsItsVersions(t *testing.T) {
	f := newBuildFixture(t)
	f.create("p1", "a", "six", built)
	first := f.start("a", image)
	require.Empty(t, f.kept())

	f.create("p1", "other", "six", built, func(s *spec.Spec) { s.PackagesUpdated = "later" })
	require.NotEqual(t, first, f.start("other", image))
	require.Equal(t, first, f.deploy("a", "# other code", "six"), "another app has newer versions")
	f.do(&state.ActionRequested{Container: "a", Action: state.Restart, NewImage: true, Time: time.Now()})
	require.Equal(t, first, f.start("a", transfer.ImageResult{ID: "sha256:2", Digest: "sha256:b"}), "the image has moved")
	require.Equal(t, 2, f.count())

	second := f.deploy("a", "", "six\nidna")
	require.Equal(t, "1", f.kept())
	require.False(t, f.lastBuild().KeepAll)

	f.update("a", 0, func(s *spec.Spec) { s.PackagesUpdated = "now" })
	third := f.start("a", image)
	require.Empty(t, f.kept())
	require.NotEqual(t, second, third)
	require.Equal(t, third, f.deploy("a", "# more", "six\nidna"))
	f.update("a", 0, func(s *spec.Spec) { s.PackagesUpdated = "" })
	require.Equal(t, third, f.start("a", image), "an empty value requests no update")

	oldest := f.revisions("a")[len(f.revisions("a"))-1]
	f.update("a", oldest.Number, func(s *spec.Spec) { *s = oldest.Spec })
	require.Equal(t, first, f.start("a", image))
	require.Equal(t, 4, f.count())
	f.deploy("a", "", "six\nattrs")
	require.Equal(t, "1", f.kept(), "a rollback is the latest good revision")
}

func TestEnvironment_MovesWithItsApp(t *testing.T) {
	f := newBuildFixture(t)
	f.create("p1", "a", "six", built)
	f.create("p2", "other", "six", built)
	f.start("a", image)
	f.start("other", image)
	f.do(&state.ActionRequested{Container: "a", Action: state.Stop, Time: time.Now()})
	f.do(&state.ContainerReported{Container: "a", Node: "n1", Generation: 2, Seq: 2, Done: true, State: state.Exited,
		Time: time.Now()})
	f.do(&state.ContainerMoved{Container: "a", From: "p1", To: "p2", Time: time.Now(),
		Arrival: state.Event{ID: "moved", Project: "p2", Time: time.Now()}})
	f.do(&state.ActionRequested{Container: "a", Action: state.Start, Time: time.Now()})
	b, _, err := f.ensure("a")
	require.NoError(t, err)
	require.Equal(t, []any{"p2", "1", 2}, []any{b.Project, f.frozen(b).Packages[0].Version, f.count()})
}

func TestEnvironment_NewImportKeepsAll(t *testing.T) {
	f := newBuildFixture(t)
	code := func(text string) func(*spec.Spec) {
		return func(s *spec.Spec) { s.MainFile, s.Bundle = "app.py", f.upload("p1", "app.py", text) }
	}
	f.create("p1", "a", "", built, code("import numpy"))
	f.start("a", image)
	f.update("a", 0, code("import numpy, pandas"))
	f.start("a", image)
	require.Equal(t, 2, f.count())
	require.Equal(t, "1", f.kept())
	require.True(t, f.lastBuild().KeepAll)
}

func TestEnvironment_ChangedImportsInstallOnlyWhatIsMissing(t *testing.T) {
	f := newBuildFixture(t)
	f.command = func(_ context.Context, r *run) transfer.InstallResult {
		r.content["kiosc-deps/"+environment.FrozenFile] = `{"language": "python", "version": "3.12.1", "packages": [
			{"ecosystem": "conda", "name": "numpy", "build": "py312_0"}, {"ecosystem": "python", "name": "idna"},
			{"ecosystem": "conda", "name": "graphviz", "build": "h1_0"}],
			"notes": [{"kind": "skipped", "subjects": ["nosuch"]}]}`
		return transfer.InstallResult{}
	}
	code := func(imports string) func(*spec.Spec) {
		return func(s *spec.Spec) { s.MainFile, s.Bundle = "app.py", f.upload("p1", "app.py", "import "+imports) }
	}
	f.create("p1", "a", "", built, code("nosuch, xgboost"))
	first := f.start("a", image)
	for _, imports := range []string{"nosuch", "nosuch, xgboost, numpy", "nosuch, idna"} {
		f.update("a", 0, code(imports))
		require.Equal(t, first, f.start("a", image), imports)
	}
	for i, imports := range []string{"nosuch, graphviz", "graphviz"} {
		f.update("a", 0, code(imports))
		f.start("a", image)
		require.Equal(t, i+2, f.count(), imports)
	}
}

func TestEnvironment_LaterDeploymentRetriesSkippedPackages(t *testing.T) {
	f := newBuildFixture(t)
	notes := `{"kind": "unusable", "subjects": ["xgboost"]}`
	f.command = func(_ context.Context, r *run) transfer.InstallResult {
		r.content["kiosc-deps/"+environment.FrozenFile] = `{"language": "python", "version": "3.12.1", "packages": [],
			"notes": [` + notes + `]}`
		return transfer.InstallResult{}
	}
	code := func(s *spec.Spec) { s.MainFile, s.Bundle = "app.py", f.upload("p1", "app.py", "import xgboost") }
	f.create("p1", "outage", "", built, code)
	incomplete := f.start("outage", image)

	notes = ""
	f.create("p1", "later", "", built, code)
	complete := f.start("later", image)
	require.NotEqual(t, incomplete, complete)
	f.create("p1", "third", "", built, code)
	require.Equal(t, complete, f.start("third", image))
	require.Equal(t, 2, f.count())
}

func TestEnvironment_IsKeyedByArchitecture(t *testing.T) {
	f := newBuildFixture(t)
	f.setHost("n2", "arm64")
	on := func(node, id string) (state.Bundle, error) {
		b, _, err := f.Ensure(t.Context(), node, f.pending(id)[0], transfer.ImageResult{ID: node, Digest: image.Digest},
			func(msg.Text, int) {})
		return b, err
	}
	f.create("p1", "a", "six", built)
	first := f.start("a", image)
	f.do(&state.ActionRequested{Container: "a", Action: state.Restart, Time: time.Now()})
	arm, err := on("n2", "a")
	require.NoError(t, err)
	require.Equal(t, "arm64", arm.Environment.Architecture)
	require.Equal(t, "arm64", f.frozen(arm).Architecture)
	require.True(t, f.lastBuild().KeepAll)
	require.Equal(t, []environment.Package{{Ecosystem: "conda", Name: "six", Version: "1", Source: "conda-forge"}},
		f.lastBuild().Previous.Packages)
	f.do(&state.ContainerReported{Container: "a", Node: "n1", Generation: f.pending("a")[0].Status.Generation, Seq: 1,
		Done: true, State: state.Running, DockerID: "d", ImageID: image.ID, ImageDigest: image.Digest, Time: time.Now()})
	require.Equal(t, arm.ID, f.recorded("a")[0])
	require.Equal(t, first, f.deploy("a", "# back", "six"))
	require.Equal(t, 2, f.count())

	f.create("p1", "v", "", built, func(s *spec.Spec) { s.Repository, s.Tag = spec.StaticRepository, spec.OwnImageTag })
	f.do(&state.VersionPublished{ID: "v1", Project: "p1", Version: state.Version{Name: "v1"},
		Spec: f.revisions("v")[0].Spec, Dependencies: first})
	f.do(&state.ActionRequested{Container: "v1", Action: state.Start, Time: time.Now()})
	_, err = on("n2", "v1")
	require.ErrorContains(t, err, "not installed for the CPU architecture of the Docker host n2")
	require.Equal(t, first, f.start("v1", image))
}

func TestEnsure_KeysCommandsByArchitectureAndUpdate(t *testing.T) {
	f := newFixtureAt(t, state.ReleaseA3110a68)
	f.create("p1", "a", "one")
	first := f.start("a", image)
	require.Equal(t, oci.BlobOf(fmt.Appendf(nil, "dependencies %q %q %q %s", f.revisions("a")[0].Resolved.Hash(),
		`install "$KIOSC_LOCK_FILE"`, "requirements.txt", oci.BlobOf([]byte("one")).Digest)).Digest, first)
	f.do(&state.FeatureLevelReached{Level: state.Level7})
	f.setHost("n1", "amd64")
	require.Equal(t, first, f.deploy("a", "# upgraded", "one"))

	f.setHost("n2", "arm64")
	f.do(&state.ActionRequested{Container: "a", Action: state.Restart, Time: time.Now()})
	arm, _, err := f.Ensure(t.Context(), "n2", f.pending("a")[0],
		transfer.ImageResult{ID: "sha256:arm", Digest: image.Digest}, func(msg.Text, int) {})
	require.NoError(t, err)
	require.Equal(t, "arm64", arm.Environment.Architecture)
	require.Equal(t, first, f.start("a", image))
	require.Equal(t, 2, f.count())

	f.update("a", 0, func(s *spec.Spec) { s.PackagesUpdated = "now" })
	updated := f.start("a", image)
	require.Equal(t, updated, f.deploy("a", "# more", "one"))
	require.Equal(t, 3, f.count())
}

func TestEnvironment_OlderAgentOnlyRunsIt(t *testing.T) {
	f := newBuildFixture(t)
	f.create("p1", "a", "six", built)
	first := f.start("a", image)
	f.setHost("n1", "")
	require.Equal(t, first, f.deploy("a", "# other code", "six"))
	f.create("p1", "b", "idna", built, func(s *spec.Spec) { s.InstallCommand += " python:idna" })
	_, _, err := f.ensure("b")
	require.ErrorContains(t, err, "The Docker host n1 cannot build this app's environment")
	require.Equal(t, 1, f.count())
}

func TestEnvironment_ReportsFailuresAndNotes(t *testing.T) {
	f := newBuildFixture(t)
	f.settings.Conda = "https://ana:s3cret@conda.test"
	var failure string
	f.command = func(_ context.Context, r *run) transfer.InstallResult {
		if failure != "" {
			return transfer.InstallResult{ExitCode: 1, Failure: failure}
		}
		r.content["kiosc-deps/"+environment.FrozenFile] = `{"language": "r", "version": "4.4.1",
			"notes": [{"kind": "skipped", "subjects": ["nosuch s3cret"]}, {"kind": "unknown"}]}`
		return transfer.InstallResult{}
	}
	f.create("p1", "a", "six", built)
	retry := func() error {
		in := f.pending("a")[0]
		in.Status.Retries = 1
		_, _, err := f.Ensure(t.Context(), "n1", in, image, func(msg.Text, int) {})
		return err
	}
	for _, c := range []struct {
		failure, want string
		builds        int
	}{
		{`{"kind": "unreachable", "subjects": ["https://ana:s3cret@conda.test"]}`, "ana:<masked>@conda.test is unr", 2},
		{`{"kind": "missing", "subjects": ["six"], "detail": "a needs six.\ns3cret"}`, "has the package six.", 1},
		{`{"kind": "unknown"}`, "the builder exited with code 1", 2},
		{`{"kind": `, "the builder exited with code 1", 2},
	} {
		before := f.count()
		failure = c.failure
		_, _, err := f.ensure("a")
		require.ErrorContains(t, err, c.want)
		require.ErrorContains(t, retry(), c.want)
		require.Equal(t, c.builds, f.count()-before, c.failure)
	}
	require.Contains(t, f.log("a"), "a needs six.")
	require.NotContains(t, f.log("a"), "s3cret")
	failure = ""
	b, _, err := f.ensure("a")
	require.NoError(t, err)
	require.Contains(t, f.log("a"), "The code names nosuch <masked>, which no repository has.")
	require.Equal(t, []string{"nosuch <masked>"}, f.frozen(b).Notes[0].Subjects)
	require.Contains(t, b.Blobs(), b.Environment.Packages)
	require.Equal(t, b.ContentID(), f.runs[f.count()-1].adopted)
}

func TestEnvironment_RejectsAnIncompleteResult(t *testing.T) {
	f := newBuildFixture(t)
	const frozen = "kiosc-deps/" + environment.FrozenFile
	f.create("p1", "a", "six", built)
	for want, change := range map[string]func(*run){
		"has no valid":  func(r *run) { r.files = r.files[1:] },
		"kiosc/run":     func(r *run) { r.content[frozen] = strings.Repeat(" ", environment.MaxFrozenFile+1) },
		"reading kiosc": func(r *run) { r.content[frozen] = "[]" },
		"interpreter":   func(r *run) { r.content[frozen] = `{"language": "perl", "version": "5"}` },
		"a package is":  func(r *run) { r.content[frozen] = strings.Replace(r.content[frozen], "six", `a\nb`, 1) },
		"leads outside": func(r *run) { r.files = append(r.files, tar.Header{Name: "etc/a", Typeflag: tar.TypeReg}) },
	} {
		f.command = func(_ context.Context, r *run) transfer.InstallResult {
			change(r)
			return transfer.InstallResult{}
		}
		_, _, err := f.ensure("a")
		require.ErrorContains(t, err, want)
	}
	require.Empty(t, f.stored())
}

func TestEnvironment_StoresOnlyTheChangedParts(t *testing.T) {
	f := newBuildFixture(t)
	const files, size = 400, 256 << 10 // more than one batch
	filler := strings.Repeat("x", size)
	f.command = func(_ context.Context, r *run) transfer.InstallResult {
		for i := range files {
			if r.add(fmt.Sprintf("lib/%03d", i), filler); i == files/3 && f.count() > 1 {
				r.add(fmt.Sprintf("lib/%03d-added", i), "new")
			}
		}
		return transfer.InstallResult{}
	}
	pushed := func() (bytes int64) {
		f.view(func(tx *state.Tx) (err error) {
			bytes, err = tx.PushedBytes("p1")
			return err
		})
		return bytes
	}
	f.create("p1", "a", "six", built)
	first, _, err := f.ensure("a")
	require.NoError(t, err)
	f.start("a", image)
	before := pushed()
	f.update("a", 0, func(s *spec.Spec) { s.InstallCommand += " python:idna" })
	b, _, err := f.ensure("a")
	require.NoError(t, err)
	require.Greater(t, before, int64(files*size))
	added := slices.DeleteFunc(slices.Clone(b.Parts), func(p oci.Blob) bool { return slices.Contains(first.Parts, p) })
	require.Len(t, added, 2, "one with the package list, and one with the new file")
	require.Less(t, pushed()-before, before/4)

	content := f.bundles.Open(t.Context(), b.Parts...)
	defer content.Close()
	count := 0
	for archive := tar.NewReader(content); err == nil; count++ {
		_, err = archive.Next()
	}
	require.ErrorIs(t, err, io.EOF)
	require.Equal(t, []int{files + 3, files + 3}, []int{count - 1, b.Files})

	f.update("a", 0, func(s *spec.Spec) { s.InstallCommand, s.LayerLimit = s.InstallCommand+" python:attrs", 16<<20 })
	_, _, err = f.ensure("a")
	require.ErrorContains(t, err, "exceed the limit of 16 MiB")
}

func TestEnsure_ListsThePackagesOfACommand(t *testing.T) {
	f := newFixture(t)
	f.command = func(_ context.Context, r *run) transfer.InstallResult {
		if r.lock == "python" {
			r.add("lib/python3.12/site-packages/typing_extensions-4.1.dist-info/METADATA", "")
			r.add("lib/python3.12/site-packages/pip/_vendor/six-1.0.dist-info/METADATA", "")
		} else if r.lock == "r" {
			r.add("cli/DESCRIPTION", "Package: cli\nVersion: 3.6-1\nRepository: CRAN\nBuilt: R 4.4.1; ; 2024; unix\n")
			r.add("cli/examples/demo/DESCRIPTION", "Package: demo\nVersion: 1\n")
		}
		return transfer.InstallResult{}
	}
	for lock, want := range map[string]environment.Frozen{
		"python": {Language: "python", Version: "3.12", Architecture: "amd64",
			Packages: []environment.Package{{Ecosystem: "python", Name: "typing-extensions", Version: "4.1"}}},
		"r": {Language: "r", Version: "4.4.1", Architecture: "amd64",
			Packages: []environment.Package{{Ecosystem: "r", Name: "cli", Version: "3.6-1", Source: "CRAN"}}},
		"other": {},
	} {
		f.create("p1", lock, lock)
		b, _, err := f.ensure(lock)
		require.NoError(t, err)
		list, ok, err := f.bundles.Frozen(t.Context(), &b)
		require.NoError(t, err)
		require.Equal(t, want.Language != "", ok)
		require.Equal(t, want, list)
	}
}
