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
var errKnown = fault.New(fault.Conflict, "You are logged in with an account that has access to this app. To stay "+
	"anonymous, open the link in a private browser window, or log out first.")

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
	p := reviewEndedPage{frame: ui.plainFrame(c, "Link required")}
	p.Neutral, p.Login = true, "/login/?account=true&next="+url.QueryEscape(next)
	return p
}

// reviews reports whether a page may go to a reviewer who is not logged in: one with a review link or its cookie, or
// anyone who asks for an app under review.
func (ui *UI) reviews(c *fiber.Ctx) (found bool) {
	rest, ok := strings.CutPrefix(c.Path(), sharing.LinkPath)
	secret, _, _ := strings.Cut(rest, "/")
	if ok && sharing.ForReview(notation.LinkSecret(secret)) {
		return true
	}
	c.Request().Header.VisitAllCookie(func(name, value []byte) {
		found = found ||
			strings.HasPrefix(string(name), ui.opts.CookiePrefix+LinkCookie) && sharing.ForReview(string(value))
	})
	for _, target := range []string{c.Path(), c.Query("next")} {
		found = found || ui.underReview(target)
	}
	if !found {
		return false
	}
	_, err := ui.svc.People.BySession(ui.cookie(c, SessionCookie))
	return err != nil
}

// underReview reports whether a URL belongs to an app that reviewers may have bookmarked.
func (ui *UI) underReview(target string) bool {
	app := proxied.FindStringSubmatch(target)
	return app != nil && ui.svc.Sharing.ExpectsReviewers(app[1])
}
