//go:build e2e && soak

package e2e_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestSoakDiskLimits_RepeatedStarts has a guest write past the limits again and again.
func TestSoakDiskLimits_RepeatedStarts(t *testing.T) {
	testbed.EachEngine(t, func(t *testing.T, kind testbed.Engine) {
		s := startSmallDisk(t, kind, kind == testbed.Containerd)
		s.CLI("quota", "set", "site", "--volume-default", "20m", "--layer-max", "20m")
		ana := s.arrive("ana")
		ana.do("append", "/work/big", 17)
		ana.awaitNotice("of its limit of 20 MiB")

		t.Log("the layer's limit includes anonymous volumes")
		ana.do("grow", "/cache/big", 1)
		ana.awaitStop("past their limit of 20 MiB")

		for _, reason := range []string{"as long as the volume does not grow", "cannot write files larger than 1 MiB"} {
			ana.open()
			ana.do("grow", "/work/big", 1)
			ana.awaitStop(reason)
		}
		for _, round := range []string{"a", "b"} {
			ana.open()
			for _, file := range []string{"1", "2", "3"} {
				ana.try("append", "/work/"+round+file, 1) // the stop may interrupt it
			}
			s.Wait(moment, "the stop", func() bool { return ana.own().Status == "failed" })
		}
		ana.awaitStop("it cannot write to files")
		ana.open()
		status, _ := ana.try("append", "/work/c", 1)
		require.Equal(t, http.StatusInsufficientStorage, status)

		t.Log("the user frees space, also after a restart of Docker")
		s.Machines.Kill("d1", testbed.DockerdOnly)
		s.Machines.Restart("d1")
		ana.end()
		ana.open()
		ana.do("delete", "/work/big", 0)
		s.Wait(settling, "the volume is small again", func() bool { return ana.volumeSize() < 10<<20 })
		ana.end()
		ana.open()
		ana.do("append", "/work/c", 5)
	})
}
