// Package gctune adapts the garbage collector to the size of the live heap, trading a bounded amount of memory for
// throughput. It affects the whole process.
package gctune

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// How much a heap may grow until Go's garbage collector runs, in percent of what is in use. While that is little beside
// a machine's memory, collecting less often gives a fifth more of everything. maxGrowth, in bytes, keeps what a
// busy moment has left from being multiplied; Go's own 100 % hold for what is larger than that.
const (
	mostPercent  = 300
	leastPercent = 100
	maxGrowth    = 64 << 20
)

// Start fits the garbage collector to a process with a manager, from now on and after each collection. Call it
// once.
func Start() {
	debug.SetGCPercent(mostPercent)
	afterCollection(mostPercent)
}

// afterCollection fits the percentage to what the last collection has left, over and over.
func afterCollection(percent int) {
	type mark struct{ _ *mark } // with a pointer, or it would share its memory with others and outlive collections
	runtime.AddCleanup(new(mark), func(percent int) {
		if fit := percentFor(inUse()); fit != percent {
			debug.SetGCPercent(fit)
			percent = fit
		}
		afterCollection(percent)
	}, percent)
}

func inUse() uint64 {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	return live[0].Value.Uint64()
}

func percentFor(inUse uint64) int {
	return int(min(max(maxGrowth*100/max(inUse, 1), leastPercent), mostPercent))
}
