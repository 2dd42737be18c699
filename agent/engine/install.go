package engine

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/pkg/stdcopy"

	"kiosc/cluster/backoff"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/transfer"
)

const (
	// installPrefix starts the name that stands for a project in the labels of an installation and its network.
	installPrefix = "install-"
	// installDir is the working directory, which has the lock file.
	installDir = "/kiosc-install"
	// installCheck is the shortest pause between two measurements of an installation's disk usage.
	installCheck = 500 * time.Millisecond
	// installReserve is the free disk space that an installation leaves, unless the disk is small.
	installReserve = 1 << 30
)

var (
	errInstallTimeout = errors.New("the installation has reached its time limit")
	errInstallSize    = errors.New("the installation has reached its disk limit")
	errInstallNoSpace = msg.Error("the Docker host is low on disk space")
)

// Installation is a run of an install command. Its Docker container is hardened and limited like an app's, but has
// the labels of a helper and a network of its own.
type Installation struct {
	Job   transfer.Install
	Image Wanted
	Lock  []byte
	DNS   DNS
	// Output receives both output streams.
	Output io.Writer
	// Connect is optional. It is called once the network exists, and returns further variables. It must not block.
	Connect func(context.Context, ProjectNetwork) ([]string, error)
	// Protect is called before the command starts in the network.
	Protect func(context.Context, ProjectNetwork) error
	// Measured is called with the disk space in use.
	Measured func(bytes int64)
	// Files is called after a success, with a tar archive of spec.DependenciesPath.
	Files func(io.Reader) error
	// Builder is nil for a shell command.
	Builder *Builder
}

// Install implements transfer.Install. The Docker container and its network are removed before it returns.
func (e *Engine) Install(ctx context.Context, in Installation) (result transfer.InstallResult, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	project := installPrefix + strings.ToLower(rand.Text())
	name := installName(project)
	_, done := e.trackHelper(name, Helper{}, cancel)
	defer done()
	remove := sync.OnceFunc(func() {
		e.removeHelper(ctx, name)
		e.owned.Delete(name)
		if err := e.pruneNetwork(context.WithoutCancel(ctx), project); err != nil {
			e.logger.Warn("cannot remove the network of an installation; the next cleanup will retry", "error", err)
		}
	})
	defer remove()
	net, err := e.createInstall(ctx, project, &in)
	if err == nil {
		err = e.copyTrustFile(ctx, name, &in.Job)
	}
	if err == nil {
		err = e.copyLockFile(ctx, name, in.Job.LockFile, in.Lock)
	}
	if err == nil && in.Builder != nil {
		err = e.copyBuilder(ctx, name)
	}
	if err == nil {
		err = in.Protect(ctx, net)
	}
	if err == nil {
		result, err = e.superviseInstall(ctx, name, &in)
	}
	if err == nil && result.ExitCode != 0 && in.Builder != nil {
		result.Failure = e.readFailure(ctx, name)
	}
	if err != nil || result != (transfer.InstallResult{}) {
		return result, err
	}
	if in.Builder != nil {
		go remove() // the deferred call waits for it
		return result, in.Builder.Succeeded()
	}
	files, _, err := e.docker.CopyFromContainer(ctx, name, spec.DependenciesPath)
	if err != nil {
		return result, explain(err, "reading the installed files")
	}
	defer files.Close()
	return result, in.Files(files)
}

func installName(project string) string { return "kiosc-" + project }

// IsInstall reports whether the network is that of an installation instead of a project.
func (n ProjectNetwork) IsInstall() bool { return strings.HasPrefix(n.Project, installPrefix) }

func (e *Engine) createInstall(ctx context.Context, project string, in *Installation) (ProjectNetwork, error) {
	var info image.InspectResponse
	named, err := parseImage(in.Image.Image)
	if err == nil {
		info, err = e.inspectExact(ctx, &in.Image, named)
	}
	if err != nil || info.ID == "" {
		return ProjectNetwork{}, cmp.Or(err, msg.Error("the image was removed from the Docker host"))
	}
	config, host := e.describeInstall(project, &in.Job, &info)
	if in.Builder != nil {
		if err := e.prepareBuilder(ctx, in.Builder, config, host); err != nil {
			return ProjectNetwork{}, err
		}
	}
	e.networks.Lock()
	defer e.networks.Unlock()
	// If a request were canceled, Docker could create the object after its removal.
	ctx = context.WithoutCancel(ctx)
	net, err := e.ensureNetwork(ctx, callTimeout, project)
	if err != nil {
		return net, err
	}
	if in.Connect != nil {
		env, err := in.Connect(ctx, net)
		if err != nil {
			return net, err
		}
		config.Env = append(config.Env, env...)
	}
	host.NetworkMode = container.NetworkMode(net.ID)
	in.DNS.configure(config, host, net.Gateway)
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	_, err = e.docker.ContainerCreate(ctx, config, host, nil, nil, installName(project))
	return net, explain(err, "creating the Docker container")
}

func (e *Engine) describeInstall(project string, job *transfer.Install,
	info *image.InspectResponse) (*container.Config, *container.HostConfig) {
	limits := job.Limits
	limits.Entrypoint, limits.Command, limits.MaxFileSize = []string{"sh", "-c"}, []string{job.Command}, &job.MaxDisk
	limits.Env = append(slices.Clone(limits.Env), spec.LockFileVariable+"="+path.Join(installDir, job.LockFile))
	config, host := e.describe(Making{Spec: limits, ImageID: info.ID})
	config.WorkingDir, config.Env = installDir, append(config.Env, trustEnvironment(job)...)
	for _, label := range []string{labelNode, labelGeneration} {
		config.Labels[label] = "" // not deleted, or the image's own would count
	}
	config.Labels[LabelHelper], config.Labels[labelProject] = e.cfg.NodeID, project
	host.LogConfig, host.Tmpfs = container.LogConfig{Type: "none"}, make(map[string]string)
	if info.Config != nil {
		for _, dir := range volumePaths(info.Config.Volumes) {
			host.Tmpfs[dir] = scratch // an anonymous volume would escape the disk limit
		}
	}
	return config, host
}

// copyLockFile also creates the directory for the result, which any user of the image can write to.
func (e *Engine) copyLockFile(ctx context.Context, dockerID, name string, content []byte) error {
	var buffer bytes.Buffer
	archive, now := tar.NewWriter(&buffer), time.Now()
	var err error
	for _, h := range []tar.Header{
		{Typeflag: tar.TypeDir, Name: spec.DependenciesPath[1:] + "/", Mode: 0o777, ModTime: now},
		{Typeflag: tar.TypeDir, Name: installDir[1:] + "/", Mode: 0o777, ModTime: now},
		{Name: path.Join(installDir[1:], name), Mode: 0o666, ModTime: now, Size: int64(len(content))},
	} {
		err = errors.Join(err, archive.WriteHeader(&h))
	}
	_, written := archive.Write(content)
	if err := errors.Join(err, written, archive.Close()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return explain(e.docker.CopyToContainer(ctx, dockerID, "/", &buffer, container.CopyToContainerOptions{}),
		"copying the lock file")
}

// superviseInstall runs the command within its limits of time and disk space.
func (e *Engine) superviseInstall(ctx context.Context, name string, in *Installation) (transfer.InstallResult, error) {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	ctx, cancel := context.WithTimeoutCause(ctx, in.Job.Timeout, errInstallTimeout)
	defer cancel()
	watching.Go(func() {
		for pause := installCheck; ; {
			if backoff.Sleep(ctx, pause) != nil {
				return
			}
			began := time.Now()
			if err := e.checkInstallDisk(ctx, name, in); err != nil {
				abort(err)
			}
			pause = max(installCheck, 4*time.Since(began))
		}
	})
	result, err := e.runInstall(ctx, name, in.Output)
	switch {
	case err == nil && result.ExitCode != 0: // one file may have reached the limit between two measurements
		result.TooLarge = errors.Is(e.checkInstallDisk(ctx, name, in), errInstallSize)
	case err != nil && ctx.Err() != nil:
		err = context.Cause(ctx)
		result.TimedOut, result.TooLarge = errors.Is(err, errInstallTimeout), errors.Is(err, errInstallSize)
		if result.TimedOut || result.TooLarge {
			err = nil
		}
	}
	return result, err
}

// checkInstallDisk also checks the free space, because a layer's size omits files that are deleted but open.
func (e *Engine) checkInstallDisk(ctx context.Context, name string, in *Installation) error {
	spaces, _ := e.Spaces() // unknown for an engine on another machine
	if slices.ContainsFunc(spaces, func(s Space) bool { return s.Free < min(installReserve, s.Total/20) }) {
		return errInstallNoSpace
	}
	call, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	size, _ := e.LayerSize(call, name) // it can fail while files change; the next measurement follows
	if in.Builder != nil {
		volumes, err := in.Builder.usage(ctx, spaces, in.Job.MaxDisk-size)
		if err != nil {
			return err
		}
		size += volumes
	}
	if in.Measured(size); size >= in.Job.MaxDisk {
		return errInstallSize
	}
	return nil
}

func (e *Engine) runInstall(ctx context.Context, name string, out io.Writer) (result transfer.InstallResult, _ error) {
	conn, err := e.docker.ContainerAttach(ctx, name, container.AttachOptions{Stream: true, Stdout: true, Stderr: true})
	if err != nil {
		return result, explain(err, "attaching to the Docker container")
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, conn.Close)()
	if err := e.Start(ctx, name); err != nil {
		return result, err
	}
	peak := e.watchMemory(ctx, name)
	defer peak()
	if _, err := stdcopy.StdCopy(out, out, conn.Reader); err != nil {
		return result, explain(err, "reading the output")
	}
	exited, failed := e.docker.ContainerWait(ctx, name, container.WaitConditionNotRunning)
	select {
	case err := <-failed:
		return result, explain(err, "waiting for the install command")
	case exit := <-exited:
		result.ExitCode = int(exit.StatusCode)
	}
	info, err := e.inspect(ctx, name)
	if err != nil {
		return result, err
	}
	e.owned.Delete(info.ID)
	if cause, _ := e.causeOfExit(ctx, &info); cause != otherCause {
		result.OutOfMemory, result.LikelyOutOfMemory = cause == outOfMemory, cause == likelyOutOfMemory
		result.PeakMemory = peak()
	}
	return result, nil
}

// removeLeftoverInstallNetworks follows removeLeftoverHelpers, which removes their Docker containers.
func (e *Engine) removeLeftoverInstallNetworks(ctx context.Context) error {
	list, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	found, err := e.docker.NetworkList(list, network.ListOptions{Filters: e.mine()})
	err = explain(err, "listing Docker's networks")
	for i := range found {
		n := projectNetwork(&found[i])
		e.helpers.mu.Lock()
		used := e.helpers.running[installName(n.Project)] != nil
		e.helpers.mu.Unlock()
		if n.IsInstall() && !used {
			err = errors.Join(err, e.pruneNetwork(ctx, n.Project))
		}
	}
	return err
}
