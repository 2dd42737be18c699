//go:build e2e

package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// instance is what REST tells of an instance of a container.
type instance struct {
	UUID   string `json:"sodar_uuid"`
	User   string `json:"user"`
	State  string `json:"state"`
	Status string `json:"status"` // which is that of an action under way
	Node   string `json:"node"`
	Docker string `json:"container_id"`
}

func instancesOf(c *testbed.Client, id string) (running []instance) {
	var all []instance
	c.Get("/containers/api/instances/"+id, &all)
	for _, one := range all {
		if one.State == "running" {
			running = append(running, one)
		}
	}
	return running
}

// TestInstances has apps in many instances, on three Docker hosts of their own.
func TestInstances(t *testing.T) {
	t.Parallel()
	c := &cluster{testbed.StartCluster(t, testbed.Options{Managers: 3, Agents: 3, Grace: grace,
		ManagerEnv: []string{"KIOSC_INSTANCE_DRAIN_TIMEOUT=" + instanceDrain.String()}}), map[string]string{}}
	step(t, "replicas are replaced under load", func(t *testing.T) { replicasReplaced(t, c) })
	step(t, "replicas hide restarting and unreachable hosts", func(t *testing.T) { replicasHideHosts(t, c) })
	step(t, "visitors take instances that are ready", func(t *testing.T) { readyTaken(t, c) })
	step(t, "visitors have an instance again after a manager and a host die", func(t *testing.T) {
		visitorsFailOver(t, c)
	})
}

// instanceDrain is how long visitors can go on with a replaced instance here.
const instanceDrain = 4 * time.Second

// replicasReplaced updates an app with four replicas while 64 connections ask it again and again, and others have
// WebSockets open.
func replicasReplaced(t *testing.T, c *cluster) {
	id := c.Create("Web", map[string]any{"replicas": 4})
	c.Act("start", id)
	c.WaitWhile(moment, func() string {
		if n := len(instancesOf(&c.Client, id)); n != 4 {
			return fmt.Sprintf("%d of 4 instances run:\n%s", n, c.CLI("container", "instances", id, "--json"))
		}
		return ""
	})
	before := make(map[string]bool)
	hosts := make(map[string]bool)
	for _, one := range instancesOf(&c.Client, id) {
		before[one.UUID], hosts[one.Node] = true, true
	}
	require.Len(t, hosts, 3, "they are spread")

	ctx, end := context.WithCancel(t.Context())
	defer end()
	var load sync.WaitGroup
	var sent atomic.Int64
	var failed sync.Map
	head := http.Header{"Authorization": {"token " + c.Token}}
	for n := range 64 {
		m := c.Manager(n%3 + 1)
		load.Go(func() {
			client := &http.Client{Timeout: moment}
			pace := time.NewTicker(400 * time.Millisecond) // which leaves the processors time for instances
			defer pace.Stop()
			for ; ctx.Err() == nil; <-pace.C {
				if err := get(client, "http://"+m.Addr+"/containers/proxy/"+id+"/request", head); err != nil {
					failed.Store(time.Now(), err)
				}
				sent.Add(1)
			}
		})
	}
	type socket struct {
		ended time.Time
		err   error
	}
	sockets := make([]socket, 8)
	for n := range sockets {
		conn, _, err := websocket.Dial(ctx, "ws://"+c.Manager(n%3+1).Addr+"/containers/proxy/"+id+"/ws",
			&websocket.DialOptions{HTTPHeader: head})
		require.NoError(t, err)
		load.Go(func() {
			defer conn.CloseNow()
			reading, cancel := context.WithTimeout(t.Context(), settling)
			defer cancel()
			_, _, sockets[n].err = conn.Read(reading)
			sockets[n].ended = time.Now()
		})
	}

	began, most := time.Now(), 0
	c.CLI("container", "update", id, "--env", "VERSION=2")
	c.Wait(settling, "all are replaced", func() bool {
		now := instancesOf(&c.Client, id)
		most = max(most, len(now))
		for _, one := range now {
			if before[one.UUID] {
				return false
			}
		}
		return len(now) == 4
	})
	took := time.Since(began)
	end()
	load.Wait()
	for _, s := range sockets {
		require.GreaterOrEqual(t, s.ended.Sub(began), instanceDrain, "a WebSocket was ended early")
		require.Equal(t, websocket.StatusGoingAway, websocket.CloseStatus(s.err), s.err)
	}
	require.Equal(t, 5, most, "one replica is replaced at a time")
	failed.Range(func(at, err any) bool {
		t.Errorf("%v: %v", at, err)
		return true
	})
	require.Greater(t, sent.Load(), int64(1000))
	c.discard(id)
	t.Logf("%d requests while four instances were replaced in %s", sent.Load(), took.Round(time.Second))
}

func get(client *http.Client, url string, head http.Header) error {
	request, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	request.Header = head
	answer, err := client.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("%d: %.200s", answer.StatusCode, text)
	}
	return err
}

// readyTaken has people come to an app with instances that nobody has yet. Their first request is answered at once.
func readyTaken(t *testing.T, c *cluster) {
	const people = 5
	id := c.Create("Ready", map[string]any{"instances": "per user", "min_instances": people})
	c.Act("start", id)
	c.Wait(moment, "instances are ready", func() bool {
		all := instancesOf(&c.Client, id)
		return len(all) == people &&
			!slices.ContainsFunc(all, func(one instance) bool { return one.Status != "running" })
	})
	client := &http.Client{Timeout: moment}
	var first, next time.Duration
	for n := range people {
		name := fmt.Sprint("early", n)
		c.CLI("user", "add", name)
		c.CLI("member", "add", "Demo", name, "guest")
		head := http.Header{"Authorization": {"token " + strings.TrimSpace(c.CLI("token", "create", "--user", name))}}
		site := "http://" + c.Manager(1+n%3).Addr
		c.Wait(moment, "the manager knows the token", func() bool {
			return get(client, site+"/project/api/list", head) == nil
		})
		address := site + "/containers/proxy/" + id + "/request"
		began := time.Now()
		require.NoError(t, get(client, address, head)) // who is refused would have to wait in the lobby
		first += time.Since(began) / people
		began = time.Now()
		require.NoError(t, get(client, address, head))
		next += time.Since(began) / people
	}
	t.Logf("the first answer took %s, the next one %s", first, next)
	owners := make(map[string]bool)
	for _, one := range instancesOf(&c.Client, id) {
		owners[one.User] = true
	}
	require.Len(t, owners, people+1, "each has an own one, and others are ready for the next")
	c.discard(id)
}

// guest is a person with a browser session.
type guest struct {
	c              *cluster
	app            string
	name, password string
	session        *http.Cookie
	manager        int // that is asked

	mu       sync.Mutex
	instance string        // the Docker container that has answered last; empty for none yet
	last     time.Time     // and when
	opened   time.Duration // how long the first opening took
	waited   time.Duration // the longest time without an answer after that
}

var (
	ownContainer = regexp.MustCompile(`container (\w{12})`)
	csrfToken    = regexp.MustCompile(`data-csrf="([^"]+)"`)
)

// ask opens the app, or has the lobby start it. It returns the Docker container that has answered.
func (v *guest) ask() (string, error) {
	base := "http://" + v.c.Manager(1+v.manager%3).Addr
	client := &http.Client{Timeout: 3 * time.Second, CheckRedirect: followToApps}
	send := func(method, path string, form url.Values) (int, string, error) {
		request, err := http.NewRequest(method, base+path, strings.NewReader(form.Encode()))
		if err != nil {
			return 0, "", err
		}
		request.Header.Set("Accept", "text/html")
		if form != nil {
			request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		}
		if v.session != nil {
			request.AddCookie(v.session)
		}
		answer, err := client.Do(request)
		if err != nil {
			v.manager++ // as a load balancer does
			return 0, "", err
		}
		defer answer.Body.Close()
		for _, cookie := range answer.Cookies() {
			if strings.Contains(cookie.Name, "session") && cookie.Value != "" {
				v.session = cookie
			}
		}
		text, err := io.ReadAll(answer.Body)
		return answer.StatusCode, string(text), err
	}
	if v.session == nil {
		client.Timeout = moment // all log in at once, which takes managers a while
		_, _, err := send(http.MethodPost, "/login/", url.Values{"username": {v.name}, "password": {v.password}})
		if err != nil || v.session == nil {
			return "", fmt.Errorf("no login: %w", err)
		}
	}
	status, text, err := send(http.MethodGet, "/containers/proxy/"+v.app+"/", nil)
	if at := ownContainer.FindStringSubmatch(text); err == nil && status == http.StatusOK && at != nil {
		return at[1], nil
	}
	if err == nil {
		_, text, err = send(http.MethodGet, "/containers/proxy/lobby/"+v.app, nil)
	}
	if csrf := csrfToken.FindStringSubmatch(text); err == nil && csrf != nil {
		_, _, err = send(http.MethodPost, "/containers/proxy/lobby/"+v.app, url.Values{"csrf_token": {csrf[1]}})
	}
	return "", errors.Join(errors.New("not open yet"), err)
}

// visit has the visitor ask for the app until ctx ends.
func (v *guest) visit(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	began := time.Now()
	for ctx.Err() == nil {
		at, err := v.ask()
		v.mu.Lock()
		switch {
		case err != nil:
		case v.instance == "":
			v.instance, v.last, v.opened = at, time.Now(), time.Since(began)
		default:
			v.waited = max(v.waited, time.Since(v.last))
			v.instance, v.last = at, time.Now()
		}
		v.mu.Unlock()
		<-tick.C
	}
}

// since tells whether the app has answered the visitor after some time, and by which Docker container.
func (v *guest) since(at time.Time) (instance string, ok bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.instance, v.last.After(at)
}

// visitorsFailOver has fifty visitors in instances of their own, who go on to ask for them while the leader and a
// Docker host are killed.
func visitorsFailOver(t *testing.T, c *cluster) {
	id := c.Create("Notebook", map[string]any{"instances": "per user"})
	visitors := make([]*guest, 50)
	for n := range visitors {
		name := fmt.Sprint("visitor", n)
		visitors[n] = &guest{c: c, app: id, name: name, manager: n,
			password: strings.TrimSpace(c.CLI("user", "add", name))}
		c.CLI("member", "add", "Demo", name, "guest")
	}
	term := c.Status().Term
	ctx, end := context.WithCancel(t.Context())
	var there sync.WaitGroup
	defer there.Wait()
	defer end()
	for _, v := range visitors {
		there.Go(func() { v.visit(ctx) })
	}
	// each waits until all visitors have had an answer after some time, each of another Docker container.
	each := func(at time.Time) {
		t.Helper()
		c.WaitWhile(settling, func() string {
			instances := make(map[string]bool)
			for _, v := range visitors {
				if instance, ok := v.since(at); ok {
					instances[instance] = true
				}
			}
			if len(instances) < len(visitors) {
				return fmt.Sprintf("%d of %d visitors are in an instance of their own", len(instances), len(visitors))
			}
			return ""
		})
	}
	each(time.Time{})
	hosts, running := []string{"d1", "d2", "d3"}, make(map[string]int)
	for _, host := range hosts {
		running[host] = len(strings.Fields(c.Machines.Docker(host, "ps", "-q")))
	}
	byLoad := func(a, b string) int { return running[a] - running[b] }
	// The load can cause an election. A new leader places the waiting starts on the hosts that reconnect first.
	if c.Status().Term == term {
		require.Greater(t, running[slices.MinFunc(hosts, byLoad)], 10, "they are spread: %v", running)
	}
	dies := slices.MaxFunc(hosts, byLoad)
	require.Greater(t, running[dies], 10, "many visitors lose their instance: %v", running)

	leader := c.Leader()
	killed := time.Now()
	leader.Kill()
	c.Machines.Kill(dies, testbed.PowerOff)
	c.Wait(settling, "the host is down", func() bool { return c.Status().Node(dies).Health == "down" })
	each(time.Now())
	t.Logf("all were back %s after the leader and a host had died; a host is given up after %s",
		time.Since(killed).Round(time.Second), grace)
	end()
	there.Wait()
	var opened, waited time.Duration
	for _, v := range visitors {
		opened, waited = max(opened, v.opened), max(waited, v.waited)
	}
	t.Logf("the last of %d opened the app after %s; nobody was without for more than %s", len(visitors),
		opened.Round(time.Second), waited.Round(time.Second))

	leader.Start()
	c.Machines.Restart(dies)
	c.agentOf(dies).Start()
	c.WaitReady()
	c.WaitWhile(settling, func() string {
		for instance, at := range c.AllContainers() {
			if docker := slices.Concat(slices.Collect(maps.Values(at))...); len(docker) != 1 {
				return fmt.Sprintf("the instance %s has the Docker containers %v", instance, at)
			}
		}
		return ""
	})
	require.Len(t, c.AllContainers(), len(visitors))
}
