package sharing

import (
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Withdrawal is the error for a visitor of a withdrawn version.
type Withdrawal struct {
	ID string
	At time.Time
	// Title, Name and Reason are empty unless the visitor could open the version.
	Title, Name, Reason string
}

// Text says what has happened, without the title.
func (w *Withdrawal) Text() msg.Text {
	text := msg.New("This version was withdrawn on %s.", msg.Time(w.At.UTC(), time.DateOnly))
	if w.Reason == "" {
		return text
	}
	return msg.Join(" ", text, msg.New("Reason: %s", w.Reason))
}

// Error returns Text in English.
func (w *Withdrawal) Error() string { return w.Text().String() }

// Withdrawal returns nil unless the ID is that of a withdrawn version. The actor may be anonymous.
func (s *Service) Withdrawal(a auth.Actor, id string) (w *Withdrawal, err error) {
	public := s.AllowsPublic()
	err = s.store.View(func(tx *state.Tx) error {
		t, withdrawn, err := tx.Tombstone(id)
		if err != nil || !withdrawn {
			return err
		}
		// Roles do not outlive a project, but administrators and the author of the reason still know the version.
		knows := a.Administers() || a.CanSite(auth.ListContainers) && a.User.Name == t.User ||
			a.Check(tx, t.Project, auth.ViewContainer) == nil
		w = withdrawalOf(&t, knows || t.Public && public && a.AdmittedTo(tx, t.Project))
		return nil
	})
	return w, err
}

// linkWithdrawal returns a Withdrawal for the link of a withdrawn version, or else state.ErrNoLink.
func linkWithdrawal(tx *state.Tx, hash []byte, address string) error {
	l, ok, err := tx.WithdrawnLink(hash)
	if err != nil {
		return err
	} else if !ok {
		return state.ErrNoLink
	}
	t, _, err := tx.Tombstone(l.Container)
	if err != nil {
		return err
	}
	return withdrawalOf(&t, l.Named && auth.Actor{}.From(address).AdmittedTo(tx, t.Project))
}

func withdrawalOf(t *state.Tombstone, detailed bool) *Withdrawal {
	w := &Withdrawal{ID: t.ID, At: t.At}
	if detailed {
		w.Title, w.Name, w.Reason = t.Title, t.Name, t.Reason
	}
	return w
}
