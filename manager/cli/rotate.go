package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"kiosc/manager/client"
)

const rotateHelp = "The command tells how far it is; Ctrl-C ends only the waiting. Given again while a rotation is\n" +
	"under way, it follows that one.\n" +
	"\"kiosc cluster status\" shows it, too.\n\n" +
	"A rotation waits for nodes that are away. Go on without them by --leave-behind, or remove them\n" +
	"with \"kiosc node rm\".\n"

func newClusterRotateCA() *cobra.Command {
	return rotateCommand("ca", &cobra.Command{
		Use: "rotate-ca", Short: "Replace the cluster's certificate authority",
		Long: "Replaces the certificate authority (CA) whose certificates the nodes of the cluster show each\n" +
			"other. Managers and agents follow by themselves, and no connection is refused: for a time both\n" +
			"count. At the end the old one counts nowhere. Print join tokens anew afterwards; those from\n" +
			"before are no longer taken.\n\n" + rotateHelp +
			"A Docker host that was left behind is started with --join and --token once more and keeps its " +
			"containers; a manager is\n" +
			"removed, its data directory emptied, and joined anew.\n\n" + reachHelp,
		Example: "  kiosc cluster rotate-ca --data-dir /var/lib/kiosc\n  kiosc cluster rotate-ca --leave-behind host-3",
	})
}

func newClusterRotateKey() *cobra.Command {
	return rotateCommand("key", &cobra.Command{
		Use: "rotate-key", Short: "Replace the cluster key, which seals all secrets",
		Long: "Replaces the cluster key, which lies in each manager's data directory, and seals everything anew\n" +
			"that it has sealed. At the end no manager has the old one any more. Backups from before open\n" +
			"with their own passphrases.\n\n" + rotateHelp +
			"A manager that was left behind gets the key from the others when it is back.\n\n" + reachHelp,
		Example: "  kiosc cluster rotate-key --data-dir /var/lib/kiosc\n  kiosc cluster rotate-key --overlap 1h " +
			"--detach",
	})
}

func rotateCommand(of string, cmd *cobra.Command) *cobra.Command {
	var admin connection
	var leave []string
	var overlap time.Duration
	var detach bool
	cmd.Args = cobra.NoArgs
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		in := client.RotateInput{Of: of, Overlap: int64(overlap.Seconds()), LeaveBehind: leave}
		begun, err := admin.Rotate(cmd.Context(), in)
		if err != nil {
			return err
		}
		if detach {
			return nil
		}
		if err := awaitRotation(cmd.Context(), &admin, begun.ID, cmd.ErrOrStderr()); err != nil {
			return err
		}
		fmt.Fprintln(cmd.OutOrStdout(), "The cluster has a new "+rotated[of]+".")
		return nil
	}
	admin.add(cmd)
	cmd.Flags().StringSliceVar(&leave, "leave-behind", nil, "node that the rotation doesn't wait for; may be given "+
		"several times")
	cmd.Flags().BoolVar(&detach, "detach", false, "return as soon as the rotation has begun")
	if of == "key" {
		cmd.Flags().Var(duration(&overlap, 30*time.Second), "overlap",
			"how long both keys count at least, so that what people have begun comes to its end; at most 24h")
	}
	return cmd
}

// rotated is what people call the things that are rotated.
var rotated = map[string]string{"ca": "certificate authority", "key": "cluster key"}

// rotationSteps says what each step of a rotation does.
var rotationSteps = map[string][3]string{
	"ca": {"all nodes get to know the next one", "all nodes get certificates of the next one",
		"all nodes forget the old one"},
	"key": {"all managers get the next one", "everything is sealed anew", "all managers forget the old one"},
}

// awaitRotation waits until a rotation is complete, and tells how far it is whenever that changes.
func awaitRotation(ctx context.Context, admin *connection, id string, progress io.Writer) error {
	said := ""
	for pause := new(pauses); ; pause.wait(ctx) {
		s, err := admin.ClusterStatus(ctx)
		switch {
		case ctx.Err() != nil:
			return errors.New("no longer waiting; the rotation goes on")
		case err != nil:
			return fmt.Errorf("the rotation goes on but can't be followed: %w", err)
		case s.Rotation != nil && (s.Rotation.ID != id || s.Rotation.Done):
			return nil
		}
		if text := rotationText(s); text != said {
			fmt.Fprintln(progress, text)
			said = text
		}
	}
}

// rotationText tells how far the last rotation is; empty where there was none.
func rotationText(s client.ClusterStatus) string {
	r := s.Rotation
	if r == nil || r.Step < 1 {
		return ""
	}
	if r.Done {
		return fmt.Sprintf("%s, complete since %s, begun by %s", rotated[r.Of], clock(r.StepAt), plain(r.StartedBy))
	}
	text := fmt.Sprintf("%s, step %d of 3: %s", rotated[r.Of], r.Step, rotationSteps[r.Of][r.Step-1])
	var awaited []string
	for _, n := range s.Nodes {
		if !slices.Contains(r.Awaited, n.ID) {
			continue
		}
		name := plain(n.Name)
		if n.Health != "ready" {
			name += " (" + n.Health + ")"
		}
		awaited = append(awaited, name)
	}
	switch {
	case len(awaited) > 0:
		text += "; waiting for " + strings.Join(awaited, ", ")
	case !r.Until.IsZero():
		text += "; both count until " + clock(r.Until)
	}
	return text
}
