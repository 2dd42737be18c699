//go:build e2e && soak

package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

const (
	appenderProgram = "kiosc/deploy/testbed/apps/appender"
	// soakRepository has the image that the soak's registry serves.
	soakRepository = "appender"
	appendEvery    = 100 * time.Millisecond
)

var dockerHosts = []string{"d1", "d2", "d3"}

// soakData is the part of the soak that has volumes and images to lose.
type soakData struct {
	*soak
	registry *testbed.MockRegistry
	project  string
	pulled   []string // containers whose image is updated
	perUser  string
	ledgers  []*ledger
}

// ledger is one volume, and what its only client knows of the files there.
type ledger struct {
	name, app, token string
	sum              string // of a file that never changes
	sent             int
	acknowledged     []int
}

// startData starts apps with shared and personal volumes, from a registry and from local builds, and fills the volumes.
func (s *soak) startData() *soakData {
	d := &soakData{soak: s, registry: s.Machines.MockRegistry(), project: s.Project()}
	d.registry.UseProgram(appenderProgram)
	d.registry.Push(soakRepository, "0", runtime.GOARCH)
	s.Machines.Image("kiosc-test/appender:1", appenderProgram)
	app := func(title string, fields map[string]any) string {
		all := map[string]any{"repository": d.registry.Addr + "/" + soakRepository, "max_retries": 100}
		maps.Copy(all, fields)
		return s.Create(title, all)
	}
	mount := func(volume string) map[string]string { return map[string]string{volume: "/data"} }
	d.pulled = []string{app("stateless", nil), app("pulled", map[string]any{"volumes": mount("pulled")})}
	built := app("built", map[string]any{"volumes": mount("built"), "repository": "kiosc-test/appender",
		"pull_policy": "never"})
	for _, id := range []string{d.pulled[0], d.pulled[1], built} {
		s.Act("start", id)
		s.wished[id] = "running"
	}
	d.ledgers = []*ledger{{name: "pulled", app: d.pulled[1], token: s.Token},
		{name: "built", app: built, token: s.Token}}
	d.perUser = app("per user", map[string]any{"volumes": mount("w-{user}"), "instances": "per user"})
	for _, user := range []string{"ana", "bob"} {
		s.CLI("user", "add", user)
		s.CLI("member", "add", "Demo", user, "guest")
		token := strings.TrimSpace(s.CLI("token", "create", "--user", user))
		d.ledgers = append(d.ledgers, &ledger{name: user, app: d.perUser, token: token})
	}
	for _, l := range d.ledgers {
		l.sum = d.mustAsk(l, http.MethodPost, "fill?kib=4096")
	}
	return d
}

// ask sends a request to a ledger's app, through the manager whose turn it is.
func (d *soakData) ask(l *ledger, turn int, method, path string, body any) (string, error) {
	c := testbed.Client{TB: d.t, Addr: d.Manager(1 + turn%3).Addr, Token: l.token}
	status, raw, err := c.Try(5*time.Second, method, "/containers/proxy/"+l.app+"/"+path, body)
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("status %d: %.300s", status, raw)
	}
	if status == http.StatusServiceUnavailable && l.app == d.perUser { // start it, as the lobby does
		_, _, _ = c.Try(5*time.Second, http.MethodPost, "/containers/api/open/"+l.app, nil)
	}
	return string(raw), err
}

func (d *soakData) mustAsk(l *ledger, method, path string) (text string) {
	d.t.Helper()
	d.WaitWhile(patience, func() string {
		var err error
		if text, err = d.ask(l, 2, method, path, nil); err != nil {
			return fmt.Sprintf("the app of %s does not respond: %v", l.name, err)
		}
		return ""
	})
	return text
}

// work appends lines, drains hosts, moves volumes and interrupts the registry until stop, which leaves all hosts active
// and the registry up.
func (d *soakData) work() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var group sync.WaitGroup
	for _, l := range d.ledgers {
		group.Go(func() {
			for turn := 0; pace(ctx, appendEvery); l.sent++ {
				if _, err := d.ask(l, turn, http.MethodPost, "append", fmt.Sprintf("(%d)", l.sent)); err != nil {
					turn++ // as a load balancer would
					continue
				}
				l.acknowledged = append(l.acknowledged, l.sent)
			}
		})
	}
	for i, operate := range []func(context.Context, *rand.Rand){d.drain, d.move, d.interruptRegistry} {
		random := rand.New(rand.NewPCG(*soakSeed, uint64(len(nodes)+i)))
		group.Go(func() {
			for pace(ctx, between(random, 2*time.Second, 10*time.Second)) {
				operate(ctx, random)
			}
		})
	}
	return func() {
		cancel()
		group.Wait()
		d.CLI("container", "stop", d.perUser, "--wait") // all remaining Docker containers then belong to wished
	}
}

// pace waits as the schedule says, and reports whether it continues.
func pace(ctx context.Context, wait time.Duration) bool {
	select {
	case <-time.After(wait):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func between(random *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(random.Int64N(int64(most-least)))
}

// post reports whether any manager has accepted a request.
func (d *soakData) post(path string, body any) bool {
	return slices.ContainsFunc(d.Managers(), func(m *testbed.Manager) bool {
		status, _, err := m.Try(5*time.Second, http.MethodPost, path, body)
		return err == nil && status == http.StatusOK
	})
}

func (d *soakData) note(what, detail string) {
	d.t.Logf("%s %s: %s", time.Now().Format(time.TimeOnly), what, detail)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.counts[what]++
}

func (d *soakData) drain(ctx context.Context, random *rand.Rand) {
	host, deadline := dockerHosts[random.IntN(3)], random.Int64N(3)
	lasts := between(random, 3*time.Second, 30*time.Second)
	if d.post("/kioscadmin/api/nodes/drain/"+host, client.DrainInput{Deadline: deadline}) {
		d.note("drain", host)
	}
	pace(ctx, lasts)
	for !d.post("/kioscadmin/api/nodes/activate/"+host, nil) { // also after an unknown outcome
		pace(context.Background(), time.Second)
	}
}

// volumes returns none if the cluster cannot list them now.
func (d *soakData) volumes() (list []client.Volume) {
	status, raw, err := d.Manager(3).Try(5*time.Second, http.MethodGet, "/volumes/api/list", nil)
	if err != nil || status != http.StatusOK || json.Unmarshal(raw, &list) != nil {
		return nil
	}
	return list
}

func (d *soakData) move(ctx context.Context, random *rand.Rand) {
	which, step := random.IntN(len(d.ledgers)), 1+random.IntN(2)
	if list := d.volumes(); which < len(list) {
		v := list[which]
		if err := d.moveVolume(ctx, v, step); err != nil {
			d.t.Log(err)
			return
		}
		d.note("volume moved", v.Name+" from "+v.Host)
	}
}

// moveVolume runs kiosc volume move on p3, which always has this version. Faults and drains may make it fail.
func (d *soakData) moveVolume(ctx context.Context, v client.Volume, step int) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	to := dockerHosts[(slices.Index(dockerHosts, v.Host)+step)%3]
	out, err := exec.CommandContext(ctx, d.Binary(), "volume", "move", d.project, v.Name, to,
		"--data-dir", d.Manager(3).Dir).CombinedOutput()
	if err != nil {
		return fmt.Errorf("moving %s to %s: %w: %s", v.Name, to, err, out)
	}
	return nil
}

// interruptRegistry first gives the apps a new image, so that other hosts lack it during the outage.
func (d *soakData) interruptRegistry(ctx context.Context, random *rand.Rand) {
	build, settle := strconv.Itoa(random.Int()), between(random, time.Second, 5*time.Second)
	lasts := between(random, 10*time.Second, 40*time.Second)
	d.registry.Push(soakRepository, build, runtime.GOARCH)
	for _, id := range d.pulled {
		d.post("/containers/api/update-image/"+id, nil)
	}
	pace(ctx, settle)
	d.registry.SetFault(soakRepository, testbed.RegistryError(http.StatusServiceUnavailable, "UNAVAILABLE"))
	d.note("registry outage", lasts.Round(time.Second).String())
	pace(ctx, lasts)
	d.registry.SetFault(soakRepository, nil)
}

// audit requires that each volume has one copy and all of its data, also after one more move.
func (d *soakData) audit() {
	d.t.Helper()
	if *soakFor >= 10*time.Minute { // a short run may have no quiet moment
		for _, what := range []string{"drain", "volume moved", "registry outage"} {
			require.Positive(d.t, d.counts[what], what)
		}
	}
	for _, l := range d.ledgers {
		d.auditFiles(l)
	}
	for _, v := range d.singleCopies() {
		require.NoError(d.t, d.moveVolume(d.t.Context(), v, 1))
	}
	for _, l := range d.ledgers {
		d.auditFiles(l)
		d.t.Logf("%s: all %d acknowledged lines of %d are there", l.name, len(l.acknowledged), l.sent)
	}
	d.singleCopies()
	d.CLI("container", "stop", d.perUser, "--wait")
}

// A full disk can leave part of a line, which was not acknowledged.
var ledgerLine = regexp.MustCompile(`\((\d+)\)`)

func (d *soakData) auditFiles(l *ledger) {
	d.t.Helper()
	require.Greater(d.t, len(l.acknowledged), 10, "lines of %s were appended", l.name)
	stored := make(map[int]int)
	for _, match := range ledgerLine.FindAllStringSubmatch(d.mustAsk(l, http.MethodGet, "lines"), -1) {
		n, err := strconv.Atoi(match[1])
		require.NoError(d.t, err)
		stored[n]++
		require.Equal(d.t, 1, stored[n], "line %d of %s is duplicated", n, l.name)
	}
	lost := slices.DeleteFunc(slices.Clone(l.acknowledged), func(n int) bool { return stored[n] > 0 })
	require.Empty(d.t, lost, "acknowledged lines of %s are lost", l.name)
	require.Equal(d.t, l.sum, d.mustAsk(l, http.MethodGet, "sum"), "the file of %s has changed", l.name)
}

// singleCopies waits until the Docker hosts have exactly the volumes that Kiosc lists, and no transfer is pending.
func (d *soakData) singleCopies() (list []client.Volume) {
	d.t.Helper()
	d.WaitWhile(patience, func() string {
		var listed, found []string
		list = d.volumes()
		for _, v := range list {
			if len(v.Conflicts) > 0 || v.Transfer != nil && v.Transfer.Outcome == client.OutcomePending {
				return fmt.Sprintf("%s has the conflicts %v and the transfer %+v", v.Name, v.Conflicts, v.Transfer)
			}
			listed = append(listed, v.Host+" "+v.Name)
		}
		for _, host := range dockerHosts {
			for line := range strings.Lines(d.Machines.Docker(host, "volume", "ls", "--format",
				host+` {{or (.Label "kiosc.volume") .Name}}`)) {
				found = append(found, strings.TrimSpace(line))
			}
		}
		slices.Sort(listed)
		if slices.Sort(found); len(list) != len(d.ledgers) || !slices.Equal(listed, found) {
			return fmt.Sprintf("Kiosc lists the volumes %q, and the hosts have %q", listed, found)
		}
		return ""
	})
	return list
}
