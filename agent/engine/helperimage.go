package engine

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"debug/elf"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/image"

	"kiosc/agent/helper"
)

const (
	// helperRepository has the helper images, tagged by content, so that the agents on a Docker Engine share them.
	helperRepository = "kiosc-helper"
	labelHelperImage = "kiosc.helper-image"
	libraryDir       = "/lib/kiosc"
)

// helperImages caches the content of helper images by the paths of their programs.
type helperImages struct {
	mu     sync.Mutex // held during a build
	layers map[string]helperLayer
}

type helperLayer struct {
	files   map[string]string // path in the image → path on the host
	version string
	digest  string // hexadecimal
}

// versionOf changes if one of the files is upgraded.
func versionOf(files map[string]string) (version string) {
	for _, file := range slices.Sorted(maps.Values(files)) {
		if info, err := os.Stat(file); err == nil {
			version += fmt.Sprintln(info.Size(), info.ModTime())
		}
	}
	return version
}

func (l helperLayer) ref() string { return helperRepository + ":" + l.digest[:24] }

// helperImage returns the ID of an image with this binary and the programs, and builds it if necessary.
func (e *Engine) helperImage(ctx context.Context, programs []string) (string, error) {
	e.helperImages.mu.Lock()
	defer e.helperImages.mu.Unlock()
	// Others wait for the same image, so a canceled job does not stop the build.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), buildTimeout)
	defer cancel()
	layer, err := e.helperImages.layer(ctx, RunningBinary(), programs)
	if err != nil {
		return "", fmt.Errorf("reading the programs for the helper image: %w", err)
	}
	if id, err := e.findHelperImage(ctx, layer); id != "" || err != nil {
		return id, err
	}
	if err := e.importLayer(ctx, layer.ref(), layer.pack, []string{"LABEL " + labelHelperImage + "=true"}); err != nil {
		return "", err
	}
	id, err := e.findHelperImage(ctx, layer)
	if id == "" && err == nil {
		err = errors.New("the helper image changed while it was being built")
	}
	return id, err
}

// findHelperImage compares the content, because users can load images with any name and labels.
func (e *Engine) findHelperImage(ctx context.Context, layer helperLayer) (string, error) {
	found, err := e.docker.ImageInspect(ctx, layer.ref())
	if err != nil {
		return "", lookupError(err)
	}
	if !slices.Equal(found.RootFS.Layers, []string{"sha256:" + layer.digest}) || found.Config == nil ||
		len(found.Config.Volumes) > 0 || len(found.Config.Labels) != 1 ||
		slices.ContainsFunc(found.Config.Env, func(v string) bool { return !strings.HasPrefix(v, "PATH=") }) {
		return "", nil
	}
	return found.ID, nil
}

func (c *helperImages) layer(ctx context.Context, binary string, programs []string) (helperLayer, error) {
	files := map[string]string{helper.Binary: binary}
	for _, program := range programs {
		files[path.Join(helper.ProgramDir, path.Base(program))] = program
	}
	key := binary + "\x00" + strings.Join(programs, "\x00")
	if layer, ok := c.layers[key]; ok && layer.version == versionOf(layer.files) {
		return layer, nil
	}
	for _, program := range slices.Sorted(maps.Values(files)) {
		if err := addLibraries(ctx, files, program); err != nil {
			return helperLayer{}, err
		}
	}
	layer, sum := helperLayer{files: files, version: versionOf(files)}, sha256.New()
	if err := layer.pack(sum); err != nil {
		return helperLayer{}, err
	}
	layer.digest = hex.EncodeToString(sum.Sum(nil))
	if c.layers == nil {
		c.layers = make(map[string]helperLayer)
	}
	c.layers[key] = layer
	return layer, nil
}

// sharedLibrary matches a line in the output of ldd.
var sharedLibrary = regexp.MustCompile(`(?m)^\s*(\S+) => (/.*) \(0x[0-9a-f]+\)$`)

// addLibraries adds the interpreter and shared libraries of a dynamically linked program.
func addLibraries(ctx context.Context, files map[string]string, program string) error {
	binary, err := elf.Open(program)
	if err != nil {
		return fmt.Errorf("%s is not an ELF binary: %w", program, err)
	}
	defer binary.Close()
	i := slices.IndexFunc(binary.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP })
	if i < 0 {
		return nil
	}
	raw, err := io.ReadAll(binary.Progs[i].Open())
	if err != nil {
		return err
	}
	interpreter := strings.TrimRight(string(raw), "\x00")
	files[interpreter] = interpreter
	list, err := exec.CommandContext(ctx, interpreter, "--list", program).Output()
	if err != nil {
		return fmt.Errorf("listing the shared libraries of %s: %w", program, err)
	}
	for _, match := range sharedLibrary.FindAllStringSubmatch(string(list), -1) {
		files[path.Join(libraryDir, path.Base(match[1]))] = match[2]
	}
	return nil
}

// pack writes the same archive for the same content.
func (l helperLayer) pack(w io.Writer) error {
	archive := tar.NewWriter(w)
	for _, name := range slices.Sorted(maps.Keys(l.files)) {
		f, err := os.Open(l.files[name])
		if err != nil {
			return err
		}
		info, err := f.Stat()
		if err == nil {
			err = packFile(archive, name[1:], f, info.Size())
		}
		if err := errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return archive.Close()
}

// removeOldHelperImages keeps the images that this process has used. A removed image is rebuilt when it is needed.
func (e *Engine) removeOldHelperImages(ctx context.Context, before time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	found, err := e.docker.ImageList(ctx, image.ListOptions{
		Filters: filters.NewArgs(filters.Arg("label", labelHelperImage)),
	})
	if err != nil {
		return lookupError(err)
	}
	e.helperImages.mu.Lock()
	defer e.helperImages.mu.Unlock()
	for _, one := range found {
		keep := time.Unix(one.Created, 0).After(before) || slices.ContainsFunc(named(one.RepoTags),
			func(tag string) bool { return !strings.HasPrefix(tag, helperRepository+":") })
		for _, layer := range e.helperImages.layers {
			keep = keep || slices.Contains(one.RepoTags, layer.ref())
		}
		if keep {
			continue
		}
		_, err := e.docker.ImageRemove(ctx, one.ID, image.RemoveOptions{})
		if err != nil && !errdefs.IsNotFound(err) && !errdefs.IsConflict(err) {
			return explain(err, "removing an old helper image")
		}
	}
	return nil
}
