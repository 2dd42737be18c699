package webui

import (
	"io"
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/notation"
	"kiosc/manager/service/sharing"
)

// errKnown is for people whom the app, and those who manage it, would know by name.
var errKnown = fault.New(fault.Conflict, "You are logged in here with an account that can open this app anyway. To "+
	"stay unknown to the people who run it, open the link in a private window of your browser, or log out first.")

// reviewEndedPage is what reviewers see in place of the login, which tells whose site this is.
type reviewEndedPage struct {
	frame
	// Login is where people with an account log in.
	Login string
}

var reviewEndedTemplate = parse("review_ended.html")

// Render writes the page.
func (p reviewEndedPage) Render(w io.Writer) error { return reviewEndedTemplate.Execute(w, p) }

func (ui *UI) reviewEnded(c *fiber.Ctx, next string) reviewEndedPage {
	p := reviewEndedPage{frame: ui.plainFrame(c, "Not open to you")}
	p.Neutral, p.Login = true, "/login/?account=true&next="+url.QueryEscape(next)
	return p
}

// reviews tells whether a page goes to somebody who has a link for a review, or has come by one, and isn't logged in.
func (ui *UI) reviews(c *fiber.Ctx) (found bool) {
	secret, ok := strings.CutPrefix(c.Path(), sharing.LinkPath)
	if ok && sharing.ForReview(notation.LinkSecret(secret)) {
		return true
	}
	c.Request().Header.VisitAllCookie(func(name, value []byte) {
		found = found ||
			strings.HasPrefix(string(name), ui.opts.CookiePrefix+LinkCookie) && sharing.ForReview(string(value))
	})
	if !found {
		return false
	}
	_, err := ui.svc.People.BySession(ui.cookie(c, SessionCookie))
	return err != nil
}
