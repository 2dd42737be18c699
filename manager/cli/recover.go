//go:build linux

package cli

import (
	"github.com/spf13/cobra"

	"kiosc/manager/node/backup"
	"kiosc/manager/settings"
)

// errNoAddress ends commands that make a manager which others have to find.
var errNoAddress = settings.Mistakes{"--advertise is required. Specify the host and port at which other nodes reach " +
	"this manager, such as m1.example.org:7443"}

func newClusterRecover() *cobra.Command {
	v := settings.New(settings.Manager)
	var sure bool
	var skip []uint
	cmd := &cobra.Command{
		Use: "recover", Short: "Recover a cluster that has lost its quorum",
		Long: "Makes one stopped manager the only member of its cluster. Use it only if a majority of the managers " +
			"is permanently lost. Changes that only they had stored are lost.\n\n" +
			"Never restart the other managers with their old data directories: they could form a second cluster with " +
			"the same ID. Remove them with \"kiosc node rm\", empty their data directories, and join them again.\n\n" +
			"If all managers exit because the same Raft log entry cannot be applied, stop them all, copy one data " +
			"directory to a safe place, and run this command on that manager with --skip-entry. Start it, then " +
			"remove and rejoin the others as above. Only the skipped entry's change is lost.",
		Example: "  kiosc cluster recover --data-dir /var/lib/kiosc --advertise m1.example.org:7443 " +
			"--i-know-the-others-are-lost",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if v.Manager.Advertise == "" {
				return errNoAddress
			}
			if !sure {
				return wrongUsage("recovery can lose data and must run on only one manager. To confirm, add " +
					"--i-know-the-others-are-lost")
			}
			logger, done := newLogger(cmd, v)
			defer done()
			var indexes []uint64
			for _, index := range skip {
				indexes = append(indexes, uint64(index))
			}
			return backup.Recover(v.DataDir, v.Manager.Advertise, logger, indexes...)
		},
	}
	uses(cmd, v, "KIOSC_DATA_DIR", "KIOSC_LOG_LEVEL", "KIOSC_ADVERTISE")
	cmd.Flags().UintSliceVar(&skip, "skip-entry", nil, "skip the Raft log entry with this `index` (repeatable)")
	cmd.Flags().BoolVar(&sure, "i-know-the-others-are-lost", false, "confirm that the other managers will never "+
		"restart with their old data")
	return cmd
}
