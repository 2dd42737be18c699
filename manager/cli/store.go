package cli

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/manager/client"
)

func newStore() *cobra.Command {
	cmd := &cobra.Command{Use: "store", Short: "Manage the content store (images and snapshots)"}
	cmd.AddCommand(newStoreStatus(), newStoreVerify(), newStoreMigrate(), newStoreReset(), newStoreRepositories())
	return cmd
}

func newStoreStatus() *cobra.Command {
	var admin connection
	var checked bool
	cmd := &cobra.Command{
		Use: "status", Short: "Show the health of the content store, and what is recoverable",
		Long: "Checks that all managers share the content store, and shows which volumes and published versions the\n" +
			"store and the latest backup could bring back. With --check, the command exits with 4 if there are\n" +
			"exceptions.",
		Example: "  kiosc store status\n  kiosc store status --check",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := admin.Store(cmd.Context())
			if err := output(cmd, &admin, printStore)(s, err); err != nil || !checked {
				return err
			}
			return checkRecovery(s.Recovery)
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	cmd.Flags().BoolVar(&checked, "check", false, "exit with 4 unless everything is recoverable")
	return cmd
}

func printStore(w io.Writer, s client.StoreStatus) error {
	line := func(label, value string) { fmt.Fprintf(w, "%-21s%s\n", label+":", plain(value)) }
	onOff := map[bool]string{true: "on", false: "off"}
	line("Status", map[bool]string{true: "available", false: "unavailable"}[s.Available])
	if s.Location != "" {
		line("Location", s.Location)
	}
	if s.FreeBytes != nil {
		line("Free space", human.Bytes(*s.FreeBytes))
	}
	for _, section := range s.Sections {
		line("Used by "+section.Name, fmt.Sprintf("%s in %d objects", human.Bytes(section.Bytes), section.Objects))
	}
	line("Image archive", onOff[s.ImageArchive])
	line("Scheduled snapshots", onOff[s.ScheduledSnapshots])
	if s.OldestBackup != nil {
		line("Oldest backup", clock(*s.OldestBackup))
	}
	for _, job := range s.Jobs {
		line("Job on "+job.Manager, job.Kind+", "+jobState(job))
	}
	for _, problem := range s.Problems {
		line("Warning", problem)
	}
	if r := s.Recovery; r != nil {
		line("Recovery", r.Summary)
		if r.FullyRead != nil {
			line("All data last read", clock(*r.FullyRead))
		}
		for _, e := range r.Exceptions {
			line("Exception", strings.TrimPrefix(e.Subject+": ", ": ")+e.Problem+" "+e.Remedy)
		}
		if more := r.ExceptionCount - len(r.Exceptions); more > 0 {
			line("More exceptions", strconv.Itoa(more))
		}
	}
	if len(s.Managers) < 2 {
		return nil
	}
	var rows [][]string
	for _, m := range s.Managers {
		rows = append(rows, []string{m.Name, m.Sharing, m.Location + m.Problem})
	}
	fmt.Fprintln(w)
	return table(w, "MANAGER | SHARING | STORE", rows)
}

func jobState(job client.StoreJob) string {
	progress := fmt.Sprintf("%d objects, %s", job.Objects, human.Bytes(job.Bytes))
	switch {
	case job.Finished == nil:
		return "running: " + progress
	case job.Error != "":
		return "failed: " + job.Error
	}
	return "finished " + clock(*job.Finished) + ": " + progress
}

func newStoreVerify() *cobra.Command {
	var admin connection
	var in client.StoreVerifyInput
	cmd := &cobra.Command{
		Use: "verify", Short: "Check that archived images and snapshots are intact",
		Long: "Checks that the store has every image and snapshot that the cluster refers to. The exit code is 1\n" +
			"if any is missing or damaged. The check continues if you interrupt the command.",
		Example: "  kiosc store verify\n  kiosc store verify --full",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			job, err := admin.VerifyStore(cmd.Context(), in)
			if err != nil {
				return err
			}
			return followStoreJob(cmd, &admin, job, func(client.StoreJob) string { return "No problems found." })
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	cmd.Flags().BoolVar(&in.Full, "full", false, "read all content and compare its checksums")
	return cmd
}

func newStoreMigrate() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use: "migrate [DESTINATION]", Short: "Move the content store to another directory or to S3",
		Long: "Copies the store to a directory on the managers or to s3://bucket/folder, verifies the copy, and\n" +
			"switches all managers to it. The default destination is the managers' KIOSC_STORE. The old store\n" +
			"is not deleted. The migration continues if you interrupt the command; if it fails, run the\n" +
			"command again to resume it.",
		Example: "  kiosc store migrate /srv/kiosc-store\n  kiosc store migrate s3://kiosc/store",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var in client.StoreMigrateInput
			if len(args) > 0 {
				in.Destination = args[0]
			}
			job, err := admin.MigrateStore(cmd.Context(), in)
			if err != nil {
				return err
			}
			return followStoreJob(cmd, &admin, job, func(job client.StoreJob) string {
				return fmt.Sprintf("The content store is now at %s (%d objects verified, %d copied).\n"+
					"Set KIOSC_STORE to this location on all managers, then delete the old store.",
					plain(job.Destination), job.Objects, job.Copied)
			})
		},
	}
	admin.add(cmd)
	addJSON(cmd, &admin.asJSON)
	return cmd
}

// followStoreJob reports the progress of a job until it ends, and returns its error.
func followStoreJob(cmd *cobra.Command, admin *connection, job client.StoreJob,
	success func(client.StoreJob) string) (err error) {
	const pollEvery, reportEvery = 200 * time.Millisecond, 5 * time.Second
	for reported := time.Now(); job.Finished == nil; {
		select {
		case <-time.After(pollEvery):
		case <-cmd.Context().Done():
			return cmd.Context().Err()
		}
		if job, err = admin.StoreJob(cmd.Context(), job.ID); err != nil {
			return err
		}
		if job.Finished == nil && time.Since(reported) > reportEvery {
			reported = time.Now()
			fmt.Fprintln(cmd.ErrOrStderr(), jobState(job))
		}
	}
	err = output(cmd, admin, func(w io.Writer, job client.StoreJob) error {
		for _, problem := range job.Problems {
			fmt.Fprintln(w, plain(problem))
		}
		if more := job.ProblemCount - len(job.Problems); more > 0 {
			fmt.Fprintln(w, "and "+strconv.Itoa(more)+" more")
		}
		if job.Error == "" {
			fmt.Fprintln(w, success(job))
		}
		return nil
	})(job, nil)
	if err == nil && job.Error != "" {
		return errors.New(job.Error)
	}
	return err
}

func newStoreReset() *cobra.Command {
	var admin connection
	var yes bool
	cmd := &cobra.Command{
		Use: "reset", Short: "Replace a lost content store",
		Long: "Abandons a store that no manager can find, and switches to the location in KIOSC_STORE. It deletes " +
			"nothing.",
		Example: "  kiosc store reset --yes",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !yes {
				return wrongUsage("this abandons the images and snapshots in the missing store; confirm with --yes")
			}
			return output(cmd, &admin, printStore)(admin.ResetStore(cmd.Context()))
		},
	}
	admin.add(cmd)
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm that the store is lost")
	return cmd
}
