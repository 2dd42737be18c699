package apps

import (
	"cmp"
	"time"

	"kiosc/cluster/appcheck"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

const (
	deploymentLogLines = 30
	maxDeploymentLine  = 2 << 10 // bytes
)

// DeploymentView is a container's latest deployment as an actor sees it.
type DeploymentView struct {
	Number  uint64
	Outcome state.Outcome
	At      time.Time
	// Revision is the deployed one, Restored the one that was copied after a failure, and Serving the one that new
	// requests reach. The last two are 0 for none.
	Revision, Restored, Serving uint64
	// Current means that the settings have not changed since the deployment ended.
	Current bool
	// Reason and Log explain a failure to users who may read the log. Only Service.Container fills Log.
	Reason msg.Text
	Log    []string
}

func (v *ContainerView) addDeployment(pool []state.Instance) {
	d := &v.Container.Deployment
	if d.Number == 0 || v.InPool() {
		return
	}
	v.Deployment = &DeploymentView{
		Number:   d.Number,
		Outcome:  d.Outcome,
		At:       d.At,
		Revision: d.Revision,
		Restored: d.Restored,
		Serving:  v.Container.ServingRevision(pool),
		Current:  d.Current(v.Revision),
	}
	switch {
	case !v.Rights[auth.ViewLogs]:
	case d.Outcome == state.OutcomeFailed:
		v.Deployment.Reason = d.Reason
	case d.Failing():
		v.Step, v.Percent = "Undoing the failed deployment", -1
	case d.Outcome == state.OutcomePending && v.Step == "":
		v.Step, v.Percent = cmp.Or(d.Reason, "Waiting for the app to respond"), -1
	}
}

func (d *DeploymentView) readLog(tx *state.Tx, c *state.Container) error {
	if d == nil {
		return nil
	}
	lines, err := tx.DeploymentLog(c, appcheck.OutputLines)
	var output []string
	for _, line := range lines {
		output = append(output, human.Truncate(plain(line.Text, false), maxDeploymentLine))
	}
	d.Log = output[max(0, len(output)-deploymentLogLines):]
	if state.OutputExplains(d.Reason) {
		d.Reason = appcheck.Explain(d.Reason, output, nil) // it quotes the log to those who may read it
	}
	return err
}
