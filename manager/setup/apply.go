//go:build linux

package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"kiosc/agent"
	"kiosc/cluster/backoff"
	"kiosc/manager/client"
	"kiosc/manager/node/bootstrap"
	"kiosc/manager/node/datadir"
)

const (
	// patience bounds each wait. It allows for a slow machine, and for a CA's validation.
	patience  = 5 * time.Minute
	pollEvery = 250 * time.Millisecond
)

// Lock excludes other runs until it is closed. Take it before computing a plan that is to be applied.
func (m *Machine) Lock() (io.Closer, error) {
	f, err := os.OpenFile("/run/kiosc-setup.lock", os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("locking the setup: %w", err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("another setup is running: %w", err)
	}
	return f, nil
}

// Apply makes the changes and verifies the result. It reports its progress to log, and writes a new site's first
// password to out.
func (p *Plan) Apply(ctx context.Context, out, log io.Writer) error {
	changes := len(p.Changes()) > 0
	if changes {
		if err := p.saveProgress(); err != nil {
			return err
		}
	}
	err := p.apply(ctx, out, log)
	switch {
	case !changes:
		return err
	case err != nil:
		return fmt.Errorf("%w\nThe setup is unfinished. Fix the cause, and run the same command again", err)
	}
	return os.Remove(p.machine.progressFile())
}

func (p *Plan) apply(ctx context.Context, out, log io.Writer) error {
	if err := runSteps(ctx, p.steps); err != nil || p.renewal && !p.manager.active {
		return err
	}
	if p.manager == nil {
		return p.startAgent(ctx, log)
	}
	admin, err := p.admin()
	if err != nil {
		return err
	}
	defer admin.Close()
	if p.agent != nil { // now, so that an interrupted run keeps its name
		if err := p.agent.env.save(); err != nil {
			return err
		}
	}
	err = p.start(ctx, log, p.manager, func(ctx context.Context) error { return admin.Ready(ctx, true) })
	if err == nil {
		err = p.applyPolicies(ctx, admin)
	}
	if err == nil && p.agent != nil {
		err = p.startLocalAgent(ctx, log, admin)
	}
	if err == nil {
		err = p.verify(ctx, log, admin)
	}
	if err != nil || !p.progress.NewSite || p.progress.OwnPassword {
		return err
	}
	return firstPassword(ctx, out, log, admin)
}

func runSteps(ctx context.Context, steps []step) error {
	for _, s := range steps {
		if err := s.apply(ctx); err != nil {
			return fmt.Errorf("the step %q failed: %w", s.text, err)
		}
	}
	return nil
}

func (p *Plan) admin() (*client.Client, error) {
	return client.New(client.Config{Socket: filepath.Join(p.manager.after.DataDir, datadir.SocketFile)})
}

// start saves a node's settings, runs it with them, and waits until it is ready.
func (p *Plan) start(ctx context.Context, log io.Writer, n *node, ready func(context.Context) error) error {
	m := p.machine
	if n.mustRestart() || !n.active {
		fmt.Fprintf(log, "Starting %s.\n", n.unit())
		if err := p.saveChecked(ctx, n); err != nil {
			return err
		}
		if err := m.systemctl(ctx, "stop", n.unit()); err != nil {
			return err
		}
		_ = m.systemctl(ctx, "reset-failed", n.unit()) // fails if the unit is not loaded
		if err := m.systemctl(ctx, "start", "--no-block", n.unit()); err != nil {
			return err
		}
	}
	err := await(ctx, n.unit()+" is not ready", func(ctx context.Context) error {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		if state := m.property(ctx, n.unit(), "SubState"); state == "failed" || state == "auto-restart" {
			return final{errors.New("the service has exited")}
		}
		return err
	})
	if err != nil {
		journal, _ := m.run(ctx, "journalctl", "--unit", n.unit(), "--lines", "8", "--output", "cat", "--quiet")
		return fmt.Errorf("%w. See \"journalctl -u %s\":\n%s", err, n.unit(), journal)
	}
	for _, name := range firstStartOnly {
		if n.has(name) && (!n.owns(name) || n.env.unset(name) != nil) {
			p.note("Remove %s from %s. Only the first start needs it.", name, n.env.path)
		}
	}
	if err := n.env.save(); err != nil || n.enabled || p.renewal {
		return err
	}
	return m.systemctl(ctx, "enable", n.unit())
}

// saveChecked restores the settings of a running service if it could not restart with the new ones.
func (p *Plan) saveChecked(ctx context.Context, n *node) error {
	old := n.env.saved
	if err := cmp.Or(n.env.save(), p.machine.systemctl(ctx, "daemon-reload")); err != nil {
		return err
	}
	args := []string{"config", "check", n.role}
	if exists(n.env.path) {
		args = append(args, "--env-file", n.env.path)
	}
	_, err := p.machine.run(ctx, p.machine.program, args...)
	if err != nil && !n.New {
		n.env.text = old
		return errors.Join(err, n.env.save())
	}
	return err
}

func (p *Plan) startLocalAgent(ctx context.Context, log io.Writer, admin *client.Client) error {
	if !p.agent.member {
		secret, err := admin.JoinToken(ctx, "agent", client.JoinTokenInput{})
		if err != nil {
			return fmt.Errorf("getting the agent's join token: %w", err)
		}
		if err := p.agent.set("KIOSC_JOIN_TOKEN", secret.Token); err != nil {
			return err
		}
		if err := p.saveProgress(); err != nil {
			return err
		}
	}
	return p.startAgent(ctx, log)
}

func (p *Plan) startAgent(ctx context.Context, log io.Writer) error {
	return p.start(ctx, log, p.agent, func(ctx context.Context) error {
		unready, err := agent.Health(ctx, p.agent.after.DataDir)
		if err == nil && unready != "" {
			return errors.New(unready)
		}
		return err
	})
}

// firstPassword leaves an account alone that came into use while the setup was unfinished.
func firstPassword(ctx context.Context, out, log io.Writer, admin *client.Client) error {
	accounts, err := admin.Accounts(ctx)
	if err != nil {
		return fmt.Errorf("reading the users: %w", err)
	}
	if !slices.ContainsFunc(accounts, func(a client.Account) bool {
		return a.Name == bootstrap.AdminName && a.LastLogin == nil
	}) {
		return nil
	}
	account, err := admin.UpdateAccount(ctx, bootstrap.AdminName,
		client.AccountInput{Name: bootstrap.AdminName, GeneratePassword: true})
	if err != nil {
		return fmt.Errorf("generating the first password: %w", err)
	}
	fmt.Fprintf(log, "\nThe password of the user %s, which is shown only once:\n", bootstrap.AdminName)
	_, err = fmt.Fprintln(out, account.Password)
	return err
}

// final is an error that waiting does not fix.
type final struct{ error }

// await repeats a check until it succeeds, and otherwise reports its last error.
func await(ctx context.Context, problem string, check func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for last := error(nil); ; {
		err := check(limited)
		if err == nil {
			return nil
		}
		if last == nil || limited.Err() == nil {
			last = err
		}
		if errors.As(err, new(final)) || backoff.Sleep(limited, pollEvery) != nil {
			if ctx.Err() != nil {
				problem = "interrupted while " + problem
			}
			return fmt.Errorf("%s: %s", problem, strings.TrimSuffix(last.Error(), "."))
		}
	}
}
