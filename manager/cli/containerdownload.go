package cli

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/manager/client"
)

func newContainerDownload() *cobra.Command {
	var output string
	c := new(connection)
	cmd := &cobra.Command{
		Use: "download APP [REVISION]", Short: "Download the deployed code as a zip file",
		Long: "Downloads the code of a revision, by default the current one, and prints the file's name. The zip " +
			"file has neither kiosc.yaml nor skipped files. An existing file is replaced only if --output names it.",
		Example: "  kiosc app download Mice/App\n  kiosc app download Mice/App 3 -o app.zip",
		Args:    cobra.RangeArgs(1, 2),
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		number, err := revisionArgument(args)
		if err != nil {
			return err
		}
		return c.downloadCode(cmd, args[0], number, output)
	}
	cmd.Flags().StringVarP(&output, "output", "o", "", "destination file, or - for standard output")
	c.add(cmd)
	complete(cmd, c)
	return cmd
}

// revisionArgument returns the optional second argument, or 0.
func revisionArgument(args []string) (uint64, error) {
	if len(args) < 2 {
		return 0, nil
	}
	number, err := strconv.ParseUint(args[1], 10, 63)
	if err != nil || number == 0 {
		return 0, wrongUsage(fmt.Sprintf("%q is not a revision number; see \"kiosc app history\"", args[1]))
	}
	return number, nil
}

func (c *connection) downloadCode(cmd *cobra.Command, name string, number uint64, output string) error {
	ctx := cmd.Context()
	ids, err := c.findContainers(ctx, name)
	if err != nil {
		return err
	}
	now, err := c.Container(ctx, ids[0])
	if err != nil {
		return err
	}
	all, err := c.ContainerHistory(ctx, ids[0])
	if client.HasStatus(err, http.StatusForbidden) && now.Bundle != nil {
		// Request the code all the same, so that the audit log shows what was denied.
		if content, err := c.DownloadBundle(ctx, now.Project, *now.Bundle); err == nil {
			content.Close()
		}
	}
	at := slices.IndexFunc(all, func(v client.ContainerVersion) bool { return number == 0 || v.Version == number })
	switch {
	case err != nil:
		return err
	case at < 0:
		return fmt.Errorf("revision %d of %s not found; see \"kiosc app history\"", number, name)
	case all[at].Bundle == nil:
		return fmt.Errorf("revision %d of %s has no deployed code", all[at].Version, name)
	}
	write := func(w io.Writer) error {
		content, err := c.DownloadBundle(ctx, now.Project, *all[at].Bundle)
		if err != nil {
			return err
		}
		defer content.Close()
		return copyAll(w, content)
	}
	if output == "-" {
		return write(rawOutput(cmd))
	}
	if output == "" {
		between := func(r rune) bool { return !unicode.In(r, unicode.Letter, unicode.Digit) }
		words := strings.FieldsFunc(now.Title, between)
		output = human.Truncate(strings.Join(append(words, ""), "-"), 100) + fmt.Sprintf("r%d.zip", all[at].Version)
		if _, err := os.Lstat(output); err == nil {
			return fmt.Errorf("%s already exists; use --output to replace it or to choose another name", output)
		}
	}
	if err := writeWhole(output, write); err != nil {
		return err
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), output)
	return err
}
