package cli_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/oci/ocitest"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/versionarchive"
	"kiosc/cluster/versionarchive/archivetest"
	"kiosc/manager/managertest"
)

// guard is an entry of the hardening checklist in docs/security.md, as the commands that set and lift it.
type guard struct{ set, lift string }

var (
	onlyListed = guard{"image-allow-list set other.example.org/**", "image-allow-list set --all"}
	// noPushes has a list that all names in the test match.
	noPushes = guard{"image-allow-list set registry.example.org/** python",
		"image-allow-list set --allow-pushed"}
	noDataMount = guard{"data-mount set genomes /srv/genomes", "data-mount give genomes Mice"}
)

func quota(scope, flag, value string) guard {
	command := "quota set " + scope + " --" + flag + " "
	return guard{command + value, command + "none"}
}

// newDirectSite omits the reverse proxy, which can turn the early rejection of an upload into 502.
func newDirectSite(t *testing.T) *testSite {
	s := newSite(t)
	s.addr = "http://" + s.Uploads
	return s
}

// borrowed is a contributor's own image under the name of a trusted registry.
var borrowed = ocitest.Image{Name: "registry.example.org/it/app:1", Layers: []string{"own"}}

// attempt prepares the site, and returns the command that a guard must reject.
type attempt func(s *testSite) []string

func words(command string) []string { return strings.Fields(command) }

// deploying deploys a Streamlit app with a kiosc.yaml.
func deploying(config string, flags ...string) attempt {
	return func(s *testSite) []string {
		dir := fillFolder(s.T, s.T.TempDir(), "app.py", "import streamlit\n", "kiosc.yaml", "title: App\n"+config)
		return append([]string{"deploy", dir, "--project", "Mice", "--wait=0"}, flags...)
	}
}

// deployed runs the app of deploying before the next step.
func deployed(config string, next attempt) attempt {
	return func(s *testSite) []string {
		s.ok(deploying(config)(s)...)
		s.FinishActions()
		return next(s)
	}
}

func pushing(image ocitest.Image) attempt {
	return func(s *testSite) []string { return []string{"image", "push", "Mice", s.saved(image)} }
}

func importing(change func(*spec.Spec)) attempt {
	return func(s *testSite) []string {
		archive := archivetest.Archive(s.T, func(_ *versionarchive.Content, def *spec.Spec) {
			if change != nil {
				change(def)
			}
		})
		return []string{"container", "import", s.imageFile(archive), "--project", "Mice"}
	}
}

// startingImport starts an imported version.
func startingImport(change func(*spec.Spec)) attempt {
	return func(s *testSite) []string {
		return []string{"container", "start", s.only(append(importing(change)(s), "--quiet")...)}
	}
}

func running(command string) attempt { return func(*testSite) []string { return words(command) } }

// after runs commands, and completes their actions, before the next step.
func after(next attempt, commands ...string) attempt {
	return func(s *testSite) []string {
		for _, command := range commands {
			s.ok(words(command)...)
			s.FinishActions()
		}
		return next(s)
	}
}

const createBorrowed = "container create Mice --title App --repository registry.example.org/it/app --tag 1"

// ranPushed runs the container App with the image borrowed before the next step.
func ranPushed(flags string, next attempt) attempt {
	return func(s *testSite) []string {
		s.ok(pushing(borrowed)(s)...)
		s.ok(words(createBorrowed + " " + flags)...)
		s.startWith("App", borrowed.ID(), "")
		return next(s)
	}
}

// ranPulled runs App with the registry's image, whose name a push then takes.
func ranPulled(flags string, next attempt) attempt {
	return func(s *testSite) []string {
		s.ok(words(createBorrowed + " " + flags)...)
		s.startWith("App", managertest.OldDigest, managertest.NewDigest)
		s.ok(pushing(borrowed)(s)...)
		return next(s)
	}
}

func (s *testSite) startWith(container, id, digest string) {
	s.ok("container", "start", container)
	s.finishStarts(id, digest)
}

func (s *testSite) finishStarts(id, digest string) {
	for _, in := range s.PendingInstances() {
		s.ReportExactImage(in.ID, id, digest)
	}
}

// replaced gives App an image from the registry before the next step.
func replaced(next attempt) attempt {
	return func(s *testSite) []string {
		s.ok("container", "update", "App", "--tag", "2")
		s.finishStarts(managertest.OldDigest, managertest.NewDigest)
		return next(s)
	}
}

func withVolume(next attempt) attempt {
	return func(s *testSite) []string {
		s.SetHealth(managertest.Host, state.Ready)
		s.hosts.Put(managertest.Host, s.Volume("data"), archivetest.Tar(s.T, archivetest.File("a", "content")))
		return next(s)
	}
}

func startingVersion(s *testSite) []string {
	return []string{"container", "start", s.only("container", "publish", "App", "v1", "--quiet")}
}

func movingToShadow(s *testSite) []string {
	s.as("root")
	s.ok(words("project create Rats --owner contributor")...)
	s.as("contributor")
	s.ok("image", "push", "Rats", s.saved(borrowed))
	return words("container move App Rats")
}

// TestHardening_GuardsCoverEveryEntryPoint has a contributor try each way to bring code or data into a project. The
// same command must succeed once the guard is lifted. Installations and "kiosc import" have TestHardening tests in
// their packages.
func TestHardening_GuardsCoverEveryEntryPoint(t *testing.T) {
	t.Parallel()
	const (
		notListed, noUploads, noPushed = "not allowed on this site", "accepts no pushed", "allows no pushed images"
		limited                        = "cpu_limit: 1\nmemory_limit: 1 GiB\n"
		limitFlags                     = "--cpu-limit 1 --memory-limit 1g"
	)
	runtime := ocitest.Image{Name: "python:3.12-slim", Layers: []string{"own"}}
	shadowed := func(next attempt) attempt {
		return func(s *testSite) []string {
			s.ok(pushing(runtime)(s)...)
			return next(s)
		}
	}
	large := func(def *spec.Spec) { def.LimitMilliCPUs, def.LimitMemory = 4000, 4<<30 }
	mounting := func(def *spec.Spec) { def.DataMounts = []spec.MountedData{{Mount: "genomes", Path: "/genomes"}} }
	for _, c := range []struct {
		name    string
		guard   guard
		attempt attempt
		refusal string
	}{
		{"list/deploy", onlyListed, deploying(""), notListed},
		{"list/kiosc.yaml", onlyListed, deploying("repository: own/image\n"), notListed},
		{"list/push", guard{onlyListed.set + " --allow-pushed", onlyListed.lift}, pushing(borrowed), notListed},
		{"list/import", guard{onlyListed.set + " --allow-pushed", onlyListed.lift}, importing(nil), notListed},
		{"list/publish", onlyListed, ranPushed("", running("container publish App v1")), notListed},
		{"list/version", onlyListed, ranPushed("", startingVersion), "no longer allowed"},

		{"pushes/push", noPushes, pushing(borrowed), noUploads},
		{"pushes/push of a runtime", noPushes, pushing(runtime), noUploads},
		{"pushes/import", noPushes, importing(nil), noUploads},
		{"pushes/earlier import", noPushes, startingImport(nil), noPushed},
		{"pushes/deploy on a shadowed runtime", noPushes, shadowed(deploying("")), noPushed},
		{"pushes/dry run", noPushes, shadowed(deploying("", "--dry-run")), noPushed},
		{"pushes/template", noPushes, shadowed(running("container create Mice --template Streamlit --title A")),
			noPushed},
		{"pushes/create", noPushes, ranPushed("", running(createBorrowed+" --title Second")), noPushed},
		{"pushes/start", noPushes, ranPushed("", after(running("container start App"), "container stop App")),
			noPushed},
		{"pushes/restart", noPushes, ranPushed("", running("container restart App")), noPushed},
		{"pushes/replicas", noPushes, ranPushed("--replicas 2", running("container restart App")), noPushed},
		{"pushes/update", noPushes, ranPushed("", running("container update App --env A=b")), noPushed},
		{"pushes/update image", noPushes, ranPulled("", running("container update-image App")), noPushed},
		{"pushes/update image of replicas", noPushes, ranPulled("--replicas 2", running("container update-image App")),
			noPushed},
		{"pushes/pull policy", noPushes, ranPulled("--pull-policy always", running("container restart App")), noPushed},
		{"pushes/rollback", noPushes, ranPushed("", replaced(running("container rollback App 1"))), noPushed},
		{"pushes/rollback to a removed image", noPushes,
			ranPushed("", replaced(after(running("container rollback App 1"), "image rm Mice "+borrowed.Name))),
			noPushed},
		{"pushes/pin", noPushes, ranPushed("", replaced(after(running("container start App"), "container stop App",
			"container rollback App 1"))), noPushed},
		{"pushes/move", noPushes, after(movingToShadow, createBorrowed), "refers to a pushed image"},
		{"pushes/publish", noPushes, ranPushed("", running("container publish App v1")), noPushed},
		{"pushes/version", noPushes, ranPushed("", startingVersion), noPushed},

		{"running/deploy", quota("Mice", "running", "0"), deploying(""), "instance quota"},
		{"running/trial", quota("site", "running", "1"), deployed("", deploying("command: other\n")),
			"instance quota"},
		{"running/version", quota("Mice", "running", "1"), ranPushed("", startingVersion), "instance quota"},
		{"running/import", quota("Mice", "running", "0"), startingImport(nil), "instance quota"},
		{"cpus/deploy without a limit", quota("Mice", "cpus", "0"), deploying(""), "CPU quota"},
		{"cpus/kiosc.yaml", quota("Mice", "cpus", "2"), deploying("cpu_limit: 4\n"), "CPU quota"},
		{"cpus/trial", quota("Mice", "cpus", "1"), deployed(limited, deploying("command: other\n")), "CPU quota"},
		{"cpus/import", quota("site", "cpus", "2"), startingImport(large), "CPU quota"},
		{"memory/kiosc.yaml", quota("Mice", "memory", "2g"), deploying("memory_limit: 4 GiB\n"), "memory quota"},
		{"memory/import without a limit", quota("Mice", "memory", "0"), startingImport(nil), "memory quota"},
		{"memory/version", quota("Mice", "memory", "1g"), ranPushed(limitFlags, startingVersion), "memory quota"},

		{"images/deploy", quota("Mice", "images", "0"), deploying(""), "image quota"},
		{"images/push", quota("site", "images", "0"), pushing(borrowed), "image quota"},
		{"images/import", quota("Mice", "images", "0"), importing(nil), "image quota"},
		{"images/publish", quota("Mice", "images", "0"),
			withVolume(ranPushed("--volumes data:/data", running("container publish App v1"))), "image quota"},
		{"files/import", quota("Mice", "files", "0"), importing(nil), "quota for small files"},

		{"data/kiosc.yaml", noDataMount, deploying("data_mounts: genomes:/genomes\n"), "genomes"},
		{"data/import", noDataMount, importing(mounting), "genomes"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newDirectSite(t)
			s.as("contributor")
			command := c.attempt(s)
			s.as("root")
			s.ok(words(c.guard.set)...)
			s.as("contributor")
			require.Contains(t, s.refused(1, command...), c.refusal)
			s.as("root")
			s.ok(words(c.guard.lift)...)
			s.as("contributor")
			s.ok(command...)
		})
	}
}

func TestHardening_AppsWithoutLimitsGetTheDefault(t *testing.T) {
	const limitFlags = "--cpu-limit 1 --memory-limit 1g"
	for name, attempt := range map[string]attempt{
		"deploy":  deploying(""),
		"import":  startingImport(nil),
		"version": ranPushed("", startingVersion),
		"update":  ranPushed(limitFlags, running("container update App --memory-limit=")),
		"deploy in place": deployed("memory_limit: 1 GiB\nvolumes: {data: /data}\n",
			deploying("memory_limit: ''\n")),
		"rollback": ranPushed("", after(running("container rollback App 1"), "container update App "+limitFlags)),
	} {
		t.Run(name, func(t *testing.T) {
			s := newDirectSite(t)
			s.as("contributor")
			command := attempt(s)
			s.as("root")
			s.ok(words("quota set Mice --memory 2g")...)
			s.as("contributor")
			s.ok(command...)
			s.as("root")
			require.Contains(t, s.ok("quota", "ls"), "512 MiB of 2 GiB")
		})
	}
}

func TestHardening_VolumeImportKeepsToTheDiskLimits(t *testing.T) {
	s := newDirectSite(t)
	s.as("root")
	s.ok(withVolume(running(createBorrowed + " --volumes data:/data --volume-limit 1g"))(s)...)
	s.ok(words("quota set site --volume-max 1m")...)
	s.AddHost("docker-2")
	s.as("contributor")
	archive := s.imageFile(archivetest.Tar(t, archivetest.File("a", strings.Repeat("x", 2<<20))))
	for _, volume := range []string{"data", "new"} {
		require.Contains(t, s.refused(1, "volume", "import", "Mice", volume, archive, "--force"), "exceed the limit")
	}
	require.Empty(t, s.hosts.Staged())
}

// The sandbox and the network belong to the site and the project, so a container has no setting for them.
func TestHardening_CodeCannotConfigureItsSandbox(t *testing.T) {
	s := newDirectSite(t)
	s.as("contributor")
	for _, line := range []string{"privileged: true", "capabilities: [SYS_ADMIN]", "max_processes: 99999",
		"network_mode: host", "egress: open", "egress_lock: false", "protect_hosts: false"} {
		key, _, _ := strings.Cut(line, ":")
		require.Contains(t, s.refused(1, deploying(line+"\n")(s)...), key)
		archive := archivetest.Forge(t, archivetest.Archive(t), func(e *archivetest.Entry) {
			e.Content = strings.Replace(e.Content, `"settings": {`, `"settings": {"`+key+`": true,`, 1)
		})
		require.Contains(t, s.refused(1, "container", "import", s.imageFile(archive), "--project", "Mice"), key)
	}
	require.Empty(t, s.ok("container", "ls", "--quiet"))
}

func TestPushedImages_KeepRunningAndAreMarked(t *testing.T) {
	s := newDirectSite(t)
	s.as("root")
	s.ok(ranPushed("", running("container publish App v1"))(s)...)
	s.ok(words("container create Mice --title Pulled --repository registry.example.org/it/app --tag 2")...)
	s.Publishable(s.Project, "Report")
	marked := borrowed.Name + " (pushed)"
	require.Equal(t, 1, strings.Count(s.ok("container", "ls"), "(pushed)"))
	require.Contains(t, s.ok("container", "ls"), marked)
	require.Contains(t, s.ok("container", "show", "App"), "pushed to the project")
	require.Contains(t, s.ok("container", "history", "App"), "(pushed)")
	require.Contains(t, s.ok("container", "versions", "App", "v1"), "Pushed image "+borrowed.Name)

	list, note, _ := s.run(words(noPushes.set)...)
	require.Contains(t, note, "Pushed and imported images are not allowed")
	require.Equal(t, 2, strings.Count(list, marked), "the app and its version")
	require.NotRegexp(t, "Pulled|Report", list)
	require.Empty(t, s.PendingInstances())
	require.Regexp(t, `Status +running`, s.ok("container", "show", "App"))
	s.ok("container", "update", "App", "--description", "Edits without a restart work.")

	require.NotContains(t, s.ok(words(noPushes.lift)...), marked)
	_, note, _ = s.run(words(noPushes.set)...)
	require.Contains(t, note, "images are allowed under these names", "new patterns keep the permission")
	require.Contains(t, s.ok("image-allow-list", "set", "--allow-pushed=false"), marked)
	s.ok(words(noPushes.lift)...)
	s.ok("image-allow-list", "set", "--all")
	require.Contains(t, s.refused(2, words(noPushes.lift)...), "no allow list")
	require.Contains(t, s.ok(words(noPushes.set)...), marked, "a new list starts closed")
}

func TestPushedImages_DoNotBlockTheRegistrysImage(t *testing.T) {
	s := newDirectSite(t)
	s.as("root")
	restart := ranPulled("", running("container restart App"))(s)
	s.ok(words(noPushes.set)...)
	s.ok(restart...)
	require.NotContains(t, s.ok("container", "ls"), "(pushed)")
}
