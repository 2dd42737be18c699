package testbed

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// Engine is a kind of Docker Engine that a Docker host can run.
type Engine string

const (
	// Classic is this machine's Docker version with the classic image store. It is the default.
	Classic Engine = "classic"
	// Containerd is Debian 13's Docker with the containerd image store.
	Containerd Engine = "containerd"
)

// EachEngine runs a parallel subtest for each kind of engine.
func EachEngine(t *testing.T, test func(*testing.T, Engine)) {
	for _, engine := range []Engine{Classic, Containerd} {
		t.Run(string(engine), func(t *testing.T) {
			t.Parallel()
			test(t, engine)
		})
	}
}

// Enter is like Command, but the program also shares the mounts and processes of the Docker host's engine. Signals do
// not reach it; it exits with the host at the latest.
func (m *Machines) Enter(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(m.script, append([]string{"enter", name}, args...)...)
	cmd.Env = m.env
	return cmd
}

// ImageDir returns the directory in which a Docker host stores images and writable layers.
func (m *Machines) ImageDir(name string) string {
	if m.engines[name] == Containerd {
		return filepath.Join(filepath.Dir(m.Socket(name)), "containerd")
	}
	return m.DockerDir(name)
}
