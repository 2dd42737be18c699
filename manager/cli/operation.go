package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"kiosc/cluster/human"
	"kiosc/manager/client"
)

const operationHelp = "\n\nOPERATION is an ID, or its first 8 characters, as \"kiosc operation ls\" shows them."

func newOperation() *cobra.Command {
	cmd := &cobra.Command{Use: "operation", Short: "Follow and cancel long-running work"}
	cmd.AddCommand(newOperationList(), newOperationShow(), newOperationWait(), newOperationCancel())
	return cmd
}

func newOperationList() *cobra.Command {
	var filter client.OperationFilter
	cmd := overREST(&cobra.Command{
		Use:   "ls",
		Short: "List operations",
		Long: "Lists the active operations on objects that you can see, newest first: snapshots, volume transfers, " +
			"deployments and other long-running work.",
		Example: "  kiosc operation ls\n  kiosc operation ls --all --project Mice --kind deployment",
		Args:    cobra.NoArgs,
	}, func(cmd *cobra.Command, c *connection, _ []string) (err error) {
		if filter.Project != "" {
			if filter.Project, err = c.findVolumeProject(cmd.Context(), filter.Project); err != nil {
				return err
			}
		}
		return output(cmd, c, listOperations)(c.Operations(cmd.Context(), filter))
	})
	cmd.Flags().BoolVarP(&filter.All, "all", "a", false, "include finished operations")
	cmd.Flags().StringVar(&filter.Project, "project", "", "list only the operations in this `project`")
	cmd.Flags().StringVar(&filter.Kind, "kind", "", "list only the operations of this `kind`, such as snapshot")
	return cmd
}

func listOperations(w io.Writer, all []client.Operation) error {
	var rows [][]string
	for _, o := range all {
		rows = append(rows, []string{short(o.ID), o.Kind, operationState(o), operationProject(o), o.Title,
			orDash(o.Requester), ago(&o.CreatedAt, time.Now()), orDash(operationProgress(o))})
	}
	return table(w, "ID | KIND | STATE | PROJECT | TITLE | REQUESTER | CREATED | PROGRESS", rows)
}

func operationState(o client.Operation) string {
	if o.Canceling {
		return "canceling"
	}
	return string(o.State)
}

func operationProject(o client.Operation) string {
	return orDash(cmp.Or(o.Subject.ProjectTitle, short(o.Subject.Project)))
}

func operationProgress(o client.Operation) string {
	return progressText(o.Progress.Step, o.Progress.Bytes, o.Progress.TotalBytes)
}

// progressText appends the amount of data to a step. Either number is 0 if it is unknown.
func progressText(step string, done, total int64) string {
	switch {
	case total > 0:
		step += fmt.Sprintf(" %s of %s (%d%%)", human.Bytes(done), human.Bytes(total),
			min(100, int(100*float64(done)/float64(total))))
	case done > 0:
		step += " " + human.Bytes(done)
	}
	return strings.TrimSpace(step)
}

func newOperationShow() *cobra.Command {
	return overREST(&cobra.Command{
		Use:     "show OPERATION",
		Short:   "Show an operation",
		Long:    "Shows an operation's progress or outcome." + operationHelp,
		Example: "  kiosc operation show 4f2a91c0",
		Args:    cobra.ExactArgs(1),
	}, func(cmd *cobra.Command, c *connection, args []string) error {
		id, err := c.findOperation(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return output(cmd, c, showOperation)(c.Operation(cmd.Context(), id, 0))
	})
}

func showOperation(w io.Writer, o client.Operation) error {
	var finished string
	if o.FinishedAt != nil {
		finished = clock(*o.FinishedAt)
	}
	var rows [][]string
	for _, row := range [][]string{
		{"ID:", o.ID},
		{"Kind:", o.Kind},
		{"Title:", o.Title},
		{"State:", operationState(o)},
		{"Progress:", operationProgress(o)},
		{"Error:", o.Error},
		{"Subject:", strings.TrimSpace(strings.Replace(o.Subject.Type, "container", "app", 1) + " " + o.Subject.Name)},
		{"Project:", cmp.Or(o.Subject.ProjectTitle, o.Subject.Project)},
		{"Requester:", o.Requester},
		{"Canceled by:", o.CanceledBy},
		{"Created:", clock(o.CreatedAt)},
		{"Finished:", finished},
	} {
		if row[1] != "" {
			rows = append(rows, row)
		}
	}
	return table(w, "", rows)
}

// operation is a client.Operation that find can match.
type operation client.Operation

func (o operation) id() string     { return o.ID }
func (o operation) path() []string { return []string{o.Title} }

// findOperation returns the full ID.
func (c *connection) findOperation(ctx context.Context, name string) (string, error) {
	if id, err := uuid.Parse(name); err == nil {
		return id.String(), nil
	}
	list, err := c.Operations(ctx, client.OperationFilter{All: true})
	if err != nil {
		return "", err
	}
	all := make([]operation, len(list))
	for i := range list {
		all[i] = operation(list[i])
	}
	found, err := find("operation", name, all)
	return found.ID, err
}

func newOperationWait() *cobra.Command {
	return awaitingCommand(&cobra.Command{
		Use:   "wait OPERATION",
		Short: "Wait for an operation to finish",
		Long: "Waits for an operation, and shows its progress on standard error. It exits with 0 only if the " +
			"operation succeeds. It keeps waiting while a manager restarts. Ctrl-C and the timeout do not cancel " +
			"the operation.",
		Example: "  kiosc operation wait 4f2a91c0 --timeout 1h",
	}, client.OperationSucceeded)
}

func newOperationCancel() *cobra.Command {
	return awaitingCommand(&cobra.Command{
		Use:   "cancel OPERATION",
		Short: "Cancel an operation",
		Long: "Cancels an operation, and waits until its work has stopped. It exits with 1 if the operation succeeds " +
			"or fails before the cancellation takes effect.",
		Example: "  kiosc operation cancel 4f2a91c0",
	}, client.OperationCanceled)
}

// awaitingCommand completes a command that waits for an operation, and fails unless it has the wanted outcome.
func awaitingCommand(cmd *cobra.Command, want client.OperationState) *cobra.Command {
	var timeout time.Duration
	cmd.Long += operationHelp
	cmd.Args = cobra.ExactArgs(1)
	cmd.Flags().Var(waitLimit(&timeout, defaultWait), "timeout", "how long to wait; 0 for no limit")
	return overREST(cmd, func(cmd *cobra.Command, c *connection, args []string) error {
		ctx := cmd.Context()
		if timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeoutCause(ctx, timeout, overdue("timed out after "+timeout.String()))
			defer cancel()
		}
		f := operationWaiter{c: c, name: args[0], cancel: want == client.OperationCanceled, progress: cmd.ErrOrStderr()}
		o, err := f.await(ctx)
		switch {
		case err != nil:
			return err
		case c.asJSON:
			err = printJSON(cmd.OutOrStdout(), c.response)
		case o.State == want:
			_, err = fmt.Fprintln(cmd.OutOrStdout(), operationOutcome(o))
		}
		switch {
		case o.State == want:
			return err
		case want == client.OperationCanceled:
			return errors.New("the operation finished before it could be canceled. " + operationOutcome(o))
		}
		return errors.New(operationOutcome(o))
	})
}

func operationOutcome(o client.Operation) string {
	return plain(strings.TrimSpace(fmt.Sprintf("%s: %s. %s", o.Title, o.State, o.Error)))
}

// operationWaiter polls one operation until it has finished.
type operationWaiter struct {
	c        *connection
	name     string
	cancel   bool // the cancellation has yet to be requested
	progress io.Writer

	id, shown string
	// reached means that a manager has responded. Until then, a connection error is more likely a wrong setting.
	reached bool
}

func (f *operationWaiter) await(ctx context.Context) (o client.Operation, err error) {
	var problem error
	err = poll(ctx, func() (done bool, err error) {
		o, err = f.look(ctx)
		unreachable := errors.As(err, new(*client.ConnectionError)) || errors.As(err, new(*client.TimeoutError))
		switch f.reached = f.reached || !unreachable; {
		case ctx.Err() != nil:
		case err == nil:
			if problem = nil; o.Active() {
				f.show(cmp.Or(operationProgress(o), operationState(o)))
			}
			return !o.Active(), nil
		case f.reached && (unreachable || client.IsTemporary(err)):
			problem = err
			f.show("The manager is unavailable. Retrying.")
		default:
			return true, err
		}
		return false, nil
	})
	if err == nil || ctx.Err() == nil {
		return o, err
	}
	if problem != nil {
		err = fmt.Errorf("%w (%v)", err, problem)
	}
	if f.cancel {
		return o, fmt.Errorf("%w; the cancellation was not confirmed", err)
	}
	return o, fmt.Errorf("%w; the operation continues. To keep waiting, run: kiosc operation wait %s", err,
		cmp.Or(f.id, plain(f.name)))
}

func (f *operationWaiter) look(ctx context.Context) (o client.Operation, err error) {
	if f.id == "" {
		if f.id, err = f.c.findOperation(ctx, f.name); err != nil {
			return o, err
		}
	}
	if !f.cancel {
		return f.c.Operation(ctx, f.id, 0)
	}
	o, err = f.c.CancelOperation(ctx, f.id)
	if f.cancel = err != nil; client.HasStatus(err, http.StatusConflict) {
		if now, lookup := f.c.Operation(ctx, f.id, 0); lookup == nil && !now.Active() {
			return now, nil
		}
	}
	return o, err
}

func (f *operationWaiter) show(text string) {
	if text != f.shown {
		fmt.Fprintln(f.progress, plain(text))
		f.shown = text
	}
}
