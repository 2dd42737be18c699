package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/cluster/spec"
	"kiosc/manager/client"
)

func newVolume() *cobra.Command {
	cmd := &cobra.Command{Use: "volume", Short: "Manage volumes and their snapshots"}
	addCommands(cmd, userGroup, newVolumeList(), newVolumeShow(), newVolumeSnapshot(), newVolumeRestore(),
		newVolumeExport(), newVolumeImport(), newVolumeCancel(), newVolumeUse(), newVolumeRemove(), newVolumeFiles(),
		newVolumeGet(), newVolumePut())
	addCommands(cmd, adminGroup, newVolumeMove(), newVolumeErase())
	return cmd
}

// volumeRef is a volume's name and the UUID of its project.
type volumeRef struct{ project, name string }

// volumeRun receives the arguments after PROJECT VOLUME.
type volumeRun func(cmd *cobra.Command, c *connection, v volumeRef, args []string) error

// volumeCommand completes a command whose first arguments are PROJECT VOLUME.
func volumeCommand(cmd *cobra.Command, run volumeRun) *cobra.Command {
	var user string
	cmd.Long += "\n\nIn VOLUME, {user} is replaced with your user ID, or that of --user."
	cmd.Flags().StringVar(&user, "user", "", "owner of the personal volume, if VOLUME contains {user}")
	return overREST(cmd, func(cmd *cobra.Command, c *connection, args []string) error {
		v, err := c.findVolume(cmd.Context(), args[0], args[1], user)
		if err != nil {
			return err
		}
		return run(cmd, c, v, args[2:])
	})
}

func (c *connection) findVolume(ctx context.Context, project, name, user string) (v volumeRef, err error) {
	if user != "" && !strings.Contains(name, spec.UserPlaceholder) {
		return v, wrongUsage("--user needs a volume name with " + spec.UserPlaceholder)
	}
	if v.project, err = c.findVolumeProject(ctx, project); err != nil || user == "" {
		return volumeRef{v.project, name}, err
	}
	all, err := c.Volumes(ctx, client.VolumeFilter{Project: v.project, Deleted: true})
	for _, one := range all {
		if (strings.EqualFold(one.Owner, user) || one.OwnerID == user) && volumePattern(one) == name {
			return volumeRef{v.project, one.Name}, nil
		}
	}
	return v, cmp.Or(err, fmt.Errorf("volume %q of %q not found, or you don't have access to it", name, user))
}

// findVolumeProject also finds the projects that the user has left, and deleted ones, if they have volumes.
func (c *connection) findVolumeProject(ctx context.Context, name string) (string, error) {
	projects, err := c.listProjects(ctx)
	if err != nil {
		return "", err
	}
	if p, err := find("project", name, projects); err == nil {
		return p.UUID, nil
	}
	all, err := c.Volumes(ctx, client.VolumeFilter{Deleted: true})
	if err != nil {
		return "", err
	}
	for _, v := range all {
		if !slices.ContainsFunc(projects, func(p project) bool { return p.UUID == v.Project }) {
			title := cmp.Or(v.ProjectTitle, v.FormerProjectTitle)
			projects = append(projects, project{UUID: v.Project, Title: title, FullTitle: title})
		}
	}
	p, err := find("project", name, projects)
	return p.UUID, err
}

// volumePattern returns a volume's name as containers write it.
func volumePattern(v client.Volume) string {
	if !v.Personal {
		return v.Name
	}
	return strings.Replace(v.Name, v.OwnerID, spec.UserPlaceholder, 1)
}

func newVolumeList() *cobra.Command {
	var filter client.VolumeFilter
	cmd := overREST(&cobra.Command{
		Use:     "ls [PROJECT]",
		Short:   "List volumes",
		Long:    "Lists the volumes that you have access to, with owner, size, limit, host and recovery point.",
		Example: "  kiosc volume ls Mice\n  kiosc volume ls --mine --deleted\n  kiosc volume ls --host host-2",
		Args:    cobra.MaximumNArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) (err error) {
		if len(args) > 0 {
			if filter.Project, err = c.findVolumeProject(cmd.Context(), args[0]); err != nil {
				return err
			}
		}
		return output(cmd, c, listVolumes)(c.Volumes(cmd.Context(), filter))
	})
	cmd.Flags().BoolVar(&filter.Mine, "mine", false, "list only your personal volumes")
	cmd.Flags().BoolVar(&filter.Deleted, "deleted", false, "include deleted volumes that have snapshots or kept files")
	cmd.Flags().StringVar(&filter.Host, "host", "", "list only the volumes on this Docker host (administrators)")
	return cmd
}

func listVolumes(w io.Writer, all []client.Volume) error {
	var rows [][]string
	for _, v := range all {
		title := cmp.Or(v.ProjectTitle, short(v.Project))
		if v.FormerProjectTitle != "" {
			title += " (was " + v.FormerProjectTitle + ")"
		}
		rows = append(rows, []string{title, volumePattern(v), orDash(v.Owner),
			volumeSize(v), volumeLimit(v), orDash(v.Host), snapshotAge(v.LatestSnapshot), volumeStatus(v)})
	}
	return table(w, "PROJECT | VOLUME | OWNER | SIZE | LIMIT | HOST | RECOVERY POINT | STATUS", rows)
}

func volumeSize(v client.Volume) string {
	if v.Size == nil {
		return "-"
	}
	return human.Bytes(*v.Size)
}

func volumeLimit(v client.Volume) string {
	if v.Limit == 0 {
		return "-"
	}
	return human.Bytes(v.Limit)
}

func snapshotAge(s *client.VolumeSnapshot) string {
	if s == nil {
		return "none"
	}
	return ago(&s.Time, time.Now())
}

// recoveryPoint describes a volume's LatestSnapshot, which older managers send, too.
func recoveryPoint(s *client.VolumeSnapshot) string {
	if s == nil {
		return "none"
	}
	return short(s.ID) + ", taken " + snapshotAge(s) + ", " + snapshotCondition(s)
}

func snapshotCondition(s *client.VolumeSnapshot) string {
	switch {
	case s.Damaged:
		return "damaged"
	case s.Omitted > 0 && !s.Consistent:
		return "incomplete and not consistent"
	case s.Omitted > 0:
		return "consistent, but incomplete"
	case !s.Consistent:
		return "not consistent"
	}
	return "consistent"
}

func volumeStatus(v client.Volume) string {
	status := strings.ReplaceAll(string(v.Status), "_", " ")
	if v.RecoverableUntil != nil {
		status += ", recoverable until " + clock(*v.RecoverableUntil)
	}
	for _, kept := range v.Kept {
		if v.Status == client.VolumeDeleted {
			status += ", files kept on " + kept.Host
		} else {
			status += ", earlier files kept on " + kept.Host
		}
	}
	if v.KeptProblem != "" {
		status += ", final snapshot failed"
	} else if len(v.Kept) > 0 {
		status += ", final snapshot pending"
	}
	if t := v.Transfer; t != nil && t.Outcome == client.OutcomePending {
		status += ", " + t.Kind + " in progress"
	}
	if v.Unprotected {
		status += ", unprotected"
	} else if point := v.LatestSnapshot; point != nil && (!point.Consistent || point.Omitted > 0) {
		status += ", recovery point " + snapshotCondition(point)
	}
	if len(v.Conflicts) > 0 {
		status += ", has a conflict"
	}
	if v.AwaitsDecision {
		status += ", needs a decision"
	}
	return status
}

func newVolumeShow() *cobra.Command {
	return volumeCommand(&cobra.Command{
		Use:     "show PROJECT VOLUME",
		Short:   "Show a volume with its snapshots",
		Long:    "Shows a volume with its snapshots, its conflicts and its last move, restore or import.",
		Example: "  kiosc volume show Mice course\n  kiosc volume show Mice 'work-{user}' --user ana",
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, v volumeRef, _ []string) error {
		return output(cmd, c, showVolume)(c.Volume(cmd.Context(), v.project, v.name))
	})
}

func showVolume(w io.Writer, v client.Volume) error {
	rows := [][]string{
		{"Name", v.Name},
		{"Project", cmp.Or(v.ProjectTitle, v.Project+" (deleted)")},
		{"Owner", cmp.Or(v.Owner, "the project")},
		{"Status", volumeStatus(v)},
		{"Host", orDash(v.Host)},
		{"Size", volumeSize(v)},
		{"Limit", volumeLimit(v)},
		{"Apps", orDash(strings.Join(v.Containers, ", "))},
		{"Recovery point", recoveryPoint(v.LatestSnapshot)},
	}
	for _, warning := range []string{v.RecoveryWarning, v.KeptProblem, v.SnapshotProblem, v.CannotMove} {
		if warning != "" {
			rows = append(rows, []string{"Warning", warning})
		}
	}
	if point := v.LatestSnapshot; point != nil && point.Omission != "" {
		rows = append(rows, []string{"Unreadable", point.Omission})
	}
	if t := v.Transfer; t != nil {
		rows = append(rows, []string{"Last " + t.Kind, transferProgress(*t)})
	}
	for _, conflict := range v.Conflicts {
		rows = append(rows, []string{"Conflict on", conflict.Host})
	}
	if v.ReviewWarning != "" {
		rows = append(rows, []string{"Warning", v.ReviewWarning},
			[]string{"Next step", "kiosc volume use PROJECT VOLUME HOST --force"})
	}
	if err := table(w, "FIELD | VALUE", rows); err != nil || len(v.Snapshots) == 0 {
		return err
	}
	fmt.Fprintln(w)
	return listSnapshots(w, v.Snapshots...)
}

func listSnapshots(w io.Writer, all ...client.VolumeSnapshot) error {
	var rows [][]string
	for _, s := range all {
		if s.OfDeleted {
			s.Reason += " (deleted volume)"
		}
		if s.Damaged {
			s.Reason += " (damaged)"
		}
		if s.Omitted > 0 {
			s.Reason += " (incomplete)"
		}
		if s.KeptUntil != nil {
			s.Reason += " (before a sudden loss, kept until " + clock(*s.KeptUntil) + ")"
		}
		rows = append(rows, []string{short(s.ID), clock(s.Time), fmt.Sprint(s.Files), human.Bytes(s.Size),
			yes(s.Consistent), s.Reason})
	}
	return table(w, "SNAPSHOT | TIME | FILES | SIZE | CONSISTENT | REASON", rows)
}

func newVolumeSnapshot() *cobra.Command {
	var in client.SnapshotInput
	cmd := volumeCommand(&cobra.Command{
		Use:   "snapshot PROJECT VOLUME",
		Short: "Take a snapshot of a volume",
		Long: "Takes a snapshot and waits for it. By default, the volume's apps are paused briefly if files change\n" +
			"meanwhile. With --pause, they are always paused.",
		Example: "  kiosc volume snapshot Mice course --pause",
		Args:    cobra.ExactArgs(2),
	}, func(cmd *cobra.Command, c *connection, v volumeRef, _ []string) error {
		return output(cmd, c, func(w io.Writer, s client.VolumeSnapshot) error {
			if s.Omitted > 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "Warning: the snapshot is incomplete. Paths that could not be read: %d. %s\n",
					s.Omitted, plain(s.Omission))
			}
			return listSnapshots(w, s)
		})(c.SnapshotVolume(cmd.Context(), v.project, v.name, in))
	})
	cmd.Flags().BoolVar(&in.Pause, "pause", false, "pause the volume's apps for a consistent snapshot")
	return cmd
}
