//go:build linux

package cli

import (
	"github.com/spf13/cobra"

	"kiosc/manager/node/backup"
	"kiosc/manager/settings"
)

// errNoAddress ends commands that make a manager which others have to find.
var errNoAddress = settings.Mistakes{"give the host:port at which other nodes reach this manager's cluster port with " +
	"--advertise, such as m1.example.org:7443"}

func newClusterRecover() *cobra.Command {
	v := settings.New(settings.Manager)
	var sure bool
	var skip []uint
	cmd := &cobra.Command{
		Use: "recover", Short: "Recover the cluster from its last manager",
		Long: "Makes the manager of a data directory the only member of its cluster, with everything that its\n" +
			"log has. It is for the case that a majority of the managers is lost and doesn't come back; what\n" +
			"only they had stored is lost. The manager must not run. The other managers must never be started\n" +
			"again with their old data directories: they could form a second cluster of the same name. Remove\n" +
			"them with \"kiosc node rm\" afterwards, empty their data directories, and join them again.\n\n" +
			"If all managers exit because the same Raft log entry cannot be applied, stop them all, copy one\n" +
			"data directory to a safe place, and run this command on that manager with --skip-entry. Start\n" +
			"it, then remove and rejoin the others as above. Only the skipped entry's change is lost.",
		Example: "  kiosc cluster recover --data-dir /var/lib/kiosc --advertise m1.example.org:7443 " +
			"--i-know-the-others-are-lost",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if v.Manager.Advertise == "" {
				return errNoAddress
			}
			if !sure {
				return wrongUsage("this can lose data and must be done on one manager only; give " +
					"--i-know-the-others-are-lost if that is what you want")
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
	cmd.Flags().UintSliceVar(&skip, "skip-entry", nil, "`index` of a Raft log entry that cannot be applied (repeatable)")
	cmd.Flags().BoolVar(&sure, "i-know-the-others-are-lost", false, "confirm that the other managers never come back "+
		"with their old data")
	return cmd
}
