package main

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const password = "bench-password"

// kiosc is a cluster of two managers and an agent, as processes of their own, with the backend as its app. The agent
// hands connections over to the first manager, and has a tunnel to the second one, as if that were on another machine.
type kiosc struct {
	dir, addr, cluster, image string
	manager, second, agent    *process
	secondAddr                string
	apps, secondApps          string       // the managers' ports for apps
	token                     string       // the admin's, for the API
	session                   string       // the cookie of a login, as visitors have it
	app                       string       // the container's id
	tls                       *certificate // of both managers; nil for plain HTTP
	client                    *http.Client
}

// startKiosc returns when the app answers. The cluster's containers are left to remove.
func startKiosc(ctx context.Context, dir string, cert *certificate) (k *kiosc, err error) {
	k = &kiosc{dir: dir, image: fmt.Sprint("kiosc-bench/backend:", os.Getpid()), tls: cert}
	k.client = &http.Client{Transport: cert.transport(), Timeout: patience}
	defer k.client.CloseIdleConnections()
	if err := k.buildImage(ctx); err != nil {
		return k, err
	}
	if err := k.startNodes(ctx); err != nil {
		return k, err
	}
	if err := k.logIn(ctx); err != nil {
		return k, err
	}
	return k, k.startApp(ctx)
}

// buildImage makes an image with nothing but this program in it.
func (k *kiosc) buildImage(ctx context.Context) error {
	program, err := os.ReadFile(self)
	if err != nil {
		return err
	}
	var image bytes.Buffer
	w := tar.NewWriter(&image)
	if err := w.WriteHeader(&tar.Header{Name: "bench", Mode: 0o755, Size: int64(len(program))}); err != nil {
		return err
	}
	if _, err := w.Write(program); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "docker", "import", "--change", `ENTRYPOINT ["/bench","backend"]`, "-", k.image)
	cmd.Stdin = &image
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("building the backend's image: %w: %s", err, out)
	}
	return nil
}

// command is the kiosc program, which this one has in itself, so that it can be profiled.
func (k *kiosc) command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, self, append([]string{"kiosc"}, args...)...)
	cmd.Env = append(os.Environ(), "KIOSC_ADMIN_PASSWORD="+password, "KIOSC_BENCH_PPROF="+k.pprof(name))
	if k.tls != nil && args[0] == "manager" {
		cmd.Args = append(cmd.Args, "--tls-cert", k.tls.certFile, "--tls-key", k.tls.keyFile)
	}
	return cmd
}

// ask runs a command that talks to the manager.
func (k *kiosc) ask(ctx context.Context, args ...string) (string, error) {
	out, err := k.command(ctx, "cli", args...).Output()
	if err != nil {
		return "", fmt.Errorf("kiosc %s: %w", strings.Join(args, " "), err)
	}
	return strings.TrimSpace(string(out)), nil
}

// pprof is the socket on which a node's profiles are served.
func (k *kiosc) pprof(name string) string { return filepath.Join(k.dir, name+".sock") }

func (k *kiosc) startNodes(ctx context.Context) error {
	cluster, err := freeAddr()
	if err != nil {
		return err
	}
	if k.addr, err = freeAddr(); err != nil {
		return err
	}
	if k.apps, err = freeAddr(); err != nil {
		return err
	}
	data := filepath.Join(k.dir, "m1")
	k.manager, err = start("manager", k.command(ctx, "manager", "manager", "--bootstrap", "--name", "m1", "--listen",
		k.addr, "--app-listen", k.apps,
		"--cluster-listen", cluster, "--data-dir", data, "--app-requests", "1000000", "--app-streams", "10000"), k.dir)
	if err != nil {
		return err
	}
	if err := k.manager.waitFor(ctx, k.ready); err != nil {
		return err
	}
	if k.token, err = k.ask(ctx, "token", "create", "--user", "admin", "--data-dir", data); err != nil {
		return err
	}
	token, err := k.ask(ctx, "join-token", "agent", "--data-dir", data)
	if err != nil {
		return err
	}
	if err := k.startSecond(ctx, cluster, data); err != nil {
		return err
	}
	k.agent, err = start("agent", k.command(ctx, "agent", "agent", "--name", "d1", "--join", cluster,
		"--token", token, "--data-dir", filepath.Join(k.dir, "d1")), k.dir)
	if err != nil {
		return err
	}
	var status struct {
		ClusterID string `json:"cluster_id"`
		Nodes     []struct{ Role, Health string }
	}
	err = k.agent.waitFor(ctx, func(ctx context.Context) bool {
		out, err := k.ask(ctx, "cluster", "status", "--json", "--data-dir", data)
		if err != nil || json.Unmarshal([]byte(out), &status) != nil {
			return false
		}
		for _, n := range status.Nodes {
			if n.Role == "agent" && n.Health == "ready" {
				return true
			}
		}
		return false
	})
	k.cluster = status.ClusterID
	return err
}

// startSecond has a manager join that takes no sockets.
func (k *kiosc) startSecond(ctx context.Context, first, data string) error {
	token, err := k.ask(ctx, "join-token", "manager", "--data-dir", data)
	if err != nil {
		return err
	}
	cluster, err := freeAddr()
	if err != nil {
		return err
	}
	if k.secondAddr, err = freeAddr(); err != nil {
		return err
	}
	if k.secondApps, err = freeAddr(); err != nil {
		return err
	}
	const name = "manager-2"
	k.second, err = start(name, k.command(ctx, name, "manager", "--join", first, "--token", token, "--name", "m2",
		"--listen", k.secondAddr, "--cluster-listen", cluster, "--data-dir", filepath.Join(k.dir, "m2"),
		"--app-listen", k.secondApps, "--handover=false", "--app-requests", "1000000", "--app-streams", "10000"), k.dir)
	if err != nil {
		return err
	}
	return k.second.waitFor(ctx, func(ctx context.Context) bool {
		answer, err := k.client.Get(k.tls.origin(k.secondAddr) + "/readyz")
		if err != nil {
			return false
		}
		answer.Body.Close()
		return answer.StatusCode == http.StatusOK
	})
}

func (k *kiosc) ready(ctx context.Context) bool {
	_, err := k.request(ctx, http.MethodGet, "/readyz", nil)
	return err == nil
}

func (k *kiosc) logIn(ctx context.Context) error {
	form := url.Values{"username": {"admin"}, "password": {password}}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, k.tls.origin(k.addr)+"/login/",
		strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	answer, err := k.client.Transport.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("logging in: %w", err)
	}
	defer answer.Body.Close()
	for _, c := range answer.Cookies() {
		if strings.HasSuffix(c.Name, "kiosc_session") {
			k.session = c.Name + "=" + c.Value
			return nil
		}
	}
	return fmt.Errorf("logging in: %s", answer.Status)
}

// request sends a request to Kiosc itself, which must succeed.
func (k *kiosc) request(ctx context.Context, method, path string, body any) ([]byte, error) {
	raw, err := json.Marshal(body)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, k.tls.origin(k.addr)+path, bytes.NewReader(raw))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	if k.token != "" {
		req.Header.Set("Authorization", "token "+k.token)
	}
	answer, err := k.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	raw, err = io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode/100 != 2 {
		err = fmt.Errorf("%s %s: %s: %s", method, path, answer.Status, raw)
	}
	return raw, err
}

// api decodes the answer to a request.
func (k *kiosc) api(ctx context.Context, method, path string, body, into any) error {
	raw, err := k.request(ctx, method, path, body)
	if err != nil {
		return err
	}
	return json.Unmarshal(raw, into)
}

func (k *kiosc) startApp(ctx context.Context) error {
	type object struct {
		UUID  string `json:"sodar_uuid"`
		State string
	}
	var projects []object
	if err := k.api(ctx, http.MethodGet, "/project/api/list", nil, &projects); err != nil {
		return err
	}
	repository, tag, _ := strings.Cut(k.image, ":")
	var made object
	if err := k.api(ctx, http.MethodPost, "/containers/api/create/"+projects[0].UUID, map[string]any{
		"title": "Backend", "repository": repository, "tag": tag, "container_port": backendPort}, &made); err != nil {
		return err
	}
	k.app = made.UUID
	if _, err := k.request(ctx, http.MethodPost, "/containers/api/start/"+k.app, nil); err != nil {
		return err
	}
	return k.manager.waitFor(ctx, func(ctx context.Context) bool {
		_, err := k.request(ctx, http.MethodGet, k.path()+"/1", nil)
		return err == nil
	})
}

func (k *kiosc) path() string { return "/containers/proxy/" + k.app }

func (k *kiosc) target() *target {
	return &target{name: "kiosc", addr: k.apps, path: k.path(), headers: []string{"Cookie: " + k.session},
		processes: []*process{k.manager, k.agent}, tls: k.tls}
}

// tunnelTarget is the same app through the manager that takes no sockets.
func (k *kiosc) tunnelTarget() *target {
	t := k.target()
	t.name, t.addr, t.processes = byTunnel, k.secondApps, []*process{k.second, k.agent}
	return t
}

// backend is where the app is reached without Kiosc.
func (k *kiosc) backend(ctx context.Context) (string, error) {
	ids, err := docker(ctx, "ps", "-q", "--filter", "label=kiosc.container="+k.app)
	if err != nil || len(ids) != 1 {
		return "", fmt.Errorf("finding the backend's container: %v %w", ids, err)
	}
	ip, err := docker(ctx, "inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", ids[0])
	if err != nil || len(ip) != 1 {
		return "", fmt.Errorf("finding the backend's address: %v %w", ip, err)
	}
	return fmt.Sprint(ip[0], ":", backendPort), nil
}

// remove takes away what the cluster has made in Docker. Its agent must have ended.
func (k *kiosc) remove() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if k.cluster != "" {
		for _, kind := range [][]string{{"container", "ls", "-a"}, {"network", "ls"}} {
			ids, err := docker(ctx, append(kind, "-q", "--filter", "label=kiosc.cluster="+k.cluster)...)
			if err == nil && len(ids) > 0 {
				_, err = docker(ctx, append([]string{kind[0], "rm", "-f"}, ids...)...)
			}
			if err != nil {
				fmt.Fprintln(os.Stderr, err)
			}
		}
	}
	if _, err := docker(ctx, "image", "rm", k.image); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
}

// docker returns the words that a docker command prints.
func docker(ctx context.Context, args ...string) ([]string, error) {
	out, err := exec.CommandContext(ctx, "docker", args...).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("docker %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return strings.Fields(string(out)), nil
}
