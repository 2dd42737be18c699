package dispatch_test

import (
	"crypto/sha256"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/managertest/memory"
)

// plain opens what was never sealed, and fails on what isn't for its place.
type plain struct{}

func (plain) Open(sealed []byte, context string) ([]byte, error) {
	value, ok := strings.CutPrefix(string(sealed), context+"=")
	if !ok {
		return nil, errors.New("sealed for another place")
	}
	return []byte(value), nil
}

// ordered starts a container with a specification, and returns what its host is ordered to start.
func (f *fixture) ordered(id string, change func(*spec.Spec), secrets map[string][]byte) (spec wire.Spec) {
	f.Helper()
	d1 := f.Host("d1")
	d1.Ordered = func(o *wire.Order) { spec = o.Spec }
	d1.Connect(f.m1.Manager)
	f.madeWith(id, change, secrets)
	f.act(id, state.Start)
	memory.Pass(time.Second)
	return spec
}

func TestEnvironmentReadsAsInTheOriginal(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		spec := f.ordered("c1", func(s *spec.Spec) {
			s.Title, s.Port, s.Path, s.SecretKeys = "My app", 3838, "start", []string{"KEY"}
			s.Environment = []byte(`{"TEXT": "a b", "URL": "x__KIOSC_URL_PREFIX__y", "LIST": ["A", "B", 1, 1.5, true, null],
				"OBJECT": {"z": "it's", "a": {"deep": "say \"it's\"\n"}}, "YES": true, "NUMBER": 12, "UNSET": null,
				"TITLE": "overridden", "KEY": "<masked>"}`)
		}, map[string][]byte{"KEY": []byte("container-env\x00c1\x00KEY=\"s3cret\"")})
		require.Equal(t, []string{
			"CONTAINER_PORT=3838",
			"DESCRIPTION=",
			"KEY=s3cret",
			"LIST=['A', 'B', 1, 1.5, True, None]",
			"NUMBER=12",
			`OBJECT={'z': "it's", 'a': {'deep': 'say "it\'s"\n'}}`,
			"TEXT=a b",
			"TITLE=My app",
			"URL=x/containers/proxy/c1/starty",
			"YES=True",
			"UNSET",
		}, spec.Env)
	})
}

// TestAppsAreToldTheirBaseURL has an app learn where its visitors find it, by its variables and by its command.
func TestAppsAreToldTheirBaseURL(t *testing.T) {
	for name, root := range map[string]string{"path": "/containers/proxy/c1", "host": ""} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				f.m1.stop()
				f.m1 = f.manager("m1", func(cfg *dispatch.Config) { cfg.AppsAtRoot = root == "" })
				f.m1.lead()
				spec := f.ordered("c1", func(s *spec.Spec) {
					s.Path = "my start"
					s.Environment = []byte(`{"URL": "x__KIOSC_URL_PREFIX__y", "BASE": "__KIOSC_BASE_URL__", "ROOT": "__KIOSC_ROOT_PATH__"}`)
					s.Command = "run --url=__KIOSC_URL_PREFIX__ --base __KIOSC_BASE_URL__static --root-path " +
						"__KIOSC_ROOT_PATH__"
				}, nil)
				require.Subset(t, spec.Env, []string{"URL=x" + root + "/my starty", "BASE=" + root + "/", "ROOT=" +
					root})
				require.Equal(t, []string{"run", "--url=" + root + "/my start", "--base", root + "/static",
					"--root-path", root},
					spec.Command)
			})
		})
	}
}

func TestAgentsHearWhatTheAppSpeaks(t *testing.T) {
	for protocol, secure := range map[spec.Protocol]bool{"": false, spec.HTTPS: true} {
		t.Run(string(protocol), func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				spec := f.ordered("c1", func(s *spec.Spec) { s.Protocol, s.HeartbeatURL = protocol, "health" }, nil)
				require.Equal(t, secure, spec.TLS)
				require.Equal(t, "/health", spec.Heartbeat)
			})
		})
	}
}

func TestASecretOfAnotherContainerIsNotOpened(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.ordered("c2", func(s *spec.Spec) {
			s.SecretKeys, s.Environment = []string{"KEY"}, []byte(`{"KEY": "<masked>"}`)
		},
			map[string][]byte{"KEY": []byte("container-env\x00c1\x00KEY=\"s3cret\"")})
		require.Equal(t, state.Failed, f.read("c2").Status.State)
		require.Contains(t, strings.Join(f.log("c2"), "\n"), `decrypting the secret value of "KEY"`)
	})
}

func TestCommandIsSplitAsAShellWould(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		spec := f.ordered("c1", func(s *spec.Spec) {
			s.Command, s.Labels = `run "two words" 'it''s' $HOME *`, map[string]string{"team": "genomics"}
		}, nil)
		require.Equal(t, []string{"run", "two words", "its", "$HOME", "*"}, spec.Command)
		require.Equal(t, "nginx:1", spec.Image)
		require.Equal(t, map[string]string{"team": "genomics"}, spec.Labels)
	})
}

// TestInstancesAreToldWhatWasChosen by variables and in the command, where each value is one argument.
func TestInstancesAreToldWhatWasChosen(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		var got wire.Spec
		d1 := f.Host("d1")
		d1.Ordered = func(o *wire.Order) { got = o.Spec }
		d1.Connect(f.m1.Manager)
		empty := sha256.Sum256(nil)
		f.Do(&state.FileAdded{Content: state.UploadedContent{Upload: "u", Hash: empty[:]},
			File: state.File{ID: "f1", Project: "p1", Name: "a b.tsv", ContentType: "text/plain"}})
		f.made("c1", func(s *spec.Spec) {
			s.Instances = spec.PerUser
			s.Parameters = map[string]string{"set": "text", "table": "file"}
			s.Command = "serve --set={p.set} {p.table} {user}"
		})
		f.Do(&state.InstanceWanted{Container: "c1", ID: "i1", User: "u1", UserName: "ana", Time: time.Now().UTC(),
			Values: map[string]string{"set": "a b; {user}", "table": "f1"}})
		memory.Pass(time.Second)
		const file = "http://kiosc-web:8080/containers/file/serve/f1/a%20b.tsv"
		require.Equal(t, []string{"serve", "--set=a b; {user}", file, "ana"}, got.Command)
		require.Subset(t, got.Env, []string{"KIOSC_P_SET=a b; {user}", "KIOSC_P_TABLE=" + file, "KIOSC_USER=ana"})
	})
}

func TestUpdateImage_NamesTheFormerImage(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		var ordered wire.Spec
		d1 := f.Host("d1")
		d1.Ordered = func(o *wire.Order) { ordered = o.Spec }
		d1.Connect(f.m1.Manager)
		update := func(id string) *wire.FormerImage {
			f.Do(&state.ActionRequested{Container: id, Action: state.Restart, NewImage: true, Time: time.Now().UTC()})
			memory.Pass(time.Second)
			require.Nil(t, ordered.Exact)
			return ordered.Replaces
		}
		for id, c := range map[string]struct {
			change func(*spec.Spec)
			want   *wire.FormerImage
		}{
			"single": {nil, &wire.FormerImage{ID: "sha256:simulated", Local: true}},
			"pool":   {func(s *spec.Spec) { s.Replicas = 1 }, &wire.FormerImage{Local: true}},
			"always": {func(s *spec.Spec) { s.PullPolicy = spec.PullAlways }, nil},
			"never":  {func(s *spec.Spec) { s.PullPolicy = spec.PullNever }, nil},
		} {
			f.container(id, c.change)
			memory.Pass(time.Second)
			require.Nil(t, ordered.Replaces, id)
			require.Equal(t, c.want, update(id), id)
		}
	})
}
