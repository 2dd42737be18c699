package notices

import (
	"context"
	"crypto/rand"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/external/mail"
	"kiosc/manager/locale"
	"kiosc/manager/service/timeline"
)

// codeLength gives a confirmation code 60 bits, so guessing needs no limit.
const codeLength = 12

// Delivery says whether and where a user gets notifications by email.
type Delivery struct {
	// Server means that the site has a mail server.
	Server bool
	// To is the address that notifications go to; empty if the user has no valid one.
	To string
	// Unconfirmed is the address that the user has entered or was invited with, and AwaitsCode means that a valid code
	// was sent to it.
	Unconfirmed string
	AwaitsCode  bool
}

// Delivery returns the actor's own.
func (s *Service) Delivery(a auth.Actor) (d Delivery, err error) {
	if !a.Within("", auth.ViewNotices) {
		return d, auth.ErrScope
	}
	d.Server = s.cfg.Mail != nil
	err = s.cfg.Store.View(func(tx *state.Tx) error {
		claim, err := tx.EmailClaimOf(a.User.ID)
		if err != nil {
			return err
		}
		d.Unconfirmed, d.AwaitsCode = claim.Address, claim.AwaitsCode(time.Now())
		if d.To, err = tx.NoticeAddress(&a.User); mail.CheckAddress(d.To) != nil {
			d.To = ""
		}
		return err
	})
	return d, err
}

// EnterAddress stores an address as unconfirmed, and emails it a code for ConfirmAddress if the site has a mail server.
// An empty text removes the actor's address.
func (s *Service) EnterAddress(ctx context.Context, a auth.Actor, text string) (sent bool, err error) {
	if err := a.CheckOwn(auth.ManageAccount); err != nil {
		return false, err
	}
	c := &state.EmailEntered{User: a.User.ID, Email: strings.TrimSpace(text), At: timeline.Now()}
	if c.Email != "" && c.Email != a.User.Email {
		if c.Email, err = notation.Email(text); err != nil || mail.CheckAddress(c.Email) != nil {
			return false, fault.Field("email", "Enter a valid email address, such as ana@example.org.")
		}
	}
	code := rand.Text()[:codeLength]
	if s.cfg.Mail != nil && c.Email != "" && c.Email != a.User.Email {
		c.Hash = auth.HashSecret(code)
	}
	e := timeline.NewEvent(a, timeline.AppUsers, "", "email_change", "{user} changed their email address",
		timeline.UserObject(a.User))
	e.Extra = map[string]string{"email": c.Email}
	if _, err := timeline.Act[any](ctx, s.cfg.Timeline, c, e); err != nil || c.Hash == nil {
		return false, err
	}
	if s.cfg.Mail.Send(ctx, codeMail(locale.Choose(a.User.Language, ""), c.Email, code, s.cfg.Address)) != nil {
		return false, fault.Field("email", "The mail server did not accept the email with the confirmation code. "+
			"Check the address, or try again later.")
	}
	return true, nil
}

// codeMail goes to an address that anybody can have entered, so it contains no text that a user has chosen.
func codeMail(in locale.Language, to, code, site string) mail.Message {
	text := in.Text("To confirm this email address, enter the following code on your Account page in Kiosc within "+
		"24 hours:") + "\n\n" + code + "\n\n"
	if site != "" {
		text += site + "/account/\n\n"
	}
	text += in.Text("If you did not request this code, ignore this email and do not share the code.") + "\n"
	return mail.Message{To: to, Subject: in.Text("Confirm your email address"), Text: text}
}

// ConfirmAddress makes the unconfirmed address that of the actor's account.
func (s *Service) ConfirmAddress(ctx context.Context, a auth.Actor, code string) error {
	if err := a.CheckOwn(auth.ManageAccount); err != nil {
		return err
	}
	hash := auth.HashSecret(strings.ToUpper(notation.Trim(code)))
	_, err := timeline.Act[any](ctx, s.cfg.Timeline,
		&state.EmailConfirmed{User: a.User.ID, Hash: hash, At: timeline.Now()},
		timeline.NewEvent(a, timeline.AppUsers, "", "email_confirm", "{user} confirmed their email address",
			timeline.UserObject(a.User)))
	return err
}
