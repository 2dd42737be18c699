package webui

import (
	"time"

	"kiosc/cluster/msg"
	"kiosc/manager/service/site"
)

// shownExceptions is how many exceptions the overview lists.
const shownExceptions = 10

// recoveryPanel is the overview's summary of what is recoverable.
type recoveryPanel struct {
	Summary    msg.Text
	Exceptions []site.RecoveryException
	More       int
}

func (p *overviewPage) addRecovery(r *site.Recovery) {
	if r == nil {
		return
	}
	shown := r.Exceptions[:min(len(r.Exceptions), shownExceptions)]
	p.Recovery = &recoveryPanel{r.Summary(time.Now()), shown, len(r.Exceptions) - len(shown)}
}
