package engine

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/mount"

	"kiosc/agent/helper"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

// LabelHelper marks a helper container, and has the ID of its node. Helpers have no node label, so the inventory,
// events and resource usage omit them.
const LabelHelper = "kiosc.helper"

// HelperScratch is the path of Helper.Scratch.
const HelperScratch = "/scratch"

const (
	defaultHelperMemory = 1 << 30
	helperProcesses     = 256
	// exitTimeout is how long a helper may take to explain why its stream has broken.
	exitTimeout = 5 * time.Second
)

// Helper describes a throwaway container that runs a mode of this binary. It has a read-only root, and no network
// except in Connected and AskListening. /tmp is writable and counts as memory.
type Helper struct {
	// Mode is a name that was passed to helper.Register.
	Mode      string
	Args, Env []string
	// Programs are paths of further ELF programs on this host. They appear in helper.ProgramDir.
	Programs []string
	Volumes  []HelperVolume
	// HostDirs are mounted read-only and without their submounts. The keys are the paths in the container.
	HostDirs map[string]string
	// Scratch adds an anonymous volume at HelperScratch.
	Scratch bool
	// Memory is the limit in bytes; 0 for 1 GiB.
	Memory int64
	// Report, if set, is called by HelperStream.Read for each report of the mode. Read returns its error.
	Report func(helper.Report) error
	// Evictable helpers are terminated if one of their volumes is to be removed. Others keep it in use.
	Evictable bool

	networkOf string // a Docker container whose network namespace the helper joins
}

// helpers are the helper containers of this process.
type helpers struct {
	mu       sync.Mutex
	running  map[string]*runningHelper // by container name
	swept    bool                      // those of earlier processes are gone
	noSocket atomic.Bool               // Docker cannot mount a helperSocket
	written  func(...wire.VolumeRef)   // see OnHelperWrite
}

type runningHelper struct {
	evictFor []string // Docker volumes
	cancel   context.CancelCauseFunc
	gone     chan struct{}
}

// isHelper checks both labels, because an app's image can set LabelHelper.
func isHelper(labels map[string]string) bool {
	return labels[LabelHelper] != "" && labels[labelContainer] == ""
}

// RunHelper starts a helper container and calls talk with its input and output. If talk is nil or succeeds, it
// closes the input, discards the remaining output and waits for the mode to return. A failure of the helper takes
// precedence over the error of talk. The container is removed before RunHelper returns.
//
// Only ctx limits the duration. Goroutines of talk must stop reading before it returns.
func (e *Engine) RunHelper(ctx context.Context, h Helper, talk func(*HelperStream) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	name := "kiosc-helper-" + strings.ToLower(rand.Text())
	swept, done := e.trackHelper(name, h, cancel)
	defer done()
	if !swept { // a helper of a crashed agent may still be writing
		if err := e.removeLeftoverHelpers(ctx); err != nil {
			return err
		}
	}
	defer e.removeHelper(ctx, name)
	defer e.announceWrites(h)
	stream, err := e.startHelper(ctx, name, h)
	if err != nil {
		return err
	}
	defer stream.release()
	peak := e.watchMemory(ctx, name)
	defer peak()
	memory := func() wire.OutOfMemory {
		return wire.OutOfMemory{Limit: cmp.Or(h.Memory, defaultHelperMemory), Peak: peak()}
	}
	stream.ctx = ctx
	context.AfterFunc(ctx, stream.release)
	if talk != nil {
		err = talk(stream)
	}
	if err == nil {
		_ = stream.CloseWrite()
		_, err = io.Copy(io.Discard, stream)
	} else if stream.broken.Load() {
		_ = stream.conn.SetReadDeadline(time.Now().Add(exitTimeout))
		_, _ = io.Copy(io.Discard, stream)
	}
	var failure *helper.Failure
	switch end := stream.output.End(); {
	case errors.As(end, &failure) && strings.Contains(failure.Error(), "(signal: killed)"): // a child, such as restic
		return helperKilled(likelyOutOfMemory, memory())
	case failure != nil:
		return failure
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(end, helper.ErrCutOff):
		return e.explainExit(ctx, name, stream.stderr(), memory())
	}
	return err
}

func (e *Engine) trackHelper(name string, h Helper, cancel context.CancelCauseFunc) (swept bool, done func()) {
	r := &runningHelper{cancel: cancel, gone: make(chan struct{})}
	for _, v := range h.Volumes {
		if h.Evictable {
			r.evictFor = append(r.evictFor, e.dockerVolume(v.Volume))
		}
	}
	e.helpers.mu.Lock()
	defer e.helpers.mu.Unlock()
	if e.helpers.running == nil {
		e.helpers.running = make(map[string]*runningHelper)
	}
	e.helpers.running[name] = r
	return e.helpers.swept, func() {
		e.helpers.mu.Lock()
		defer e.helpers.mu.Unlock()
		delete(e.helpers.running, name)
		close(r.gone)
	}
}

// evictHelpers terminates the evictable helpers that mount a Docker volume, and waits until they are removed.
func (e *Engine) evictHelpers(ctx context.Context, volume string) {
	var evicted []*runningHelper
	e.helpers.mu.Lock()
	for _, r := range e.helpers.running {
		if slices.Contains(r.evictFor, volume) {
			r.cancel(msg.Error("the volume was removed during the transfer"))
			evicted = append(evicted, r)
		}
	}
	e.helpers.mu.Unlock()
	for _, r := range evicted {
		select {
		case <-r.gone:
		case <-ctx.Done():
		}
	}
}

func (e *Engine) startHelper(ctx context.Context, name string, h Helper) (*HelperStream, error) {
	socket := e.listenForHelper(name)
	stream, err := e.startHelperWith(ctx, name, h, socket)
	if socket == nil {
		return stream, err
	}
	socket.close()
	if err == nil || ctx.Err() != nil || errors.Is(err, ErrNoVolume) || errors.Is(err, ErrUnavailable) {
		return stream, err
	}
	e.removeHelper(ctx, name)
	stream, again := e.startHelperWith(ctx, name, h, nil)
	if again == nil {
		e.logger.Info("helper containers cannot mount the agent's socket, so transfers are slower", "reason", err)
		e.helpers.noSocket.Store(true)
	}
	return stream, again
}

func (e *Engine) startHelperWith(ctx context.Context, name string, h Helper,
	socket *helperSocket) (*HelperStream, error) {
	if err := e.createHelperContainer(ctx, name, h, socket); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for _, v := range h.Volumes {
		// If the volume was removed since the first check, Docker has created an empty one without labels.
		if err := e.findVolume(ctx, v.Volume); err != nil {
			e.removeHelper(ctx, name)
			e.removeUnlabeled(ctx, e.dockerVolume(v.Volume))
			return nil, err
		}
	}
	conn, err := e.docker.ContainerAttach(ctx, name, container.AttachOptions{
		Stream: true,
		Stdin:  true,
		Stdout: true,
		Stderr: true,
	})
	if err != nil {
		return nil, explain(err, "attaching to a helper container")
	}
	if err := e.docker.ContainerStart(ctx, name, container.StartOptions{}); err != nil {
		conn.Close()
		return nil, explain(err, "starting a helper container")
	}
	interrupt := context.AfterFunc(ctx, conn.Close)
	defer interrupt()
	stream, err := newHelperStream(conn, socket, h.Report)
	if err != nil {
		conn.Close()
	}
	return stream, explain(err, "connecting to a helper container")
}

func (e *Engine) createHelperContainer(ctx context.Context, name string, h Helper, socket *helperSocket) error {
	config, host := e.describeHelper(h)
	if socket != nil {
		host.Mounts = append(host.Mounts, socket.mount())
	}
	for retried := false; ; retried = true {
		var err error
		if config.Image, err = e.helperImage(ctx, h.Programs); err != nil {
			return err
		}
		for _, v := range h.Volumes {
			if err := e.prepareHelperVolume(ctx, v); err != nil {
				return err
			}
		}
		// If the request were canceled, Docker could create the container after its removal.
		create, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
		_, err = e.docker.ContainerCreate(create, config, host, nil, nil, name)
		cancel()
		if retried || !errdefs.IsNotFound(err) { // the image can be pruned at any time
			return explain(err, "creating a helper container")
		}
	}
}

func (e *Engine) describeHelper(h Helper) (*container.Config, *container.HostConfig) {
	if h.Memory == 0 {
		h.Memory = defaultHelperMemory
	}
	config := &container.Config{
		Entrypoint: helper.Command(h.Mode, h.Args...),
		Env: append([]string{"PATH=" + helper.ProgramDir, "LD_LIBRARY_PATH=" + libraryDir, "HOME=/tmp",
			fmt.Sprint("GOMEMLIMIT=", h.Memory/4*3)}, h.Env...),
		User:            "0:0",
		Labels:          map[string]string{labelCluster: e.cfg.ClusterID, LabelHelper: e.cfg.NodeID},
		Healthcheck:     &container.HealthConfig{Test: []string{"NONE"}},
		NetworkDisabled: true,
		OpenStdin:       true,
		StdinOnce:       true,
		AttachStdin:     true,
		AttachStdout:    true,
		AttachStderr:    true,
	}
	host := &container.HostConfig{
		NetworkMode:    "none",
		LogConfig:      container.LogConfig{Type: "none"},
		SecurityOpt:    []string{"no-new-privileges"},
		CapDrop:        []string{"ALL"},
		CapAdd:         []string{"DAC_OVERRIDE"},
		ReadonlyRootfs: true,
		Init:           new(false),
		Tmpfs:          map[string]string{"/tmp": "rw,noexec,nosuid,nodev"},
		Resources: container.Resources{
			PidsLimit:  new(int64(helperProcesses)),
			Memory:     h.Memory,
			MemorySwap: h.Memory,
		},
	}
	if slices.ContainsFunc(h.Volumes, func(v HelperVolume) bool { return v.Writable }) {
		host.CapAdd = append(host.CapAdd, "CHOWN", "FOWNER", "FSETID", "SETFCAP")
	}
	for _, v := range h.Volumes {
		host.Mounts = append(host.Mounts, mount.Mount{
			Type:          mount.TypeVolume,
			Source:        e.dockerVolume(v.Volume),
			Target:        v.Path,
			ReadOnly:      !v.Writable,
			VolumeOptions: &mount.VolumeOptions{NoCopy: true},
		})
	}
	for target, source := range h.HostDirs {
		host.Mounts = append(host.Mounts, mount.Mount{
			Type:        mount.TypeBind,
			Source:      source,
			Target:      target,
			ReadOnly:    true,
			BindOptions: &mount.BindOptions{NonRecursive: true},
		})
	}
	if h.networkOf != "" {
		config.NetworkDisabled, host.NetworkMode = false, container.NetworkMode("container:"+h.networkOf)
	}
	if h.Scratch {
		host.Mounts = append(host.Mounts, mount.Mount{Type: mount.TypeVolume, Target: HelperScratch})
	}
	return config, host
}

// explainExit describes a helper that has terminated before its mode returned.
func (e *Engine) explainExit(ctx context.Context, name string, stderr []byte, memory wire.OutOfMemory) error {
	wait, cancel := context.WithTimeout(ctx, exitTimeout)
	defer cancel()
	exited, failed := e.docker.ContainerWait(wait, name, container.WaitConditionNotRunning)
	select {
	case err := <-failed:
		return explain(err, "the connection to a helper container was lost")
	case exit := <-exited:
		if exit.StatusCode == exitKilled {
			info, err := e.inspect(ctx, name)
			if err != nil { // somebody has removed it
				return helperKilled(otherCause, memory)
			}
			e.owned.Delete(info.ID)
			cause, _ := e.causeOfExit(ctx, &info)
			return helperKilled(cause, memory)
		}
		return fmt.Errorf("the helper container exited with status %d: %s", exit.StatusCode,
			strings.ToValidUTF8(strings.TrimSpace(string(stderr)), "?"))
	}
}

func (e *Engine) removeHelper(ctx context.Context, name string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	if err := e.removeDocker(ctx, name); err != nil && !errdefs.IsNotFound(err) {
		e.logger.Warn("cannot remove a helper container; the next cleanup will retry", "name", name, "error", err)
		e.helpers.mu.Lock()
		defer e.helpers.mu.Unlock()
		e.helpers.swept = false
	}
}

// removeLeftoverHelpers removes this node's helper containers that this process does not use, and exited ones of any
// node, because a host that has joined again has a new ID.
func (e *Engine) removeLeftoverHelpers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	found, err := e.docker.ContainerList(ctx, container.ListOptions{
		All: true,
		Filters: filters.NewArgs(filters.Arg("label", labelCluster+"="+e.cfg.ClusterID),
			filters.Arg("label", LabelHelper)),
	})
	if err != nil {
		return explain(err, "listing helper containers")
	}
	for _, c := range found {
		e.helpers.mu.Lock()
		used := e.helpers.running[nameOf(c.Names)] != nil
		e.helpers.mu.Unlock()
		if used || !isHelper(c.Labels) || c.Labels[LabelHelper] != e.cfg.NodeID && c.State != container.StateExited {
			continue
		}
		if err := e.removeDocker(ctx, c.ID); err != nil && !errdefs.IsNotFound(err) {
			return explain(err, "removing a leftover helper container")
		}
	}
	e.helpers.mu.Lock()
	defer e.helpers.mu.Unlock()
	e.removeLeftoverSockets()
	e.helpers.swept = true
	return nil
}

// SweepHelpers removes leftover helper containers and installations, and the staging volumes and outdated helper images
// that are unused and older than maxAge. keep has the IDs of staging volumes that stay.
func (e *Engine) SweepHelpers(ctx context.Context, maxAge time.Duration, keep ...string) error {
	before := time.Now().Add(-maxAge)
	return errors.Join(e.removeLeftoverHelpers(ctx), e.removeLeftoverInstallNetworks(ctx),
		e.removeStaleStaging(ctx, before, keep), e.removeOldHelperImages(ctx, before))
}
