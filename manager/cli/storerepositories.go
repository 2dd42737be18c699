//go:build linux

package cli

import (
	"cmp"
	"context"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"kiosc/cluster/blob"
	"kiosc/cluster/blob/dir"
	"kiosc/cluster/blob/s3"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/manager/control/snapshots"
	"kiosc/manager/node/backup"
	"kiosc/manager/node/contentstore"
	"kiosc/manager/settings"
)

func newStoreRepositories() *cobra.Command {
	v := settings.New(settings.Manager)
	cmd := &cobra.Command{
		Use: "repositories BACKUP", Short: "List the restic repository and password of each volume",
		Long: "Reads a backup and lists what restic needs to recover files without a cluster. It contacts no\n" +
			"manager. With --store, it also lists the repositories that are newer than the backup.\n\n" + s3Help,
		Example: "  kiosc store repositories kiosc.backup --passphrase-file /root/passphrase --store /srv/kiosc-store",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if v.Passphrase == "" {
				return errNoPassphrase
			}
			f, err := openBackup(cmd.Context(), v, args[0])
			if err != nil {
				return err
			}
			defer f.Close()
			passphrase := backup.Passphrase{Text: v.Passphrase, Undecoded: v.UndecodedPassphrase}
			return backup.View(f, passphrase, func(tx *state.Tx, keys pki.Keys) error {
				rows, err := repositoryRows(cmd.Context(), v, tx, keys)
				if err != nil {
					return err
				}
				return table(cmd.OutOrStdout(), "PROJECT | VOLUME | OWNER | REPOSITORY | PASSWORD", rows)
			})
		},
	}
	uses(cmd, v, append([]string{"KIOSC_STORE", passphraseVariable}, settings.ForS3...)...)
	return cmd
}

func repositoryRows(ctx context.Context, v *settings.Values, tx *state.Tx, keys pki.Keys) (rows [][]string, err error) {
	derive := func(purpose string) ([]byte, error) { return contentstore.DeriveKey(tx, keys, purpose) }
	var store blob.Store
	base := v.Manager.Store.Location
	if s3.Is(base) {
		bucket, err := v.Bucket(base)
		if err != nil {
			return nil, settings.Mistakes{err.Error()}
		}
		store, base = bucket.Objects(), "s3:"+bucket.URL()
	} else if base != "" {
		store, base = dir.Store{Root: base}, filepath.Clean(base)+"/"
	}
	if store != nil {
		if err := contentstore.CheckOffline(ctx, store, v.Manager.Store.Location, tx, keys); err != nil {
			return nil, err
		}
	}
	list, err := snapshots.Repositories(ctx, tx, store)
	for _, r := range list {
		password, err := snapshots.Password(r.ID, derive)
		if err != nil {
			return nil, err
		}
		name := r.Volume.Name
		if !r.DeletedAt.IsZero() {
			name += " (deleted)"
		}
		rows = append(rows, []string{cmp.Or(r.ProjectTitle, r.Volume.Project), name, cmp.Or(r.OwnerName, "-"),
			base + strings.TrimSuffix(snapshots.Path(&r), "/"), password})
	}
	return rows, err
}
