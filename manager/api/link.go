package api

import (
	"cmp"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/service/sharing"
)

func (a *API) registerLinks(api fiber.Router) {
	a.route(api, "/links/:container<guid>", containerMedia,
		methods{fiber.MethodGet: a.listLinks, fiber.MethodHead: a.listLinks, fiber.MethodPost: a.createLink}).
		get(about{
			summary: "List the links by which people without an account can open a container's app",
			right:   auth.ShareApp,
			out:     []linkJSON{},
		}).
		post(about{
			summary: "Make a link by which people without an account can open a container's app",
			right:   auth.ShareApp,
			in:      linkInput{},
			needs:   []string{"label", "days"},
			out:     linkJSON{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/links/:container<guid>/:link<guid>", containerMedia, methods{fiber.MethodDelete: a.revokeLink}).
		del(about{
			summary: "Revoke a link, and disconnect whoever uses the app by it",
			right:   auth.ShareApp,
			status:  fiber.StatusNoContent,
		})
}

// linkJSON is a link to an app.
type linkJSON struct {
	UUID        string  `json:"sodar_uuid"`
	Container   string  `json:"container"`
	Label       string  `json:"label"`  // for whom it is
	Review      bool    `json:"review"` // neither side learns who the other is
	Terms       string  `json:"terms"`  // visitors have to accept them
	Issuer      string  `json:"issuer"`
	Password    bool    `json:"has_password"`
	Visitors    int     `json:"visitors"`
	MaxVisitors int     `json:"max_visitors"`
	DateCreated string  `json:"date_created"`
	DateExpire  string  `json:"date_expire"`
	DateUsed    *string `json:"date_last_use"`
	// Visits are those of a review that began on each day before today.
	Visits []dayVisitsJSON `json:"visits"`
	// Link is in the answer to the request that made it, and nowhere else.
	Link string `json:"link,omitempty"`
}

// dayVisitsJSON is how many visits began on a day in UTC.
type dayVisitsJSON struct {
	Date   string `json:"date"`
	Visits int    `json:"visits"`
}

// linkInput is what a request says of a link.
type linkInput struct {
	Label       string `json:"label"`
	Review      bool   `json:"review"`
	Terms       string `json:"terms"`
	Days        int    `json:"days"`
	MaxVisitors int    `json:"max_visitors"`
	Password    string `json:"password"`
}

func linkOf(l sharing.LinkView) linkJSON {
	out := linkJSON{
		UUID:        l.ID,
		Container:   l.Container,
		Label:       l.Label,
		Review:      l.Review,
		Terms:       l.Terms,
		Issuer:      l.Issuer,
		Password:    l.PasswordHash != "",
		Visitors:    l.Visitors,
		MaxVisitors: l.MaxVisitors,
		DateCreated: dateText(l.CreatedAt),
		DateExpire:  dateText(l.ExpiresAt),
		Visits:      []dayVisitsJSON{},
	}
	for _, day := range l.Link.Visits {
		out.Visits = append(out.Visits, dayVisitsJSON{Date: day.Day, Visits: day.Visits})
	}
	if !l.UsedAt.IsZero() {
		out.DateUsed = orNull(dateText(l.UsedAt))
	}
	return out
}

func (a *API) listLinks(c *fiber.Ctx, actor auth.Actor) error {
	links, err := a.service.Sharing.Links(actor, id(c, "container"))
	if err != nil {
		return err
	}
	out := []linkJSON{}
	for _, l := range links {
		out = append(out, linkOf(l))
	}
	return render(c, fiber.StatusOK, out)
}

func (a *API) createLink(c *fiber.Ctx, actor auth.Actor) error {
	in, err := read(c, func(in *input) sharing.LinkInput {
		l := sharing.LinkInput{Label: in.text("label"), Password: in.nullableText("password"),
			MaxVisitors: sharing.DefaultLinkVisitors, Terms: in.nullableText("terms")}
		in.value("review", &l.Review, "Must be a valid boolean.")
		in.value("days", &l.Days, "A valid integer is required.")
		in.value("max_visitors", &l.MaxVisitors, "A valid integer is required.")
		return l
	}, "label", "days")
	if err != nil {
		return err
	}
	l, secret, err := a.service.Sharing.CreateLink(c.UserContext(), actor, id(c, "container"), in)
	if err != nil {
		return err
	}
	out := linkOf(sharing.LinkView{Link: l})
	out.Link = cmp.Or(a.opts.Site, c.BaseURL()) + sharing.LinkPath + secret
	return render(c, fiber.StatusCreated, out)
}

func (a *API) revokeLink(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Sharing.RevokeLink(c.UserContext(), actor, id(c, "container"), id(c, "link")))
}
