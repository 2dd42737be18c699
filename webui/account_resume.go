package webui

import (
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
)

// formerCookie has the CSRF token of the browser's login before the present one, or before none: its pages may still be
// open, and their forms are kept, too.
const formerCookie = "kiosc_former"

// noteFormer remembers a login that ends in this browser.
func (ui *UI) noteFormer(c *fiber.Ctx, session string) {
	if session != "" {
		ui.setCookie(c, formerCookie, auth.CSRFToken(session), 0)
	}
}

// keptForm is a form that was sent after its sender's login had ended. It goes along with the next login, sealed and in
// the browser alone, and is sent again by whoever has logged in.
type keptForm struct {
	Action string
	Fields []option // by name and value
}

// keepForm takes over the form of a request, if a page of a login that has ended has made it: an app could otherwise
// have its visitor send a form of its own. Forms with passwords are not kept, nor those that have nothing to lose.
func (ui *UI) keepForm(c *fiber.Ctx) *keptForm {
	values, err := url.ParseQuery(string(c.Request().Body()))
	action, token := localPath(c.OriginalURL(), ""), values.Get("csrf_token")
	former := ui.cookie(c, formerCookie)
	switch {
	case err != nil, action == "", c.Method() != fiber.MethodPost,
		!strings.HasPrefix(c.Get(fiber.HeaderContentType), fiber.MIMEApplicationForm),
		!auth.CheckCSRF(ui.cookie(c, SessionCookie), token) &&
			(former == "" || subtle.ConstantTimeCompare([]byte(former), []byte(token)) == 0):
		return nil
	}
	kept := &keptForm{Action: action}
	for name, list := range values {
		if strings.Contains(name, "password") {
			return nil
		}
		for _, value := range list {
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
		if v, err := ui.loggedIn(c); err == nil {
			return true, ui.resume(c, v.Session, ui.returnTo(c), kept)
		}
	case kept != nil:
		p := ui.loginPage(c, "", ui.returnTo(c), "Your login has ended. Log in again to go on; what you "+
			"entered is kept.")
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

// keptBy is the form that a login has brought along; nil for none.
func (ui *UI) keptBy(c *fiber.Ctx) *keptForm {
	raw, ok := ui.svc.People.Kept(keptField(c), ui.cookie(c, loginCookie))
	kept := new(keptForm)
	if !ok || json.Unmarshal(raw, kept) != nil {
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

// resume offers to send a kept form with the new session. Nothing is sent without a click: the form may be another
// person's.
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
	if kept := ui.keptBy(c); kept != nil {
		return ui.resume(c, v.Session, back, kept)
	}
	return c.Redirect(back)
}
