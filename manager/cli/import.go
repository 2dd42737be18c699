package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	exporting "kiosc/deploy/import"
	"kiosc/manager/client"
)

func newImport() *cobra.Command {
	var o client.ImportInput
	var start, script bool
	cmd := overREST(&cobra.Command{
		Use: "import [FILE]", Short: "Import data from Kiosc 0.5 (Python)",
		Long: "Imports users, projects, apps, small files and other data from a Kiosc 0.5 database export into " +
			"a new cluster. It reports what was skipped or changed, and what you still need to do. Use - as FILE for " +
			"standard input. See docs/upgrading.md#migrate-from-kiosc-05.\n\n" +
			"Run it on a manager's machine. It is safe to repeat, for example after an interruption: records that " +
			"were already imported are left alone, even if users have since changed or deleted them.\n\n" +
			"It exits with 4 if anything other than expired tokens was skipped, except in a dry run.",
		Example: "  kiosc import --script >export.sql\n  kiosc import kiosc.jsonl --dry-run\n" +
			"  kiosc import kiosc.jsonl --start",
		Args: cobra.MaximumNArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		switch {
		case script && len(args) > 0:
			return wrongUsage("--script takes no file; it prints the script to standard output")
		case script:
			_, err := io.WriteString(cmd.OutOrStdout(), exporting.Export)
			return err
		case len(args) == 0:
			return wrongUsage("an export file is required. Use --script to print the script that creates one")
		case c.Addr != "":
			return wrongUsage("import works only on a manager's machine. Run it there with --data-dir and without " +
				"KIOSC_ADDR")
		}
		export, err := openExport(cmd, args[0])
		if err != nil {
			return err
		}
		defer export.Close()
		report, err := c.Import(cmd.Context(), o, export)
		if err := output(cmd, c, printReport)(report, err); err != nil || o.DryRun {
			return err
		}
		if start {
			if err := c.startMoved(cmd, report.Containers); err != nil {
				return err
			}
		}
		return checkComplete(report)
	})
	cmd.Flags().BoolVar(&script, "script", false, "print the psql script that creates an export, and exit")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "report what would be imported without changing anything")
	cmd.Flags().BoolVar(&start, "start", false, "start the apps that were running, ten at a time")
	cmd.Flags().BoolVar(&o.WithoutLogs, "without-logs", false, "skip app logs")
	cmd.Flags().BoolVar(&o.DropIPLimits, "drop-ip-limits", false, "remove the IP address restrictions of all projects")
	return cmd
}

// incompleteImport is the number of records that an import skipped.
type incompleteImport int

func (n incompleteImport) Error() string {
	return fmt.Sprintf("the import has finished, but skipped %d of the records; the report lists the reasons", int(n))
}

func checkComplete(r client.ImportReport) error {
	skipped := -r.ExpiredTokens
	for _, c := range r.Counts {
		skipped += c.LeftOut
	}
	if skipped > 0 {
		return incompleteImport(skipped)
	}
	return nil
}

// progress tells now and then how much of an export was read.
type progress struct {
	io.ReadCloser
	to   io.Writer
	read int64
	told time.Time
}

const tellEvery = 10 * time.Second

func openExport(cmd *cobra.Command, name string) (io.ReadCloser, error) {
	p := &progress{ReadCloser: io.NopCloser(cmd.InOrStdin()), to: cmd.ErrOrStderr(), told: time.Now()}
	if name == "-" {
		return p, nil
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	p.ReadCloser = f
	return p, nil
}

func (p *progress) Read(b []byte) (int, error) {
	n, err := p.ReadCloser.Read(b)
	if p.read += int64(n); time.Since(p.told) > tellEvery {
		p.told = time.Now()
		fmt.Fprintln(p.to, human.Bytes(p.read)+" of the export read.")
	}
	return n, err
}

// printReport writes what became of an export for people: first what is left out, last what is to be done.
func printReport(w io.Writer, r client.ImportReport) error {
	var rows [][]string
	for _, c := range r.Counts {
		rows = append(rows, []string{c.Kind, strconv.Itoa(c.New), strconv.Itoa(c.Here), strconv.Itoa(c.LeftOut)})
	}
	err := table(w, "KIND | NEW | HERE BEFORE | LEFT OUT", rows)
	notes := func(head string, leftOut bool) {
		for _, n := range r.Notes {
			if n.LeftOut == leftOut {
				fmt.Fprint(w, head+"  "+n.Kind+" "+plain(n.Name)+": "+plain(n.Text)+"\n")
				head = ""
			}
		}
	}
	notes("\nSkipped:\n", true)
	notes("\nChanged:\n", false)
	if r.MoreNotes > 0 {
		fmt.Fprintf(w, "  and %d more\n", r.MoreNotes)
	}
	printMoved(w, r.Containers)
	fmt.Fprintf(w, "\n"+
		"Verified: %d records and %d files (%s) match the export, and the timeline is intact with %d "+
		"events.\n", r.Checked.Things, r.Checked.Files, human.Bytes(r.Checked.Bytes), r.Checked.Events)
	if r.DryRun {
		fmt.Fprintln(w, "This was a dry run: nothing was changed.")
	}
	return err
}

func printMoved(w io.Writer, containers []*client.ImportedContainer) {
	head := "\nApps:\n"
	var old []string
	for _, c := range containers {
		what := "was " + c.Was
		switch {
		case c.LeftOut:
			what += ", skipped"
		case c.Here:
			what += ", already imported"
		case c.Start:
			what += ", starts with --start"
		}
		fmt.Fprint(w, head+"  "+plain(c.Name)+" "+what+"\n")
		head = ""
		for _, text := range c.Notes {
			fmt.Fprintln(w, "    "+plain(text))
		}
		if c.DockerID != "" {
			old = append(old, "  docker rm -f "+plain(c.DockerID))
		}
	}
	if len(old) > 0 {
		fmt.Fprintln(w, "\n"+
			"The Docker containers of Kiosc 0.5 are left untouched. When you no longer need to roll back, remove "+
			"them on its host:\n"+strings.Join(old, "\n"))
	}
}

// startMoved starts the apps that ran, some at a time.
func (c *connection) startMoved(cmd *cobra.Command, containers []*client.ImportedContainer) error {
	names := make(map[string]string)
	var ids []string
	for _, one := range containers {
		if one.Start {
			ids, names[one.UUID] = append(ids, one.UUID), one.Name
		}
	}
	var failed []error
	for len(ids) > 0 {
		now := ids[:min(len(ids), client.MaxImportStarts)]
		ids = ids[len(now):]
		started, err := c.StartImported(cmd.Context(), client.StartImportedInput{Containers: now})
		if err != nil {
			return errors.Join(append(failed, err)...)
		}
		wait := waiting{10 * time.Minute}
		ctx, cancel := wait.context(cmd)
		for _, one := range started {
			err := errors.New(one.Refused)
			if one.Refused == "" {
				err = c.awaitState(ctx, one.Container, "running")
			}
			if err != nil {
				failed = append(failed, fmt.Errorf("%s: %w", plain(names[one.Container]), err))
				continue
			}
			fmt.Fprintln(cmd.ErrOrStderr(), plain(names[one.Container])+" is running.")
		}
		cancel()
	}
	return errors.Join(failed...)
}
