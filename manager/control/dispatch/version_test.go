package dispatch_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/datamount"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/managertest/memory"
)

func TestVersion_GetsItsAppsTitleAndOnlyReadsData(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Do(&state.DataMountSet{Mount: state.DataMount{Name: "genomes", Source: "/srv/genomes", Writable: true}})
		f.Do(&state.DataMountGiven{Name: "genomes", Project: "p1"})
		f.made("c1", func(s *spec.Spec) {
			s.Repository, s.DataMounts = spec.DemoRepository, []spec.MountedData{{Mount: "genomes", Path: "/data"}}
		})
		f.Do(&state.VersionPublished{ID: "v1", Project: "p1", Spec: f.read("c1").Spec,
			Version: state.Version{Of: "c1", Name: "v1"}})
		host, orders := f.Host("d1"), make(chan *wire.Order, 10)
		host.DataSources, host.Ordered = []datamount.Source{"/srv"}, func(o *wire.Order) { orders <- o }
		host.Connect(f.m1.Manager)
		f.act("v1", state.Start)
		memory.Pass(time.Second)
		f.requireOn(host, "v1")
		ordered := (<-orders).Spec
		require.Equal(t, []wire.DataMount{{Name: "genomes", Source: "/srv/genomes", Path: "/data"}}, ordered.DataMounts)
		require.Contains(t, ordered.Env, "TITLE=App c1")
	})
}
