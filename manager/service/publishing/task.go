package publishing

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

// Task identifies a deployment whose outcome a client awaits.
type Task struct {
	App string
	// Number is that of the container's deployment, or 0 if nothing has changed.
	Number uint64
}

// report is what only the request that began a deployment knew. Its field names are stored keys.
type report struct {
	Number uint64
	// LogPosition precedes the deployment's log lines. A credential for publishing must not read earlier ones.
	LogPosition uint64
	Lines       []string
	// Earlier are the instances that ran before. Their output, such as an access log, is not progress.
	Earlier []string
}

// Progress is the part of a task's output after a cursor.
type Progress struct {
	Lines []string
	// Next is the cursor for the following lines.
	Next     uint64
	Finished bool
	// Failure is empty unless the task has failed.
	Failure string
}

// Follow waits until a task has finished or wait has passed, and returns its progress. The first cursor is 0.
func (s *Service) Follow(ctx context.Context, a auth.Actor, project string, t Task, cursor uint64,
	wait time.Duration) (p Progress, err error) {
	changed, stop := s.store.Watch(state.TopicContainer(t.App))
	defer stop()
	d, err := s.open(ctx, a, project, t.App, auth.ViewLogs)
	if err != nil {
		return p, err
	}
	limited, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	view, err := s.cfg.Apps.Container(a, t.App)
	for err == nil && t.pending(view.Deployment) && limited.Err() == nil {
		select {
		case <-changed:
			view, err = s.cfg.Apps.Container(a, t.App)
		case <-limited.Done():
		}
	}
	if err != nil {
		return p, err
	}
	p.Next, p.Finished = max(cursor, 1), !t.pending(view.Deployment)
	if told := d.Report; told != nil && told.Number == t.Number {
		if cursor == 0 {
			p.Lines = told.Lines
		}
		if view.Deployment != nil && view.Deployment.Number == t.Number {
			err = s.addLog(a, t.App, told, &p)
		}
	}
	if p.Finished && t.Number != 0 {
		s.conclude(a, t, view.Deployment, &p)
	}
	return p, err
}

// addLog reads one page only, so that an app that floods its log cannot delay the outcome.
func (s *Service) addLog(a auth.Actor, app string, told *report, p *Progress) error {
	position := max(p.Next-1, told.LogPosition)
	entries, next, _, err := s.cfg.Apps.LogsSince(a, app, apps.LogFilter{
		Sources: []state.Process{state.ProcessDocker, state.ProcessTask},
		Least:   state.Info,
	}, position)
	for _, e := range entries {
		if !slices.Contains(told.Earlier, e.Instance) {
			p.Lines = append(p.Lines, "  "+e.Text)
		}
	}
	p.Next = max(position, next) + 1
	return err
}

func (t Task) pending(d *apps.DeploymentView) bool {
	return d != nil && d.Number == t.Number && d.Outcome == state.OutcomePending
}

func (s *Service) conclude(a auth.Actor, t Task, d *apps.DeploymentView, p *Progress) {
	switch {
	case d == nil || d.Number != t.Number:
		p.Failure = "A later deployment has replaced this one. See the app's revisions."
	case d.Outcome == state.OutcomeSucceeded:
		p.Lines = append(p.Lines, prefixed("Warning: ", s.cfg.Deploy.BuildWarnings(a, t.App))...)
		p.Lines = append(p.Lines, fmt.Sprintf("Deployed revision %d.", d.Revision))
	default:
		outlook := "The app is not running."
		if d.Serving != 0 {
			outlook = fmt.Sprintf("The app is running with the code and settings of revision %d.",
				cmp.Or(d.Restored, d.Serving))
		}
		p.Failure = cmp.Or(d.Reason.String(), "The app did not respond.") + " " + outlook
	}
}
