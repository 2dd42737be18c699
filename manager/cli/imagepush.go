package cli

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/cluster/oci"
	"kiosc/cluster/state"
	"kiosc/manager/client"
)

// pushProgressEvery is the interval of progress lines, which may go to a CI log.
const pushProgressEvery = 2 * time.Second

type imagePush struct {
	name, platform string
	log            io.Writer
}

func newImagePush() *cobra.Command {
	var p imagePush
	cmd := overREST(&cobra.Command{
		Use: "push PROJECT IMAGE|FILE.tar", Short: "Upload a locally built image to a project",
		Long: "Uploads an image from the local Docker Engine, or a file from docker save, which may be compressed.\n" +
			"The file - is standard input. Only layers that the project lacks are sent, so repeating an\n" +
			"interrupted push resumes it. The project's apps then use the image by its name, on any\n" +
			"Docker host. After another push, \"kiosc app update-image\" runs the new image.",
		Example: "  kiosc image push Mice my-app:1.0\n  kiosc image push Mice my-app.tar.gz --name my-app:1.0",
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		project, err := c.findProject(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		p.log = cmd.ErrOrStderr()
		file, closeFile, err := p.open(cmd, args[1])
		if err != nil {
			return err
		}
		defer closeFile()
		return output(cmd, c, func(w io.Writer, i client.Image) error {
			return showImages(w, []client.Image{i})
		})(p.push(cmd.Context(), c, project.UUID, args[1], file))
	})
	cmd.Flags().StringVar(&p.name, "name", "", "image name in the project (default the local name)")
	cmd.Flags().StringVar(&p.platform, "platform", "", "platform to push if the image has several, such as linux/amd64")
	return cmd
}

// fileName matches arguments that are meant as files.
var fileName = regexp.MustCompile(`(?i)^[./~]|\\|^[a-z]:/|^[^:]*\.(tar|tgz|tar\.\w+)$`)

// open returns a file that can be read twice.
func (p *imagePush) open(cmd *cobra.Command, source string) (*os.File, func(), error) {
	info, err := os.Stat(source)
	switch {
	case source == "-":
		return spool(func(f *os.File) error { return copyAll(f, cmd.InOrStdin()) })
	case err != nil && fileName.MatchString(source):
		return nil, nil, fmt.Errorf("%s: %w", source, errors.Unwrap(err))
	case err == nil && info.IsDir() && fileName.MatchString(source):
		return nil, nil, fmt.Errorf("%s is a directory; build the image with docker build, then push it by name",
			source)
	case err != nil || !fileName.MatchString(source) && (info.IsDir() || info.Mode()&0o111 != 0):
		// An image is often named after the directory or the binary that it is built from.
		return p.save(cmd, source)
	}
	f, err := os.Open(source)
	if err != nil || isFile(info) {
		return f, func() { f.Close() }, err
	}
	defer f.Close()
	return spool(func(to *os.File) error { return copyAll(to, f) })
}

// save runs the docker command, which knows the user's contexts and Docker Desktop's sockets.
func (p *imagePush) save(cmd *cobra.Command, image string) (*os.File, func(), error) {
	program, err := exec.LookPath("docker")
	if err != nil {
		if program, err = exec.LookPath("podman"); err != nil {
			return nil, nil, fmt.Errorf("%s is not a file, and docker is not installed to export an image with that "+
				"name",
				image)
		}
	}
	// Without a tag, docker save would take all tags of the repository.
	if full, err := state.PushedName(image); err == nil && !imageID.MatchString(image) {
		if !strings.Contains(image[strings.LastIndex(image, "/")+1:], ":") {
			image += ":latest"
		}
		p.name = cmp.Or(p.name, full)
	}
	fmt.Fprintf(p.log, "Saving %s from Docker\n", image)
	return spool(func(f *os.File) error {
		var stderr bytes.Buffer
		save := exec.CommandContext(cmd.Context(), program, "save", "--", image)
		save.Stdout, save.Stderr = f, &stderr
		if host := getenv(cmd, "KIOSC_DOCKER_HOST"); host != "" { // the engine of kiosc dev
			save.Env = append(save.Environ(), "DOCKER_HOST="+host)
		}
		if err := save.Run(); err != nil {
			return fmt.Errorf("%s is not a file, and Docker cannot save it: %s", image,
				cmp.Or(strings.TrimSpace(stderr.String()), err.Error()))
		}
		return nil
	})
}

var imageID = regexp.MustCompile(`^(sha256:)?[0-9a-f]{12,64}$`)

func spool(write func(*os.File) error) (*os.File, func(), error) {
	f, err := os.CreateTemp("", "kiosc-image-*.tar")
	if err != nil {
		return nil, nil, err
	}
	_ = os.Remove(f.Name()) // so that even a killed command leaves nothing; Windows refuses this
	remove := func() {
		f.Close()
		_ = os.Remove(f.Name())
	}
	if err := write(f); err != nil {
		remove()
		return nil, nil, err
	}
	return f, remove, nil
}

func copyAll(to io.Writer, from io.Reader) error {
	_, err := io.Copy(to, from)
	return err
}

func (p *imagePush) push(ctx context.Context, c *connection, project, source string,
	file *os.File) (pushed client.Image, err error) {
	info, err := file.Stat()
	if err != nil {
		return pushed, err
	}
	content := func() io.Reader { return io.NewSectionReader(file, 0, info.Size()) }
	images, err := oci.Scan(withProgress(ctx, p.log, "Reading "+source, info.Size(), content()))
	if err != nil {
		return pushed, cmp.Or(ctx.Err(), fmt.Errorf("%s: %w", source, err))
	}
	image, name, err := p.choose(images)
	if err != nil {
		return pushed, err
	}
	in := client.ImageUploadInput{Name: name}
	for _, b := range image.Blobs() {
		in.Blobs = append(in.Blobs, client.ImageBlob(b))
	}
	upload, err := c.StartImageUpload(ctx, project, in)
	if err != nil {
		return pushed, err
	}
	missing := slices.DeleteFunc(image.Blobs(),
		func(b oci.Blob) bool { return !slices.Contains(upload.Missing, b.Digest) })
	layers := len(missing)
	if slices.Contains(missing, image.Config) {
		layers--
	}
	fmt.Fprintf(p.log, "Pushing %s: %d of %d layers are missing\n", state.ShortImage(name), layers, len(in.Blobs)-1)
	err = image.Extract(content(), missing, func(b oci.Blob, r io.Reader) error {
		label := "Layer " + human.ID(b.Digest)
		if b == image.Config {
			label = "Configuration " + human.ID(b.Digest)
		}
		if err := uploadBlob(ctx, c, project, b, withProgress(ctx, p.log, label, b.Size, r)); err != nil {
			return fmt.Errorf("%w\nNothing has changed. Repeat the command to resume the push", err)
		}
		fmt.Fprintf(p.log, "%s: uploaded %s\n", label, human.Bytes(b.Size))
		return nil
	})
	if err != nil {
		return pushed, err
	}
	pushed, err = c.CreateImage(ctx, project, client.ImageInput{Name: name, Config: image.Config.Digest})
	for _, warning := range pushed.Warnings {
		fmt.Fprintln(p.log, "Warning:", plain(warning))
	}
	return pushed, err
}

// choose returns the only image that fits the flags, and its name in the project.
func (p *imagePush) choose(all []*oci.Image) (*oci.Image, string, error) {
	namesOf := func(i *oci.Image) (names []string) {
		for _, name := range i.Names {
			if _, err := state.PushedName(name); err == nil {
				names = append(names, shortName(name))
			}
		}
		return slices.Compact(slices.Sorted(slices.Values(names)))
	}
	var contents []string
	for _, i := range all {
		label := cmp.Or(strings.Join(namesOf(i), " and "), human.ID(i.Config.Digest))
		contents = append(contents, label+" for "+i.Platform)
	}
	fitting := slices.DeleteFunc(slices.Clone(all), func(i *oci.Image) bool {
		return p.platform != "" && !strings.HasPrefix(p.platform+"/", i.Platform+"/")
	})
	named := slices.DeleteFunc(slices.Clone(fitting), func(i *oci.Image) bool {
		return !slices.Contains(namesOf(i), shortName(p.name))
	})
	if len(named) > 0 {
		fitting = named
	}
	switch {
	case len(fitting) != 1:
		return nil, "", wrongUsage("select an image with --name or --platform; available: " +
			strings.Join(contents, ", "))
	case p.name != "":
		return fitting[0], p.name, nil
	case len(namesOf(fitting[0])) == 0:
		return nil, "", wrongUsage("the image has no name; specify one with --name")
	case len(namesOf(fitting[0])) > 1:
		return nil, "", wrongUsage("select a name with --name: " + strings.Join(namesOf(fitting[0]), " or "))
	}
	return fitting[0], namesOf(fitting[0])[0], nil
}

// shortName is the same for all spellings of a name, and empty for an invalid one.
func shortName(name string) string {
	full, _ := state.PushedName(name)
	return state.ShortImage(full)
}

// uploadBlob compresses a blob on its way.
func uploadBlob(ctx context.Context, c *connection, project string, b oci.Blob, content io.Reader) error {
	compressed, w := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		buffered := bufio.NewWriterSize(w, 256<<10)
		zipped, _ := gzip.NewWriterLevel(buffered, gzip.BestSpeed) // the level is valid
		w.CloseWithError(cmp.Or(copyAll(zipped, content), zipped.Close(), buffered.Flush()))
	}()
	err := c.UploadImageBlob(ctx, project, b.Digest, compressed)
	compressed.Close()
	<-done
	return err
}

// withProgress returns a reader that logs how far it has been read, and that fails once ctx ends.
func withProgress(ctx context.Context, log io.Writer, label string, total int64, r io.Reader) io.Reader {
	var done int64
	logged := time.Now()
	return readerFunc(func(data []byte) (int, error) {
		n, err := r.Read(data)
		if done += int64(n); time.Since(logged) >= pushProgressEvery {
			logged = time.Now()
			fmt.Fprintf(log, "%s: %s of %s\n", label, human.Bytes(done), human.Bytes(total))
		}
		return n, cmp.Or(ctx.Err(), err)
	})
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }
