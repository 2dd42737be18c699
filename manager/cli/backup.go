//go:build linux

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"kiosc/cluster/blob/s3"
	"kiosc/cluster/human"
	"kiosc/manager/client"
	"kiosc/manager/node/backup"
	"kiosc/manager/settings"
)

const passphraseVariable = "KIOSC_BACKUP_PASSPHRASE"

var errNoPassphrase = settings.Mistakes{"a passphrase is required. Use --passphrase-file or " + passphraseVariable +
	". It protects the encryption key in the backup"}

func newBackup() *cobra.Command {
	var admin connection
	var verify bool
	cmd := &cobra.Command{
		Use: "backup FILE", Short: "Back up the cluster state",
		Long: "Writes a consistent, encrypted backup of the running cluster, through any manager. The command " +
			"verifies the checksum and decrypts every secret before it succeeds. If it fails, an existing FILE is " +
			"left unchanged. Use - as FILE to stream the verified backup from a temporary file to standard output.\n" +
			"\nKeep the passphrase in a safe place: you can't restore the backup without it.\n\n" +
			"Images and volume snapshots are in the content store (\"kiosc store status\"), not in the backup. Files " +
			"that apps write outside volumes are in neither.",
		Example: "  kiosc backup kiosc.backup --passphrase-file /root/passphrase\n" +
			"  kiosc backup - --passphrase-file /root/passphrase | ssh vault 'cat >kiosc.backup'\n" +
			"  kiosc backup verify kiosc.backup --passphrase-file /root/passphrase",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if verify {
				return verifyBackup(cmd, admin.Values, args[0])
			}
			if admin.Passphrase == "" {
				return errNoPassphrase
			}
			if !utf8.ValidString(admin.Passphrase) {
				return errors.New("no backup was written: the passphrase is not valid UTF-8; save its file as UTF-8")
			}
			var id string
			err := writeBackup(cmd, args[0], admin.Passphrase, func() (io.ReadCloser, error) {
				in := client.BackupInput{Passphrase: admin.Passphrase, Confirm: true}
				body, err := admin.Backup(cmd.Context(), in)
				if err != nil {
					return nil, err
				}
				id = body.ID
				return body, nil
			})
			if id != "" {
				admin.confirmBackup(cmd, id, err)
			}
			return err
		},
	}
	admin.add(cmd, append([]string{passphraseVariable}, settings.ForS3...)...)
	cmd.Flags().BoolVar(&verify, "verify", false, "verify an existing backup, like \"kiosc backup verify\"")
	cmd.AddCommand(newBackupVerify())
	return cmd
}

// writeBackup stores a verified backup in a file, or prints it.
func writeBackup(cmd *cobra.Command, file, passphrase string, from func() (io.ReadCloser, error)) error {
	if file == "-" {
		return printBackup(cmd, passphrase, from)
	}
	kept, err := keep(file, passphrase, from)
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Wrote %s, %d bytes, and verified that it can be restored.\n", file, kept.Size)
	fmt.Fprintln(cmd.ErrOrStderr(), "It contains no images or volumes. To recover those, you also need the "+
		"content store; see \"kiosc store status\".")
	warnIfUnencrypted(cmd, kept.Header)
	return nil
}

// confirmBackup reports the result to the manager. If that fails, the site does not count the backup, but it is valid.
func (c *connection) confirmBackup(cmd *cobra.Command, id string, failure error) {
	result := client.BackupResult{ID: id}
	if failure != nil {
		result.Error = human.Sanitize(failure.Error())
	}
	if err := c.ConfirmBackup(cmd.Context(), result); err != nil && failure == nil {
		printWarning(cmd, "the backup is complete, but the site could not record that: "+err.Error())
	}
}

func newBackupVerify() *cobra.Command {
	var admin connection
	cmd := &cobra.Command{
		Use: "verify FILE", Short: "Verify that a backup can be restored",
		Long: "Verifies an existing backup without contacting a manager. Without the passphrase, only the checksum " +
			"is verified.\n\n" +
			s3Help,
		Example: "  kiosc backup verify kiosc-2026-11-24.backup --passphrase-file /root/passphrase",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return verifyBackup(cmd, admin.Values, args[0])
		},
	}
	admin.add(cmd, append([]string{passphraseVariable}, settings.ForS3...)...)
	return cmd
}

const s3Help = "The backup can also be an s3://bucket/folder/name URL. It is downloaded to a temporary file, using " +
	"the S3 flags or AWS_* variables."

// openBackup opens a backup on this machine, or downloads one from an S3 store to a temporary file.
func openBackup(ctx context.Context, v *settings.Values, file string) (*os.File, error) {
	if !s3.Is(file) {
		f, err := os.Open(file)
		if err != nil {
			return nil, fmt.Errorf("opening the backup: %w", err)
		}
		return f, nil
	}
	folder, name := path.Split(file)
	from, err := v.Bucket(folder)
	if err != nil {
		return nil, settings.Mistakes{err.Error()}
	}
	f, err := backup.TempFile("")
	if err != nil {
		return nil, err
	}
	if err := from.Get(ctx, name, f); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func verifyBackup(cmd *cobra.Command, v *settings.Values, path string) error {
	f, err := openBackup(cmd.Context(), v, path)
	if err != nil {
		return err
	}
	defer f.Close()
	h, err := backup.VerifyFile(f, backup.Passphrase{Text: v.Passphrase, Undecoded: v.UndecodedPassphrase})
	if err != nil {
		return fmt.Errorf("verification of %s failed: %w", path, err)
	}
	w := cmd.ErrOrStderr()
	if v.Passphrase == "" {
		fmt.Fprintf(w, "%s has a valid checksum: cluster %s as of %s. To also verify its secrets, provide the "+
			"passphrase.\n", path, h.ClusterID, clock(h.CreatedAt))
	} else {
		fmt.Fprintf(w, "%s can be restored: cluster %s as of %s.\n", path, h.ClusterID, clock(h.CreatedAt))
	}
	warnIfUnencrypted(cmd, h)
	return nil
}

// warnIfUnencrypted reports a backup in format 1. It is not converted, because a rollback needs a backup that
// the older version can restore.
func warnIfUnencrypted(cmd *cobra.Command, h backup.Header) {
	if !h.Encrypted {
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: this backup is not encrypted, because an old manager or command took "+
			"it (manager version %s). Its data, possibly including deleted files, can be read without the "+
			"passphrase. Replace it after upgrading.\n", h.Kiosc)
	}
}

// keep writes a backup into a file, whole or not at all.
func keep(path, passphrase string, from func() (io.ReadCloser, error)) (backup.Saved, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return backup.Saved{}, wrongUsage(path + " is not a regular file; specify a file name")
	}
	return backup.Save(path, passphrase, copied(from))
}

// copied writes all that comes.
func copied(from func() (io.ReadCloser, error)) func(io.Writer) error {
	return func(w io.Writer) error {
		body, err := from()
		if err != nil {
			return err
		}
		defer body.Close()
		_, err = io.Copy(w, body)
		return err
	}
}

// printBackup writes a backup to standard output, whole or not at all.
func printBackup(cmd *cobra.Command, passphrase string, from func() (io.ReadCloser, error)) error {
	f, err := backup.TempFile("")
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := backup.Fill(f, copied(from)); err != nil {
		return fmt.Errorf("no backup was written: %w", err)
	}
	h, err := backup.VerifyFile(f, backup.Passphrase{Text: passphrase})
	if err != nil {
		return fmt.Errorf("no backup was written: verification failed: %w", err)
	}
	warnIfUnencrypted(cmd, h)
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	if _, err := io.Copy(rawOutput(cmd), f); err != nil {
		return fmt.Errorf("writing the backup: %w", err)
	}
	return nil
}

func newRestore() *cobra.Command {
	v := settings.New(settings.Manager)
	cmd := &cobra.Command{
		Use: "restore FILE", Short: "Restore a cluster from a backup",
		Long: "Restores a backup into an empty data directory. Run it as the user that will run the manager, then " +
			"start \"kiosc manager\" on that directory. It becomes the cluster's only manager; join the others " +
			"again.\n\n" +
			"Never restart the old managers with their old data. Agents reconnect automatically if they can reach " +
			"the new manager; otherwise restart them with --join.\n\n" +
			s3Help,
		Example: "  kiosc restore kiosc-2026-11-24.backup --data-dir /var/lib/kiosc --advertise m1.example.org:7443 " +
			"--passphrase-file /root/passphrase",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if v.Passphrase == "" {
				return errNoPassphrase
			}
			if v.Manager.Advertise == "" {
				return errNoAddress
			}
			file, err := openBackup(cmd.Context(), v, args[0])
			if err != nil {
				return err
			}
			defer file.Close()
			header, err := backup.RestoreFile(cmd.Context(), file, backup.RestoreOptions{
				DataDir:             v.DataDir,
				Passphrase:          v.Passphrase,
				UndecodedPassphrase: v.UndecodedPassphrase,
				Name:                v.Name,
				ClusterAddress:      v.Manager.Advertise,
			})
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "Restored cluster %s as of %s. Start it with: kiosc manager --data-dir %s\n",
				header.ClusterID, clock(header.CreatedAt), v.DataDir)
			fmt.Fprintln(cmd.ErrOrStderr(), "To recover images and volumes, set KIOSC_STORE to the content store.")
			return nil
		},
	}
	uses(cmd, v, append([]string{"KIOSC_DATA_DIR", "KIOSC_NAME", "KIOSC_ADVERTISE", passphraseVariable},
		settings.ForS3...)...)
	return cmd
}
