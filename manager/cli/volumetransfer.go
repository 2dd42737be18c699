package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

const transferHelp = "The command waits, shows progress on standard error, and exits with 1 if the transfer fails or " +
	"is canceled. Ctrl-C only stops waiting; to cancel the transfer, use \"kiosc volume cancel\"."

type transferStart func(*cobra.Command, *connection, volumeRef, []string) (client.VolumeTransfer, error)

// transferCommand completes a command that starts a transfer and follows it.
func transferCommand(cmd *cobra.Command, start transferStart) *cobra.Command {
	return volumeCommand(cmd, followTransfer(cmd, start))
}

// followTransfer adds the help and the flag for following a transfer.
func followTransfer(cmd *cobra.Command, start transferStart) volumeRun {
	var detach bool
	cmd.Long += "\n\n" + transferHelp
	cmd.Flags().BoolVar(&detach, "detach", false, "start the transfer without waiting for it")
	return func(cmd *cobra.Command, c *connection, v volumeRef, args []string) error {
		t, err := start(cmd, c, v, args)
		warnOfNames(cmd, t.Warning)
		if err == nil && !detach {
			t, err = c.awaitTransfer(cmd.Context(), v, t, cmd.ErrOrStderr())
			if err == nil && t.Kind == "import" {
				c.awaitRecoveryPoint(cmd.Context(), v, cmd.ErrOrStderr())
			}
		}
		return output(cmd, c, func(w io.Writer, t client.VolumeTransfer) error {
			_, err := fmt.Fprintln(w, plain(transferProgress(t)))
			return err
		})(t, err)
	}
}

func (c *connection) awaitTransfer(ctx context.Context, v volumeRef, t client.VolumeTransfer,
	progress io.Writer) (client.VolumeTransfer, error) {
	shown := ""
	err := poll(ctx, func() (bool, error) {
		now, err := c.VolumeTransfer(ctx, v.project, v.name)
		switch {
		case err != nil:
			return false, err
		case now.ID != t.ID && now.Started.Before(t.Started): // from a manager that lags behind
			return false, nil
		case now.ID != t.ID:
			return true, errors.New("a newer transfer has replaced this one; see \"kiosc volume show\"")
		}
		t = now
		if text := plain(transferProgress(t)); text != shown && t.Outcome == client.OutcomePending {
			fmt.Fprintln(progress, text)
			shown = text
		}
		return t.Outcome != client.OutcomePending, nil
	})
	switch {
	case errors.Is(err, errEnded):
		return t, fmt.Errorf("stopped waiting; the %s continues", t.Kind)
	case err != nil:
		return t, fmt.Errorf("following the %s: %w", t.Kind, err)
	case t.Outcome != client.OutcomeSucceeded:
		return t, errors.New(plain(transferProgress(t)))
	}
	return t, nil
}

// recoveryPointPatience limits the wait for the first snapshot of imported files.
const recoveryPointPatience = 30 * time.Second

// awaitRecoveryPoint gives imported files a moment to get their snapshot, and warns if they have none. The import has
// succeeded either way.
func (c *connection) awaitRecoveryPoint(ctx context.Context, ref volumeRef, stderr io.Writer) {
	ctx, cancel := context.WithTimeout(ctx, recoveryPointPatience)
	defer cancel()
	var warning string
	_ = poll(ctx, func() (bool, error) {
		v, err := c.Volume(ctx, ref.project, ref.name)
		if err == nil {
			warning = v.RecoveryWarning
		}
		return !v.AwaitsSnapshot || v.SnapshotProblem != "", err
	})
	if warning != "" {
		fmt.Fprintln(stderr, "Warning:", plain(warning))
	}
}

func transferProgress(t client.VolumeTransfer) string {
	if t.Outcome == client.OutcomePending {
		return progressText(t.Step, t.Done, t.Total)
	}
	return strings.TrimSpace(t.Step + " " + t.Error)
}

func newVolumeMove() *cobra.Command {
	return transferCommand(&cobra.Command{
		Use:   "move PROJECT VOLUME [HOST]",
		Short: "Move a volume to another Docker host",
		Long: "Moves a volume, the volumes that are mounted with it, and their apps. The files are copied while the " +
			"apps run. The apps then stop for a final sync and start on the new host. Without HOST, Kiosc chooses one.",
		Example: "  kiosc volume move Mice course\n  kiosc volume move Mice course host-3",
		Args:    cobra.RangeArgs(2, 3),
	}, func(cmd *cobra.Command, c *connection, v volumeRef, args []string) (client.VolumeTransfer, error) {
		return c.MoveVolume(cmd.Context(), v.project, v.name, client.MoveVolumeInput{Host: strings.Join(args, "")})
	})
}

func newVolumeRestore() *cobra.Command {
	var in client.RestoreVolumeInput
	var force bool
	cmd := &cobra.Command{
		Use:   "restore PROJECT VOLUME [SNAPSHOT]",
		Short: "Restore a volume from a snapshot",
		Long: "Replaces a volume's files with a snapshot, by default its recovery point, and restarts its apps.\n" +
			"This needs --force, unless the volume is deleted or lost. If the volume's host is down, the snapshot\n" +
			"is restored on another host, and the old copy is kept as a conflict.",
		Example: "  kiosc volume restore Mice course --force\n  kiosc volume restore Mice course 4f2a91c0 --force",
		Args:    cobra.RangeArgs(2, 3),
	}
	whole := followTransfer(cmd, func(cmd *cobra.Command, c *connection, ref volumeRef,
		args []string) (t client.VolumeTransfer, err error) {
		in.Snapshot = strings.Join(args, "")
		if !force {
			if err := c.confirmRestore(cmd.Context(), ref, in.Snapshot); err != nil {
				return t, err
			}
		}
		return c.RestoreVolume(cmd.Context(), ref.project, ref.name, in)
	})
	cmd.Flags().BoolVar(&force, "force", false, "confirm that changes since the snapshot are discarded")
	cmd.Flags().StringVar(&in.Host, "host", "", "target for a volume without a working host (administrators)")
	return volumeCommand(cmd, withPathRestore(cmd, &force, whole))
}

// confirmRestore refuses a restore that would discard data.
func (c *connection) confirmRestore(ctx context.Context, ref volumeRef, snapshot string) error {
	v, err := c.Volume(ctx, ref.project, ref.name)
	if err != nil || v.Status == client.VolumeDeleted || v.Status == client.VolumeLost {
		return err
	}
	chosen := v.LatestSnapshot
	for i, s := range v.Snapshots {
		if snapshot != "" && strings.HasPrefix(s.ID, snapshot) {
			chosen = &v.Snapshots[i]
		}
	}
	if chosen == nil && snapshot == "" && len(v.Snapshots) > 0 {
		return errors.New("the volume has no recovery point; specify a snapshot from \"kiosc volume show\"")
	}
	if chosen == nil || !strings.HasPrefix(chosen.ID, snapshot) {
		return errors.New("snapshot not found; see \"kiosc volume show\"")
	}
	return fmt.Errorf("this would replace the files in %s with the snapshot of %s (%s, %s); add --force to continue",
		plain(v.Name), clock(chosen.Time), snapshotAge(chosen), snapshotCondition(chosen))
}

func newVolumeImport() *cobra.Command {
	var in client.ImportVolumeInput
	cmd := transferCommand(&cobra.Command{
		Use:   "import PROJECT VOLUME FILE",
		Short: "Import a tar archive into a volume",
		Long: "Creates a volume from a tar archive, or with --force replaces all files of an existing one and\n" +
			"restarts its apps. FILE is - for standard input. The volume does not change until the whole\n" +
			"archive has been uploaded and extracted.",
		Example: "  kiosc volume import Mice course course.tar\n" +
			"  tar -C notebooks -c . | kiosc volume import Mice 'work-{user}' - --force",
		Args: cobra.ExactArgs(3),
	}, func(cmd *cobra.Command, c *connection, v volumeRef, args []string) (t client.VolumeTransfer, err error) {
		// The manager checks this too, but a reverse proxy can turn its early response into 502.
		if now, err := c.Volume(cmd.Context(), v.project, v.name); err == nil && !in.Replace &&
			(now.Status == client.VolumeAvailable || now.Status == client.VolumeInUse) {
			return t, fmt.Errorf("this would replace the files in %s; add --force to continue", plain(v.name))
		}
		archive := cmd.InOrStdin()
		if args[0] != "-" {
			f, err := os.Open(args[0])
			if err != nil {
				return t, err
			}
			defer f.Close()
			archive = f
		}
		fmt.Fprintln(cmd.ErrOrStderr(), "Uploading the archive.")
		return c.ImportVolume(cmd.Context(), v.project, v.name, in, archive)
	})
	cmd.Flags().BoolVar(&in.Replace, "force", false, "replace the files of an existing volume")
	return cmd
}

func newVolumeCancel() *cobra.Command {
	return volumeCommand(&cobra.Command{
		Use:     "cancel PROJECT VOLUME",
		Short:   "Cancel a move, restore or import",
		Long:    "Cancels a move, restore or import that has not changed the volume yet.",
		Example: "  kiosc volume cancel Mice course",
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, v volumeRef, _ []string) error {
		return c.CancelVolumeTransfer(cmd.Context(), v.project, v.name)
	})
}

func newVolumeExport() *cobra.Command {
	var in client.ExportVolumeInput
	cmd := volumeCommand(&cobra.Command{
		Use:   "export PROJECT VOLUME FILE",
		Short: "Download a volume as a tar archive",
		Long: "Downloads a volume, a snapshot or a conflict. FILE is created or replaced only if the archive is\n" +
			"complete. With - it goes to standard output, and you must check the exit code. A running app can\n" +
			"change files during the export; for a consistent archive, stop it or export a snapshot.",
		Example: "  kiosc volume export Mice course course.tar\n  kiosc volume export Mice 'work-{user}' - | tar -t\n" +
			"  kiosc volume export Mice course old.tar --conflict host-2",
		Args: cobra.ExactArgs(3),
	}, func(cmd *cobra.Command, c *connection, v volumeRef, args []string) error {
		write := func(w io.Writer) error {
			archive, err := c.ExportVolume(cmd.Context(), v.project, v.name, in)
			if err != nil {
				return err
			}
			defer archive.Close()
			if _, err := io.Copy(w, archive); err != nil {
				return fmt.Errorf("the export is incomplete: %w", err)
			}
			return nil
		}
		if args[0] == "-" {
			return write(rawOutput(cmd))
		}
		return writeWhole(args[0], write)
	})
	cmd.Flags().StringVar(&in.Snapshot, "snapshot", "", "export the snapshot with this ID instead")
	cmd.Flags().StringVar(&in.Conflict, "conflict", "", "export the conflicting copy on this Docker host instead")
	cmd.MarkFlagsMutuallyExclusive("snapshot", "conflict")
	return cmd
}

// writeWhole creates or replaces a private file only if write succeeds. Devices and pipes are written directly.
func writeWhole(name string, write func(io.Writer) error) error {
	if resolved, err := filepath.EvalSymlinks(name); err == nil {
		name = resolved
	}
	if info, err := os.Stat(name); err == nil && !isFile(info) {
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		return errors.Join(write(f), f.Close())
	}
	part, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*.part")
	if err != nil {
		return fmt.Errorf("writing %s: %w", name, err)
	}
	defer os.Remove(part.Name())
	if err := errors.Join(write(part), part.Sync(), part.Close()); err != nil {
		return err
	}
	return os.Rename(part.Name(), name)
}
