package webui

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
)

// formerCookie proves whose pages a browser may have open: those of its latest login, and of the one before. Each proof
// is a user ID, sealed for the CSRF token of that login. Apps on Kiosc's origin can set any cookie, but cannot get a
// proof for their visitor.
const formerCookie = "kiosc_former"

// draftLife is how long after the end of its session an open form can still be submitted.
const draftLife = 30 * 24 * time.Hour

// noteLogin adds the proof for a login. It outlives the session cookie, which expires with the login.
func (ui *UI) noteLogin(c *fiber.Ctx, session, user string) error {
	token := auth.CSRFToken(session)
	if ui.userOfToken(c, token) != "" {
		return nil
	}
	proofs, err := ui.svc.People.Keep([]byte(user), token)
	if previous, _, _ := strings.Cut(ui.cookie(c, formerCookie), "."); previous != "" && len(previous) <= 2*len(proofs) {
		proofs += "." + previous
	}
	ui.setCookie(c, formerCookie, proofs, int((ui.svc.People.SessionLife() + draftLife).Seconds()))
	return err
}

// userOfToken returns the ID of the user whose pages have a CSRF token, or "" if the browser has no proof of that.
func (ui *UI) userOfToken(c *fiber.Ctx, token string) string {
	for _, proof := range strings.SplitN(ui.cookie(c, formerCookie), ".", 2) {
		if user, ok := ui.svc.People.Kept(proof, token); ok {
			return string(user)
		}
	}
	return ""
}

// keptForm is a form that was sent after its sender's login had ended. It goes along with the next login, sealed and in
// the browser alone, and is offered only to the same user.
type keptForm struct {
	User   string
	Action string
	Fields []option // by name and value
}

// keepForm takes over the form of a request, if a page of a login that has ended has made it: an app could otherwise
// have its visitor send a form of its own. Forms with passwords are not kept, nor those that have nothing to lose.
func (ui *UI) keepForm(c *fiber.Ctx) *keptForm {
	values, err := url.ParseQuery(string(c.Request().Body()))
	action, user := localPath(c.OriginalURL(), ""), ui.userOfToken(c, values.Get("csrf_token"))
	if err != nil || action == "" || user == "" || c.Method() != fiber.MethodPost ||
		!strings.HasPrefix(c.Get(fiber.HeaderContentType), fiber.MIMEApplicationForm) {
		return nil
	}
	kept := &keptForm{User: user, Action: action}
	for name, list := range values {
		for _, value := range list {
			if value != "" && strings.Contains(name, "password") {
				return nil
			}
			if name != "csrf_token" {
				kept.Fields = append(kept.Fields, option{name, msg.Verbatim(value)})
			}
		}
	}
	slices.SortStableFunc(kept.Fields, func(a, b option) int { return strings.Compare(a.Value, b.Value) })
	if len(kept.Fields) == 0 {
		return nil
	}
	return kept
}

// afterLogin answers a form that can't count any more because its sender's login has ended: with the login, or where
// there is a new one already, with the question whether to send it.
func (ui *UI) afterLogin(c *fiber.Ctx, refused error) (answered bool, err error) {
	missing := fault.CodeOf(refused) == fault.Unauthenticated
	if wantsJSON(c) || !missing && !errors.Is(refused, errStalePage) {
		return false, nil
	}
	kept := ui.keepForm(c)
	switch {
	case kept != nil && !missing:
		if v, err := ui.loggedIn(c); err == nil && v.Actor.User.ID == kept.User {
			return true, ui.resume(c, v.Session, ui.returnTo(c), kept)
		}
	case kept != nil:
		p := ui.loginPage(c, "", ui.returnTo(c), "Your session has expired. Log in again to continue. "+
			"Your input was kept.")
		if p.Kept, err = ui.seal(kept, p.browser); err != nil {
			return true, err
		}
		return true, render(c, fiber.StatusOK, p)
	case missing:
		return true, c.Redirect("/login/?next=" + url.QueryEscape(ui.returnTo(c)))
	}
	return false, nil
}

func (ui *UI) seal(kept *keptForm, browser string) (string, error) {
	raw, err := json.Marshal(kept)
	if err != nil {
		return "", fmt.Errorf("keeping a form: %w", err)
	}
	return ui.svc.People.Keep(raw, browser)
}

// keptField is the form, sealed, that a login brings along; empty for none.
func keptField(c *fiber.Ctx) string { return string(c.Request().PostArgs().Peek("kept")) }

// keptBy is the user's form that a login has brought along; nil for none.
func (ui *UI) keptBy(c *fiber.Ctx, user string) *keptForm {
	raw, ok := ui.svc.People.Kept(keptField(c), ui.cookie(c, loginCookie))
	kept := new(keptForm)
	if !ok || json.Unmarshal(raw, kept) != nil || kept.User != user {
		return nil
	}
	return kept
}

type resumePage struct {
	frame
	Kept *keptForm
	// Back is the page that had the form.
	Back string
}

var resumeTemplate = parse("resume.html")

// Render writes the page.
func (p resumePage) Render(w io.Writer) error { return resumeTemplate.Execute(w, p) }

// resume offers to send a kept form with the new session. Nothing is sent without a click.
func (ui *UI) resume(c *fiber.Ctx, session, back string, kept *keptForm) error {
	p := resumePage{frame: ui.plainFrame(c, "Continue"), Kept: kept, Back: back}
	p.CSRF = auth.CSRFToken(session)
	return render(c, fiber.StatusOK, p)
}

// resumeKept is for those who come back from an OpenID provider, to which no form can go along: the page's script has
// kept it in the tab.
func (ui *UI) resumeKept(c *fiber.Ctx) error {
	back := ui.returnTo(c)
	v, err := ui.loggedIn(c)
	if err != nil {
		return render(c, fiber.StatusOK, ui.loginPage(c, "", back, ""))
	}
	if kept := ui.keptBy(c, v.Actor.User.ID); kept != nil {
		return ui.resume(c, v.Session, back, kept)
	}
	return c.Redirect(back)
}
