package webui

import (
	"cmp"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/manager/service/people"
)

func (ui *UI) registerTokens(app *fiber.App) {
	ui.registerDeviceLogin(app)
	app.Get("/tokens/", ui.page(ui.tokens))
	app.Get("/tokens/create", ui.page(ui.showCreateToken))
	app.Post("/tokens/create", ui.page(ui.createToken))
	app.Post("/tokens/delete/:token", ui.page(ui.deleteToken))
	app.Get("/tokens/delete/:token", ui.page(ui.buttonOn("/tokens/")))
}

// tokenRow is an API token as the list shows it.
type tokenRow struct {
	ID, Name string
	Created  when
	Scope    msg.Text // with the project, where it is for one
	// Expires is empty for a token that doesn't.
	Expires when
	Expired bool
	Used    when // empty for never
}

type tokensPage struct {
	frame
	// Docs says that there is a page about the REST API.
	Docs   bool
	Tokens []tokenRow
}

type tokenFormPage struct {
	frame
	Label, TTL, Scope, Project field
	Error                      msg.Text
}

// tokenShownPage is the only page that ever has a token's secret.
type tokenShownPage struct {
	frame
	Secret string
}

var (
	tokensTemplate     = parse("tokens.html")
	tokenFormTemplate  = parse("token_form.html")
	tokenShownTemplate = parse("token_shown.html")
)

// Render writes the page.
func (p tokensPage) Render(w io.Writer) error { return tokensTemplate.Execute(w, p) }

// Render writes the page.
func (p tokenFormPage) Render(w io.Writer) error { return tokenFormTemplate.Execute(w, p) }

// Render writes the page.
func (p tokenShownPage) Render(w io.Writer) error { return tokenShownTemplate.Execute(w, p) }

func (ui *UI) tokens(v *request) error {
	tokens, err := ui.svc.People.Tokens(v.Actor)
	if err != nil {
		return err
	}
	slices.SortStableFunc(tokens, func(a, b state.Token) int {
		return cmp.Or(b.CreatedAt.Compare(a.CreatedAt), cmp.Compare(a.ID, b.ID))
	})
	projects, err := ui.svc.Projects.Entries(v.Actor)
	if err != nil {
		return err
	}
	titles := make(map[string]string)
	for _, p := range projects {
		titles[p.ID] = p.Title
	}
	p := tokensPage{frame: ui.frame(v, "API tokens"), Docs: ui.opts.OpenAPI != nil}
	for _, t := range tokens {
		p.Tokens = append(p.Tokens, tokenRow{
			ID:      t.ID,
			Name:    t.Name,
			Scope:   scopeText(t, titles),
			Created: ui.date(t.CreatedAt),
			Used:    ui.date(t.UsedAt),
			Expires: ui.date(t.ExpiresAt),
			Expired: !t.ExpiresAt.IsZero() && t.ExpiresAt.Before(time.Now()),
		})
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// scopeText tells what a token is for.
func scopeText(t state.Token, titles map[string]string) msg.Text {
	scope := cmp.Or(msg.Enum(t.Scope), msg.Enum(state.ScopeAll))
	switch title := titles[t.Project]; {
	case t.Project == "":
		return scope
	case title == "":
		return msg.New("%s, in a project that you cannot access", scope)
	default:
		return msg.New("%s, in %s", scope, title)
	}
}

// scopeLabels are the choices of a token's scope.
var scopeLabels = []option{
	{string(state.ScopeAll), "all: all of your permissions"},
	{string(state.ScopeOperate), "operate: read access, plus opening, starting and stopping apps"},
	{string(state.ScopeRead), "read: view apps and logs"},
}

// tokenForm has what was entered.
func (ui *UI) tokenForm(v *request, entered func(name, otherwise string) string) (tokenFormPage, error) {
	projects, err := ui.svc.Projects.Entries(v.Actor)
	if err != nil {
		return tokenFormPage{}, err
	}
	of := []option{{"", "all projects"}}
	for _, p := range projects {
		of = append(of, option{p.ID, msg.Verbatim(p.Title)})
	}
	return tokenFormPage{
		frame: ui.frame(v, "Create API token"),
		Label: field{
			Name:  "label",
			Label: "Label",
			Value: entered("label", ""),
			Help:  "Optional name that identifies the token.",
		},
		TTL: field{Name: "ttl", Label: "Expires after (hours)", Value: entered("ttl", "0"), Kind: "number",
			Help: "Enter 0 for a token that never expires."},
		Scope: field{
			Name:    "scope",
			Label:   "Scope",
			Value:   entered("scope", string(state.ScopeAll)),
			Kind:    "select",
			Options: scopeLabels,
			Help:    "Choose the smallest scope that your script needs.",
		},
		Project: field{Name: "project", Label: "Project", Value: entered("project", ""), Kind: "select", Names: true,
			Options: of},
	}, nil
}

func (ui *UI) showCreateToken(v *request) error {
	p, err := ui.tokenForm(v, func(_, otherwise string) string { return otherwise })
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// maxHours is the longest life of a token that time.Duration can hold.
const maxHours = int(math.MaxInt64 / time.Hour)

func (ui *UI) createToken(v *request) error {
	p, err := ui.tokenForm(v, func(name, _ string) string { return strings.TrimSpace(v.FormValue(name)) })
	if err != nil {
		return err
	}
	hours, err := notation.Count(p.TTL.Value, time.Hour)
	if err != nil || hours > maxHours || hours < -maxHours {
		p.TTL.Errors = []msg.Text{"A valid integer is required."}
		p.Error = fault.CorrectFields
		return render(v.Ctx, fiber.StatusBadRequest, p)
	}
	secret, _, err := ui.svc.People.CreateToken(v.UserContext(), v.Actor,
		people.TokenInput{Name: p.Label.Value, Life: time.Duration(hours) * time.Hour,
			Scope: state.Scope(p.Scope.Value), Project: p.Project.Value})
	if err != nil {
		status, fields, message, show := formError(v.Ctx, err)
		if !show {
			return err
		}
		p.Label.Errors, p.TTL.Errors, p.Scope.Errors, p.Project.Errors = fields["label"], fields["ttl"],
			fields["scope"], fields["project"]
		p.Error = message
		return render(v.Ctx, status, p)
	}
	return render(v.Ctx, fiber.StatusOK, tokenShownPage{ui.frame(v, "Your new API token"), secret})
}

func (ui *UI) deleteToken(v *request) error {
	token, err := id(v.Ctx, "token")
	if err != nil {
		return err
	}
	if err := ui.svc.People.DeleteToken(v.UserContext(), v.Actor, token); err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: "API token deleted."})
	return v.Redirect("/tokens/")
}
