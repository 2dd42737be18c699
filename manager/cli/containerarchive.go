package cli

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/cluster/versionarchive"
	"kiosc/manager/client"
)

func newContainerExport() *cobra.Command {
	var file string
	c := new(connection)
	cmd := &cobra.Command{
		Use: "export APP [NAME]", Short: "Download a published version as an archive",
		Long: "Writes one tar file with the version's image, code, dependencies, volumes, small files and settings, " +
			"but no secret values. It runs with plain Docker, and imports into another Kiosc. The file is created " +
			"only if the archive is complete. With --output -, you must check the exit code. Specify the app and the " +
			"version's name, or only the version's UUID.",
		Example: "  kiosc app export Mice/Atlas v1\n  kiosc app export Mice/Atlas v1 -o deposit.tar",
		Args:    cobra.RangeArgs(1, 2),
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		v, err := c.findVersion(cmd.Context(), args[0], strings.Join(args[1:], ""))
		if err != nil {
			return err
		}
		archive, err := c.ExportVersion(cmd.Context(), v.UUID)
		if err != nil {
			return err
		}
		defer archive.Close()
		return saveArchive(cmd, archive, file)
	}
	c.add(cmd)
	complete(cmd, c)
	cmd.Flags().StringVarP(&file, "output", "o", "",
		"write to this `file`, or - for standard output (default: TITLE-VERSION.tar)")
	return cmd
}

// saveArchive writes an archive, and reports what it lacks.
func saveArchive(cmd *cobra.Command, archive io.Reader, file string) error {
	incomplete := func(err error) error {
		return fmt.Errorf("the export is incomplete: %w. Try again; if a stored file is damaged, the manager's log "+
			"names it", err)
	}
	var head bytes.Buffer
	m, err := versionarchive.ReadMetadata(io.TeeReader(archive, &head))
	if err != nil {
		return incomplete(err)
	}
	var size int64
	write := func(w io.Writer) (err error) {
		if size, err = io.Copy(w, io.MultiReader(&head, archive)); err != nil {
			return incomplete(err)
		}
		return nil
	}
	switch _, missing := os.Lstat(m.FileName()); {
	case file == "-":
		err = write(rawOutput(cmd))
	case file == "" && missing == nil:
		err = fmt.Errorf("%s already exists. To replace it, name it with --output", m.FileName())
	default:
		file = cmp.Or(file, m.FileName())
		if err = writeWhole(file, write); err == nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "Wrote %s (%s).\n", plain(file), human.Bytes(size))
		}
	}
	if err != nil {
		return err
	}
	settings, _ := m.Spec() // a newer manager may have more settings
	for _, text := range versionarchive.Omissions(&settings) {
		fmt.Fprintf(cmd.ErrOrStderr(), "Not included: %s\n", plain(text.String()))
	}
	return nil
}

func newContainerImport() *cobra.Command {
	var in client.ImportVersionInput
	var project, app, secretsFile string
	cmd := overREST(&cobra.Command{
		Use: "import FILE", Short: "Import the archive of a published version",
		Long: "Adds the version in an archive from \"kiosc app export\" to a project, or to one of its apps. " +
			"FILE may be compressed, and is - for standard input. If the version has secret variables, the command " +
			"lists them, and needs their values with --secrets-from.",
		Example: "  kiosc app import atlas-v1.tar --project Mice\n" +
			"  kiosc app import atlas-v1.tar --app Mice/Atlas --secrets-from secrets.env",
		Args: cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) (err error) {
		if args[0] == "-" && secretsFile == "-" {
			return wrongUsage("standard input cannot have both the archive and the secrets")
		}
		if secretsFile != "" {
			text, err := readText(cmd, secretsFile)
			if err != nil {
				return fmt.Errorf("reading the secrets: %w", err)
			}
			in.Secrets = string(text)
		}
		if project, in.App, err = c.findImportTarget(cmd, project, app); err != nil {
			return err
		}
		archive, err := openExport(cmd, args[0])
		if err != nil {
			return err
		}
		defer archive.Close()
		v, err := c.ImportVersion(cmd.Context(), project, in, archive)
		for _, text := range v.Warnings {
			printWarning(cmd, text)
		}
		return output(cmd, c, func(w io.Writer, v client.ImportedVersion) error {
			fmt.Fprintf(cmd.ErrOrStderr(), "Imported version %s of %s.\n", plain(v.Name), plain(v.Title))
			_, err := fmt.Fprintln(w, v.URL)
			return err
		})(v, withImportFlags(err))
	})
	cmd.Flags().StringVar(&project, "project", "", "the `project` that gets the version")
	cmd.Flags().StringVar(&app, "app", "", "add the version to this `app`")
	cmd.Flags().StringVar(&in.Name, "name", "", "use this version `name` instead of the one in the archive")
	cmd.Flags().StringVar(&secretsFile, "secrets-from", "",
		"read secret values, as NAME=value lines or a JSON object, from this `file`, or - for standard input")
	cmd.Flags().BoolVar(&in.SkipDataMounts, "skip-data-mounts", false,
		"import without the data mounts that the project does not have")
	return cmd
}

// findImportTarget returns the IDs of a project and of an optional app.
func (c *connection) findImportTarget(cmd *cobra.Command, project, app string) (projectID, appID string, err error) {
	if project == "" && app == "" {
		return "", "", wrongUsage("a project is required. Use --project PROJECT or --app APP")
	}
	if project != "" {
		p, err := c.findProject(cmd.Context(), project)
		if err != nil || app == "" {
			return p.UUID, "", err
		}
		projectID = p.UUID
	}
	ids, err := c.findContainers(cmd.Context(), app)
	if err != nil {
		return "", "", err
	}
	found, err := c.Container(cmd.Context(), ids[0])
	return cmp.Or(projectID, found.Project), ids[0], err
}

// withImportFlags names the flags that correct a rejected import.
func withImportFlags(err error) error {
	rejected, ok := errors.AsType[*client.Error](err)
	if !ok {
		return err
	}
	if rejected.StatusCode == http.StatusConflict && strings.Contains(err.Error(), "version name") {
		return fmt.Errorf("%w\n  Use --name NAME", err)
	}
	if rejected.Fields["secrets"] != nil {
		err = fmt.Errorf("%w\n  Use --secrets-from FILE, with one NAME=value per line", err)
	}
	if rejected.Fields["skip_data_mounts"] != nil {
		err = fmt.Errorf("%w\n  To skip the data mounts, use --skip-data-mounts", err)
	}
	return err
}
