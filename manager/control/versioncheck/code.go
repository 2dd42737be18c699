package versioncheck

import (
	"context"
	"time"

	"kiosc/cluster/appcheck"
	"kiosc/cluster/backoff"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// logDelay is how long the last lines of an app may take to reach the log.
const logDelay = 2 * time.Second

// mayRunCode keeps the check's session out of a user's own instance.
func (c *Checker) mayRunCode(in *state.Instance, trial state.Trial) bool {
	inUse := in.ID != trial.Workload && in.Visitor != "" || in.Spec.OnDemand() && c.cfg.Hosts.Visits(in.ID) > 0
	return appcheck.Applies(&in.Spec) && !inUse
}

// runCode returns the verdict for an instance whose start page has responded.
func (c *Checker) runCode(ctx context.Context, in *state.Instance) verdict {
	_, from := c.output(in, 0)
	app := c.cfg.App(in)
	app.Output = func(context.Context) []string {
		lines, _ := c.output(in, from)
		return lines
	}
	ctx, cancel := context.WithTimeout(ctx, appcheck.Patience)
	defer cancel()
	if result := appcheck.Run(ctx, app); result.Failed() {
		return failed(appcheck.Describe(result.Findings[0], c.cfg.Secrets(in)))
	}
	return verdict{result: state.CheckPassed}
}

// explain adds the last error of an instance's output to a reason.
func (c *Checker) explain(ctx context.Context, in *state.Instance, reason msg.Text) msg.Text {
	if backoff.Sleep(ctx, logDelay) != nil {
		return reason
	}
	lines, _ := c.output(in, 0)
	return appcheck.Explain(reason, lines, c.cfg.Secrets(in))
}

// output returns an instance's last lines, or those after a place in its container's log, and the end of the log. The
// lines only explain a failure, so an unreadable log counts as empty.
func (c *Checker) output(in *state.Instance, from uint64) (lines []string, end uint64) {
	var entries []state.LogEntry
	_ = c.cfg.Store.View(func(tx *state.Tx) (err error) {
		if from == 0 {
			entries, end, err = tx.LogTail(in.Container, appcheck.OutputLines)
		} else {
			entries, end, _, err = tx.LogSince(in.Container, from, appcheck.OutputLines)
		}
		return err
	})
	for _, e := range entries {
		own := e.Instance == in.ID || e.Instance == "" && !in.InPool()
		if own && e.Process == state.ProcessDocker && (from != 0 || !e.Time.Before(in.Status.ActionAt)) {
			lines = append(lines, e.Text)
		}
	}
	return lines, end
}
