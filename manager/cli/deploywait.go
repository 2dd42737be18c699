package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/human"
	"kiosc/manager/client"
)

// follower prints the progress of a deployment until its outcome is known.
type follower struct {
	*deployment
	// earlier are the instances that ran before. Their output, such as an access log, is not progress.
	earlier       map[string]bool
	position      uint64
	step, problem string
	printedAt     time.Time
}

// newFollower must be called before the deployment begins.
func (d *deployment) newFollower(ctx context.Context, preview client.Deployment) *follower {
	f := &follower{deployment: d, earlier: make(map[string]bool)}
	if preview.Container != nil && preview.Changed {
		instances, _ := d.Instances(ctx, *preview.Container) // without them, there is just more output
		for _, in := range instances {
			f.earlier[in.UUID] = true
		}
	}
	return f
}

// pauseAfter keeps the delay of polling below a twentieth of the time that a deployment takes.
func pauseAfter(elapsed time.Duration) time.Duration {
	return min(max(elapsed/20, 10*time.Millisecond), longestPause/2)
}

func (f *follower) await(ctx context.Context, done client.Deployment) error {
	id, began := *done.Container, time.Now()
	f.position, f.printedAt = done.LogPosition, began
	for {
		var now client.Container
		err := f.retry(ctx, func() (err error) {
			if err = f.printLog(ctx, id); err == nil {
				now, err = f.Container(ctx, id)
			}
			return err
		})
		status := cmp.Or(now.Deployment, new(client.DeploymentStatus))
		switch {
		case client.IsNotFound(err) && time.Since(began) > replicationDelay:
			return errors.New("the app was deleted during the deployment")
		case client.IsNotFound(err):
		case err != nil:
			return f.abandoned(id, err)
		case status.Number > *done.Number:
			return fmt.Errorf("a later deployment has replaced this one\n  See \"kiosc app history %s\"", id)
		case status.Number < *done.Number:
		case status.Outcome == client.OutcomeSucceeded:
			fmt.Fprintf(f.log, "Deployed revision %d in %s.\n", status.Revision, human.Took(time.Since(began)))
			return nil
		case status.Outcome == client.OutcomeFailed:
			return deploymentFailure(id, status)
		default:
			f.printStatus(now)
		}
		if backoff.Sleep(ctx, pauseAfter(time.Since(began))) != nil {
			return f.abandoned(id, interrupted(ctx))
		}
	}
}

// replicationDelay is how long another manager behind the same URL may not know a new container.
const replicationDelay = 2 * time.Second

func (f *follower) abandoned(id string, cause error) error {
	if f.step != "" {
		cause = fmt.Errorf("%w (%s)", cause, f.step)
	}
	return fmt.Errorf("%w\nThe deployment continues, and is undone if it fails. Repeat the command to wait for it, or "+
		"see \"kiosc app show %s\"", cause, id)
}

// logHead precedes the text of a log line: time, level, user, source and instance.
var logHead = regexp.MustCompile(`^\[[^\]]*\] \(\w+\) `)

// printLog prints the installation's and the new instances' output. It reads one page, so that an app that floods its
// log cannot delay the outcome.
func (f *follower) printLog(ctx context.Context, id string) error {
	page, err := f.LogAfter(ctx, id, client.LogFilter{Source: "docker,task", Level: "info"}, f.position)
	if err != nil {
		return err
	}
	for i, line := range page.Lines {
		line = logHead.ReplaceAllString(line, "")
		if i < len(page.Instances) && page.Instances[i] != "" {
			if _, line, _ = strings.Cut(line, " | "); f.earlier[page.Instances[i]] {
				continue
			}
		}
		fmt.Fprintln(f.log, "  "+line)
		f.printedAt = time.Now()
	}
	f.position = max(f.position, page.Next)
	return nil
}

// printStatus names the step only while the log is silent.
func (f *follower) printStatus(now client.Container) {
	if step := plain(orEmpty(now.Step)); step != "" && step != f.step && time.Since(f.printedAt) >= pushProgressEvery {
		f.step, f.printedAt = step, time.Now()
		fmt.Fprintln(f.log, step)
	}
	if problem := orEmpty(now.PortProblem); problem != "" && problem != f.problem {
		f.problem = problem
		f.warn(problem)
	}
}

// shortLog is the number of lines after which the cause is repeated, so that it stays in view.
const shortLog = 5

func deploymentFailure(id string, status *client.DeploymentStatus) error {
	var text strings.Builder
	fmt.Fprintf(&text, "the deployment failed: %s\n", cmp.Or(plain(orEmpty(status.Reason)), "the app did not respond."))
	if len(status.Log) > 0 {
		lines := strings.Join(status.Log, "\n  ")
		fmt.Fprintf(&text, "\nLast log lines of revision %d:\n  %s\n\n", status.Revision, lines)
	}
	if len(status.Log) > shortLog && status.Reason != nil {
		fmt.Fprintf(&text, "Cause: %s\n", plain(*status.Reason))
	}
	switch {
	case status.Serving != nil && status.Restored != nil:
		fmt.Fprintf(&text, "The app is running with the code and settings of revision %d.", *status.Restored)
	case status.Serving != nil:
		fmt.Fprintf(&text, "The app is running revision %d.", *status.Serving)
	case status.Restored != nil:
		fmt.Fprintf(&text, "Revision %d was restored, and the app is not running.", *status.Restored)
	default:
		text.WriteString("The app is not running.")
	}
	fmt.Fprintf(&text, " For the full log, run \"kiosc app logs %s\".", id)
	return errors.New(text.String())
}
