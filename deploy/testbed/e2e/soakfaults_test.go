//go:build e2e && soak

package e2e_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

const (
	// pause is how long a node is left alone between two faults, on average.
	pause = 4 * time.Second
	// shortest is how long a fault lasts at least.
	shortest = 500 * time.Millisecond
	// restartPause is that of the units in deploy/systemd.
	restartPause = 5 * time.Second
)

// victim is a node that one fault after the other happens to.
type victim struct {
	*soak
	*testbed.Node
	random *rand.Rand
	old    bool   // it has the released program
	pinned bool   // its version must not change at present
	detail string // of the present fault
}

// fault is something that happens to a node and is over again after some seconds.
type fault struct {
	name    string
	ends    bool // the node's process
	begin   func(v *victim) (end func())
	longest time.Duration
}

var ofManagers = []fault{
	{"manager killed", true, killed, 10 * time.Second},
	{"manager stopped", true, stopped, 10 * time.Second},
	{"manager of another version", true, otherVersion, 0},
	{"manager frozen", false, frozen, 8 * time.Second},
	{"manager cut off", false, cut, 15 * time.Second},
	{"manager parted from another", false, parted, 15 * time.Second},
	{"manager not heard by another", false, muted, 15 * time.Second},
	{"manager's slow network", false, slowNetwork, 15 * time.Second},
	{"manager's full disk", false, func(v *victim) func() { return fullDisk(v, v.Dir) }, 10 * time.Second},
	{"manager's slow disk", false, slowDisk, 10 * time.Second},
	{"manager's wrong clock", false, wrongClock, 10 * time.Second},
	{"manager without a vote", false, voteless, 10 * time.Second},
}

var ofHosts = []fault{
	{"agent killed", true, killed, 20 * time.Second},
	{"agent stopped", true, stopped, 10 * time.Second},
	{"agent of another version", true, otherVersion, 0},
	{"power cut", true, powerCut, 25 * time.Second},
	{"agent frozen", false, frozen, 20 * time.Second},
	{"host cut off", false, cut, 25 * time.Second},
	{"host parted from a manager", false, parted, 20 * time.Second},
	{"host not heard by a manager", false, muted, 20 * time.Second},
	{"host's slow network", false, slowNetwork, 15 * time.Second},
	{"host's full disk", false, func(v *victim) func() { return fullDisk(v, v.Machines.DockerDir(v.Name)) },
		15 * time.Second},
	{"host's wrong clock", false, wrongClock, 10 * time.Second},
	{"dockerd killed", false, func(v *victim) func() {
		v.Machines.Kill(v.Name, testbed.DockerdOnly)
		return func() { v.Machines.Restart(v.Name) }
	}, 10 * time.Second},
}

func killed(v *victim) func()  { v.Kill(); return v.start }
func stopped(v *victim) func() { v.stop(); return v.start }

// stop ends the program as a service manager does: the released version may hang then.
func (v *victim) stop() {
	if v.old {
		v.Kill()
		return
	}
	v.Stop()
}

// start starts the program, and waits until it can be stopped in order.
func (v *victim) start() {
	const first = "starting kiosc"
	before := strings.Count(v.Output(), first)
	v.Start()
	v.Wait(moment, v.Name+" begins", func() bool { return strings.Count(v.Output(), first) > before })
}

// otherVersion is what an upgrade does, or its taking back.
func otherVersion(v *victim) func() {
	v.stop()
	if !v.pinned {
		v.old = !v.old
	}
	program := ""
	if v.old {
		program = v.released
	}
	v.Install(program)
	return v.start
}

func frozen(v *victim) func() {
	pid := v.PID()
	require.NoError(v.t, syscall.Kill(pid, syscall.SIGSTOP))
	return func() { require.NoError(v.t, syscall.Kill(pid, syscall.SIGCONT)) }
}

func cut(v *victim) func() {
	v.Machines.Cut(v.Name)
	return func() { v.Machines.Heal(v.Name) }
}

func powerCut(v *victim) func() {
	v.Machines.Kill(v.Name, testbed.PowerOff)
	v.Kill()
	return func() {
		v.Machines.Restart(v.Name)
		v.start()
	}
}

// other is a manager that isn't the victim.
func (v *victim) other() string {
	name := v.Name
	for name == v.Name {
		name = fmt.Sprint("p", 1+v.random.IntN(3))
	}
	v.detail = ", " + name
	return name
}

func parted(v *victim) func() {
	other := v.other()
	v.Machines.Block(v.Name, other)
	return func() { v.Machines.Unblock(v.Name, other) }
}

// muted loses what goes in one direction only.
func muted(v *victim) func() {
	other := v.other()
	v.Machines.Mute(v.Name, other)
	return func() { v.Machines.Unblock(v.Name, other) }
}

func slowNetwork(v *victim) func() {
	delay, loss := time.Duration(5+v.random.IntN(150))*time.Millisecond, v.random.IntN(10)
	v.detail = fmt.Sprintf(", %s later and %d%% lost", delay, loss)
	v.Machines.Delay(v.Name, delay, float64(loss))
	return func() { v.Machines.Delay(v.Name, 0, 0) }
}

func fullDisk(v *victim, dir string) func() {
	file := fill(v.t, dir, 0)
	return func() { require.NoError(v.t, os.Remove(file)) }
}

func slowDisk(v *victim) func() {
	by := time.Duration(10+v.random.IntN(500)) * time.Millisecond
	v.detail = fmt.Sprintf(", %s a sync", by)
	v.SlowDisk(by)
	return func() { v.SlowDisk(0) }
}

// voteless takes a manager's vote. That is refused where too few others are there, and it must never cost the majority.
func voteless(v *victim) func() {
	asked := func(what string) bool {
		return slices.ContainsFunc(v.Managers(), func(m *testbed.Manager) bool {
			status, _, err := m.Try(moment, http.MethodPost, "/kioscadmin/api/nodes/"+what+"/"+v.Name, nil)
			return err == nil && status == http.StatusOK
		})
	}
	if !asked("demote") {
		v.detail = ", refused"
	}
	return func() { v.Wait(patience, v.Name+" votes again", func() bool { return asked("promote") }) }
}

// wrongClock sets the clock forward or back, by seconds as often as by days.
func wrongClock(v *victim) func() {
	most := 10 * 24 * time.Hour
	by := time.Duration(math.Pow(most.Seconds(), v.random.Float64())) * time.Second
	if v.random.IntN(2) == 0 {
		by = -by
	}
	v.detail = fmt.Sprintf(", by %s", by)
	v.SetClock(by)
	return func() { v.SetClock(0) }
}

// aheadOfTime has the leader's clock go ahead: another manager leads, and people are told why.
func (s *soak) aheadOfTime() {
	s.t.Helper()
	leader := s.Leader()
	leader.SetClock(100 * time.Hour)
	next := s.LeaderOtherThan(leader)
	next.Wait(moment, "people are told", func() bool {
		return strings.Contains(next.CLI("cluster", "status"), "The clock of this manager is 100 h ahead.")
	})
	leader.SetClock(0)
	next.Wait(moment, "all is well", func() bool {
		return !strings.Contains(next.CLI("cluster", "status"), "The clock of this manager")
	})
}

// fail has faults begin and end on each node until a moment, ends those that are left, and brings all nodes to this
// source's version. What happens to a node, for how long and after which pause depends on the seed alone.
func (s *soak) fail(until time.Time) {
	var group, halfway sync.WaitGroup
	halfway.Add(len(nodes))
	for i, name := range nodes {
		v := &victim{soak: s, Node: s.node(name), random: rand.New(rand.NewPCG(*soakSeed, uint64(i)))}
		group.Go(func() {
			arrive := sync.OnceFunc(halfway.Done)
			defer arrive() // also after a failed assertion
			v.old, v.pinned = name == holdout, name == holdout
			v.suffer(until.Add(-*soakFor / 2))
			if name != holdout {
				v.upgrade()
			}
			arrive()
			halfway.Wait()
			v.upgrade()
			v.pinned = name[0] == 'p'
			v.suffer(until)
			v.upgrade()
		})
	}
	group.Wait()
	s.t.Log(s.told())
}

func (v *victim) upgrade() {
	if v.stillRuns(); v.old {
		v.pinned = false
		otherVersion(v)()
	}
}

func (v *victim) suffer(until time.Time) {
	list := ofManagers
	if v.Name[0] == 'd' {
		list = ofHosts
	}
	for {
		f := list[v.random.IntN(len(list))]
		wait := time.Duration(v.random.ExpFloat64() * float64(pause))
		lasts := time.Duration(math.Pow(v.random.Float64(), 3) * float64(f.longest)) // most are short
		if f.longest > 0 {
			lasts += shortest
		}
		if f.ends && slices.Contains(lasting, v.Name) || f.name == "host's full disk" && v.Name != smallHost {
			continue
		}
		time.Sleep(min(wait, time.Until(until))) // the schedule
		if !time.Now().Before(until) {
			return
		}
		v.stillRuns()
		v.detail = ""
		began := time.Now()
		end := f.begin(v)
		v.t.Logf("%s %s: %s%s, for %s", began.Format(time.TimeOnly), v.Name, f.name, v.detail,
			lasts.Round(time.Millisecond))
		time.Sleep(lasts) // the fault itself
		end()
		v.mu.Lock()
		v.counts[f.name]++
		v.mu.Unlock()
	}
}

// stillRuns starts a node again that has ended by itself, as its unit does. It requires that none ends so that the unit
// would not.
func (v *victim) stillRuns() {
	for !v.Running() {
		out := v.Output()
		said := strings.TrimSpace(out[strings.LastIndex(strings.TrimSpace(out), "\n")+1:])
		code := v.Exit()
		v.t.Logf("%s has ended by itself with exit code %d: %s", v.Name, code, said)
		if code == 2 || code == stuck {
			v.t.Errorf("%s would not be started again", v.Name)
		}
		v.start()
		time.Sleep(restartPause) // in which it may end again
	}
}
