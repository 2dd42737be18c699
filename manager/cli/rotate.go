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

const rotateHelp = "The command reports progress, which \"kiosc cluster status\" also shows. Ctrl-C stops waiting, " +
	"but the rotation continues; run the command again to follow it.\n\n" +
	"A rotation waits for unreachable nodes. Skip them with --leave-behind, or remove them with \"kiosc node rm\".\n"

func newClusterRotateCA() *cobra.Command {
	return rotateCommand("ca", &cobra.Command{
		Use: "rotate-ca", Short: "Rotate the cluster's certificate authority",
		Long: "Replaces the certificate authority (CA) that nodes use to authenticate each other. Nodes switch " +
			"automatically and without downtime, because both CAs are trusted until the rotation finishes. Existing " +
			"join tokens become invalid.\n\n" + rotateHelp +
			"Restart a skipped Docker host with --join and --token; it keeps its instances. Remove a skipped " +
			"manager, empty its data directory, and join it again.",
		Example: "  kiosc cluster rotate-ca\n  kiosc cluster rotate-ca --leave-behind host-3",
	})
}

func newClusterRotateKey() *cobra.Command {
	return rotateCommand("key", &cobra.Command{
		Use: "rotate-key", Short: "Rotate the key that encrypts secrets",
		Long: "Replaces the cluster key, re-encrypts all secrets, and deletes the old key from each manager's data " +
			"directory. You can still restore earlier backups with their passphrases.\n\n" + rotateHelp +
			"A skipped manager receives the new key when it reconnects.",
		Example: "  kiosc cluster rotate-key\n  kiosc cluster rotate-key --overlap 1h --detach",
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
	cmd.Flags().StringSliceVar(&leave, "leave-behind", nil, "don't wait for this node (repeatable)")
	cmd.Flags().BoolVar(&detach, "detach", false, "start the rotation without waiting for it")
	if of == "key" {
		cmd.Flags().Var(duration(&overlap, 30*time.Second), "overlap",
			"minimum time that both keys are valid, so that operations in progress can finish; at most 24h")
	}
	return cmd
}

// rotated is what people call the things that are rotated.
var rotated = map[string]string{"ca": "certificate authority", "key": "cluster key"}

// rotationSteps says what each step of a rotation does.
var rotationSteps = map[string][3]string{
	"ca": {"distributing the new CA", "issuing new node certificates",
		"removing the old CA"},
	"key": {"distributing the new key", "re-encrypting secrets", "removing the old key"},
}

// awaitRotation waits until a rotation is complete, and tells how far it is whenever that changes.
func awaitRotation(ctx context.Context, admin *connection, id string, progress io.Writer) error {
	said := ""
	for pause := new(pauses); ; pause.wait(ctx) {
		s, err := admin.ClusterStatus(ctx)
		switch {
		case ctx.Err() != nil:
			return errors.New("stopped waiting; the rotation continues")
		case err != nil:
			return fmt.Errorf("the rotation continues, but its progress is unavailable: %w", err)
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
		return fmt.Sprintf("%s, completed at %s, started by %s", rotated[r.Of], clock(r.StepAt), plain(r.StartedBy))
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
		text += "; both are valid until " + clock(r.Until)
	}
	return text
}
