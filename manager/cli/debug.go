package cli

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
)

func newDebug() *cobra.Command {
	cmd := &cobra.Command{Use: "debug", Short: "Collect diagnostics"}
	cmd.AddCommand(newDebugBundle())
	return cmd
}

// part is a file of a bundle.
type part struct {
	file string
	read func() ([]byte, error)
}

func (c *connection) bundleParts(ctx context.Context, cpuSeconds int) []part {
	raw := func(_ any, err error) ([]byte, error) { return append(c.response, '\n'), err }
	parts := []part{
		{"cluster.json", func() ([]byte, error) { return raw(c.ClusterStatus(ctx)) }},
		{"settings.json", func() ([]byte, error) { return raw(c.Settings(ctx)) }},
		{"tasks.json", func() ([]byte, error) { return raw(c.Tasks(ctx)) }},
		{"goroutines.txt", func() ([]byte, error) { return readAll(c.Profile(ctx, "goroutine")) }},
		{"heap.pprof", func() ([]byte, error) { return readAll(c.Profile(ctx, "heap")) }},
		{"mutex.pprof", func() ([]byte, error) { return readAll(c.Profile(ctx, "mutex")) }},
	}
	if cpuSeconds > 0 {
		cpu := func() ([]byte, error) { return readAll(c.CPUProfile(ctx, cpuSeconds)) }
		parts = append(parts, part{"cpu.pprof", cpu})
	}
	return parts
}

func newDebugBundle() *cobra.Command {
	var admin connection
	var cpu int
	cmd := &cobra.Command{
		Use: "bundle FILE", Short: "Create a support bundle",
		Long: "Writes a tar.gz file with the cluster status, settings, periodic tasks and Go profiles of the " +
			"manager. Run it on the manager's machine.\n\n" +
			"The bundle contains node names and addresses, but no secrets, logs or project data, so attach the " +
			"manager's log separately. Parts that can't be collected are listed in errors.txt. Only you can read the " +
			"file.",
		Example: "  kiosc debug bundle kiosc.tar.gz\n  kiosc debug bundle kiosc.tar.gz --cpu 10",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			parts := admin.bundleParts(cmd.Context(), cpu)
			f, err := os.OpenFile(args[0], os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
			if err != nil {
				return fmt.Errorf("creating the file: %w", err)
			}
			missing, err := writeParts(f, parts)
			if err := errors.Join(err, f.Close()); err != nil {
				return errors.Join(fmt.Errorf("writing the bundle: %w", err), os.Remove(args[0]))
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "Wrote %s with %d of %d parts.\n", args[0], len(parts)-missing, len(parts))
			return nil
		},
	}
	admin.add(cmd)
	cmd.Flags().IntVar(&cpu, "cpu", 0, "also record a CPU profile for this many `seconds`")
	return cmd
}

// writeParts writes the parts, and tells how many of them could not be had.
func writeParts(to io.Writer, parts []part) (missing int, err error) {
	zipped := gzip.NewWriter(to)
	out := tar.NewWriter(zipped)
	add := func(name string, content []byte) error {
		header := &tar.Header{Name: "kiosc/" + name, Mode: 0o600, Size: int64(len(content)), ModTime: time.Now()}
		if err := out.WriteHeader(header); err != nil {
			return err
		}
		_, err := out.Write(content)
		return err
	}
	errs := ""
	err = add("version.txt", []byte(version()+"\n"))
	for _, part := range parts {
		content, wrong := part.read()
		if wrong != nil {
			errs += part.file + ": " + wrong.Error() + "\n"
			missing++
			continue
		}
		err = errors.Join(err, add(part.file, content))
	}
	if errs != "" {
		err = errors.Join(err, add("errors.txt", []byte(errs)))
	}
	return missing, errors.Join(err, out.Close(), zipped.Close())
}

func readAll(body io.ReadCloser, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}
