package dispatch_test

import (
	"crypto/sha256"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/managertest/memory"
)

func TestRestart_RejectedByTheManagerKeepsTheAppAndTheReason(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		d1.Connect(f.m1.Manager)
		empty := sha256.Sum256(nil)
		f.Do(&state.FileAdded{Content: state.UploadedContent{Upload: "u", Hash: empty[:]},
			File: state.File{ID: "f1", Project: "p1", Name: "a.tsv", ContentType: "text/plain"}})
		f.made("c1", func(s *spec.Spec) { s.Instances, s.Parameters = spec.PerUser, map[string]string{"table": "file"} })
		f.Do(&state.InstanceWanted{Container: "c1", ID: "i1", User: "u1", UserName: "ana", Time: time.Now().UTC(),
			Values: map[string]string{"table": "f1"}})
		memory.Pass(time.Second)
		before := f.read("i1")
		f.Do(&state.FileRemoved{ID: "f1"})

		requireKept := func() {
			f.requireOn(d1, "i1")
			after := f.read("i1")
			require.Contains(t, after.Status.Reason, "the file of the parameter table was deleted")
			require.Equal(t, []any{before.DockerID, before.IP, before.HostPort, before.Status.RunningSince},
				[]any{after.DockerID, after.IP, after.HostPort, after.Status.RunningSince})
		}
		f.actAndWait("i1", state.Restart)
		requireKept()
		f.inventories()
		requireKept()
	})
}
