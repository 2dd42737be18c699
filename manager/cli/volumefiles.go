package cli

import (
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/manager/client"
)

const volumePathHelp = "PATH starts at the top of the volume. In it, \\xHH stands for a byte, as in listings."

// volumePath prepares an argument for JSON, which would replace bytes that are not UTF-8.
func volumePath(arg string) string {
	if utf8.ValidString(arg) {
		return arg
	}
	return human.EscapePath(arg)
}

func newVolumeFiles() *cobra.Command {
	var in client.VolumeFilesInput
	cmd := volumeCommand(&cobra.Command{
		Use:   "files PROJECT VOLUME [PATH]",
		Short: "List the files in a volume or a snapshot",
		Long: "Lists one page of a folder, sorted by name. If there are more entries, standard error has the --offset " +
			"of the next page. " + volumePathHelp,
		Example: "  kiosc volume files Mice course\n  kiosc volume files Mice course results --snapshot 4f2a91c0",
		Args:    cobra.RangeArgs(2, 3),
	}, func(cmd *cobra.Command, c *connection, v volumeRef, args []string) error {
		in.Path = volumePath(strings.Join(args, ""))
		files, err := c.VolumeFiles(cmd.Context(), v.project, v.name, in)
		if err := output(cmd, c, listVolumeFiles)(files, err); err != nil {
			return err
		}
		if next := files.NextOffset; next != nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "The folder has %d entries. For the next page, use --offset %d.\n",
				files.Total, *next)
		}
		return nil
	})
	cmd.Flags().StringVar(&in.Snapshot, "snapshot", "", "list the snapshot with this ID instead")
	cmd.Flags().IntVar(&in.Offset, "offset", 0, "number of entries to skip")
	cmd.Flags().IntVar(&in.Limit, "limit", 1000, "maximum number of entries, up to 3000")
	return cmd
}

func listVolumeFiles(w io.Writer, files client.VolumeFiles) error {
	if files.Type != client.FileFolder {
		files.Entries = []client.VolumeFile{files.VolumeFile}
	}
	var rows [][]string
	for _, f := range files.Entries {
		size := "-"
		if f.Type == client.FileRegular {
			size = human.Bytes(f.Size)
		}
		rows = append(rows, []string{f.Type, size, clock(f.Modified), f.Name})
	}
	return table(w, "TYPE | SIZE | MODIFIED | NAME", rows)
}

func newVolumeGet() *cobra.Command {
	var in client.VolumeDownloadInput
	var force bool
	cmd := volumeCommand(&cobra.Command{
		Use:   "get PROJECT VOLUME PATH [FILE]",
		Short: "Download a file or folder from a volume or a snapshot",
		Long: "Downloads a file, or a folder as a tar archive. FILE is created only if the download is complete. It " +
			"defaults to the last name in PATH, with .tar for a folder. With - the download goes to standard output, " +
			"and you must check the exit code. " + volumePathHelp,
		Example: "  kiosc volume get Mice course results/plot.pdf\n" +
			"  kiosc volume get Mice course results - --snapshot 4f2a91c0 | tar -t",
		Args: cobra.RangeArgs(3, 4),
	}, func(cmd *cobra.Command, c *connection, v volumeRef, args []string) error {
		in.Path = volumePath(args[0])
		content, isFolder, err := c.DownloadFromVolume(cmd.Context(), v.project, v.name, in)
		if err != nil {
			return err
		}
		defer content.Close()
		write := func(w io.Writer) error {
			if _, err := io.Copy(w, content); err != nil {
				return fmt.Errorf("the download is incomplete: %w", err)
			}
			return nil
		}
		file := strings.Join(args[1:], "")
		if file == "-" {
			return write(rawOutput(cmd))
		}
		if info, err := os.Stat(file); file == "" || err == nil && info.IsDir() {
			file = filepath.Join(file, downloadName(v, in.Path, isFolder))
		}
		if info, err := os.Stat(file); err == nil && isFile(info) && !force {
			return fmt.Errorf("%s already exists; add --force to replace it", plain(file))
		}
		return writeWhole(file, write)
	})
	cmd.Flags().StringVar(&in.Snapshot, "snapshot", "", "download from the snapshot with this ID instead")
	cmd.Flags().BoolVar(&force, "force", false, "replace FILE if it exists")
	return cmd
}

// downloadName leaves escapes in the name, without the backslash that separates folders on Windows.
func downloadName(v volumeRef, remote string, isFolder bool) string {
	name := strings.ReplaceAll(path.Base(path.Join("/", v.name, remote)), `\`, "_")
	if isFolder {
		name += ".tar"
	}
	return name
}

func newVolumePut() *cobra.Command {
	var in client.VolumeUploadInput
	cmd := volumeCommand(&cobra.Command{
		Use:   "put PROJECT VOLUME FILE [PATH]",
		Short: "Upload a file or folder into a volume",
		Long: "Uploads a file or folder while the volume's apps keep running. It appears at PATH once it is " +
			"complete. If PATH is omitted or ends with a slash, the name of FILE is added. FILE is - for standard " +
			"input. With --force, Kiosc takes a safety snapshot and then replaces an existing file, or a whole " +
			"folder. " + volumePathHelp,
		Example: "  kiosc volume put Mice course counts.tsv data/\n  kiosc volume put Mice course notebooks --force",
		Args:    cobra.RangeArgs(3, 4),
	}, func(cmd *cobra.Command, c *connection, v volumeRef, args []string) error {
		in.Path = volumePath(strings.Join(args[1:], ""))
		if in.Path == "" || strings.HasSuffix(in.Path, "/") {
			if args[0] == "-" {
				return wrongUsage("standard input needs a PATH with a file name")
			}
			local, err := filepath.Abs(args[0])
			if err != nil {
				return err
			}
			in.Path += human.EscapePath(uploadName(filepath.Base(local)))
		}
		content := io.NopCloser(cmd.InOrStdin())
		if args[0] != "-" {
			var err error
			if content, in.Archive, err = openUpload(args[0]); err != nil {
				return err
			}
		}
		defer content.Close()
		// The manager checks this too, but a reverse proxy can turn its early response into 502.
		if !in.Replace {
			existing := client.VolumeFilesInput{Path: in.Path, Limit: 1}
			if found, err := c.VolumeFiles(cmd.Context(), v.project, v.name, existing); err == nil {
				return errVolumePathExists(found.VolumeFile)
			}
		}
		written, err := c.UploadToVolume(cmd.Context(), v.project, v.name, in, content)
		warnOfNames(cmd, written.Warning)
		return output(cmd, c, showVolumeWrite("Uploaded"))(written, err)
	})
	cmd.Flags().BoolVar(&in.Replace, "force", false, "replace an existing file or folder")
	return cmd
}

func warnOfNames(cmd *cobra.Command, warning string) {
	if warning != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "Warning:", plain(warning))
	}
}

func errVolumePathExists(f client.VolumeFile) error {
	if f.Type == client.FileFolder {
		return fmt.Errorf("the folder /%s already exists; end PATH with a slash to upload into it, or add --force to "+
			"replace it", plain(f.Path))
	}
	return fmt.Errorf("/%s already exists; add --force to replace it", plain(f.Path))
}

func showVolumeWrite(verb string) func(io.Writer, client.VolumeWrite) error {
	return func(w io.Writer, written client.VolumeWrite) error {
		text := verb + " /" + plain(written.Path) + "."
		if written.SafetySnapshot != "" {
			text += " The previous version is in the snapshot " + short(written.SafetySnapshot) + "."
		}
		_, err := fmt.Fprintln(w, text)
		return err
	}
}

// withPathRestore adds --path to the restore command. Without that flag, the command runs whole.
func withPathRestore(cmd *cobra.Command, force *bool, whole volumeRun) volumeRun {
	var in client.RestorePathInput
	cmd.Long += "\n\nWith --path, only that file or folder is restored, and the apps keep running. If it exists, use " +
		"--beside to restore it under a new name, or --force to replace it after a safety snapshot."
	cmd.Example += "\n  kiosc volume restore Mice course 4f2a91c0 --path results/plot.pdf --beside"
	cmd.Flags().StringVar(&in.Path, "path", "", "restore only this file or folder")
	cmd.Flags().BoolVar(&in.Beside, "beside", false, "restore --path under a new name, and keep the current one")
	return func(cmd *cobra.Command, c *connection, v volumeRef, args []string) error {
		switch given := cmd.Flags().Changed; { // an empty --path must not restore the whole volume
		case !given("path") && in.Beside:
			return wrongUsage("--beside needs --path")
		case !given("path"):
			return whole(cmd, c, v, args)
		case given("host") || given("detach"):
			return wrongUsage("--path cannot be combined with --host or --detach")
		}
		in.Path, in.Snapshot, in.Replace = volumePath(in.Path), strings.Join(args, ""), *force
		written, err := c.RestoreVolumePath(cmd.Context(), v.project, v.name, in)
		if err := output(cmd, c, showVolumeWrite("Restored"))(written, err); err != nil {
			return err
		}
		c.describeSource(cmd, v, written.Snapshot)
		return nil
	}
}

// describeSource says which snapshot was restored, because the default need not be the newest one.
func (c *connection) describeSource(cmd *cobra.Command, ref volumeRef, snapshot string) {
	v, _ := c.Volume(cmd.Context(), ref.project, ref.name) // the restore has succeeded in any case
	for _, s := range v.Snapshots {
		if s.ID == snapshot {
			fmt.Fprintf(cmd.ErrOrStderr(), "The source was the snapshot %s.\n", recoveryPoint(&s))
		}
	}
}
