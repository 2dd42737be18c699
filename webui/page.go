package webui

import (
	"bytes"
	"cmp"
	"embed"
	"encoding/base64"
	"html/template"
	"io"
	"strings"
	"sync"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/locale"
	"kiosc/manager/service/site"
)

//go:embed templates
var templateFiles embed.FS

// A page is a typed thing that knows its template, so that a value which is missing can't go unnoticed.
type page interface {
	Render(w io.Writer) error
}

// templates are a page's in each language, with the frame around them. They are read when somebody first sees the page:
// most commands of the program have no use for any.
type localized map[locale.Language]func() *template.Template

// Execute makes a page in the language of its frame.
func (t localized) Execute(w io.Writer, p interface{ language() locale.Language }) error {
	return t[p.language()]().Execute(w, p)
}

// part makes a part of a page.
func (t localized) part(w io.Writer, l locale.Language, name string, data any) error {
	return t[l]().ExecuteTemplate(w, name, data)
}

func parse(names ...string) localized {
	return eachLanguage(func(l locale.Language) *template.Template {
		return read(template.Must(common[l]().Clone()), l, names...).Lookup("frame.html")
	})
}

func eachLanguage(parse func(locale.Language) *template.Template) localized {
	all := make(localized)
	for _, l := range locale.Languages {
		all[l.Language] = sync.OnceValue(func() *template.Template { return parse(l.Language) })
	}
	return all
}

// common is what each page has a copy of: most of what there is to read for one. The function tr translates a
// msg.Text, and msg builds one.
var common = eachLanguage(func(l locale.Language) *template.Template {
	return read(template.New("").Funcs(template.FuncMap{
		"capital":  capital,
		"icon":     icon,
		"part":     part,
		"language": func() locale.Language { return l },
		"msg":      msg.New,
		"tr":       l.Text,
	}), l, "frame.html", "parts.html", "operation_parts.html")
})

// read adds templates to others, and translates the texts in them.
func read(to *template.Template, l locale.Language, names ...string) *template.Template {
	for _, name := range names {
		source, err := templateFiles.ReadFile("templates/" + name)
		if err != nil {
			panic(err) // the program was built with it
		}
		template.Must(to.New(name).Parse(l.Template(string(source))))
	}
	return to
}

// icon is the address of a picture; empty, and then nothing is shown, where the assets were not built.
func icon(a *assets, name string) string {
	if !a.Built {
		return ""
	}
	return a.Icons + "#" + name
}

// controlsPart is a container's buttons as one place of a page shows them.
type controlsPart struct {
	Controls controls
	Assets   *assets
	Class    string
}

func part(c controls, a *assets, class string) controlsPart { return controlsPart{c, a, class} }

// frame is what every page has around its content.
type frame struct {
	Language locale.Language
	// Title is in that language.
	Title string
	// UserName and CSRF are empty where nobody is logged in.
	UserName, CSRF string
	Nav            []navLink
	// Sidebar is optional.
	Sidebar *sidebar
	// Contributes is false for users who can only open apps.
	Contributes bool
	// Unread is how many notices the user hasn't read.
	Unread  int
	Version string
	// Flash is a message that an earlier page left; nil for none.
	Flash  *flash
	Assets *assets
	// Stale says that what the page shows may be out of date.
	Stale bool
	// Branding is what the institute shows, and Announcements what its administrators say.
	Branding      site.Branding
	Announcements []client.Announcement
	// Neutral leaves out what tells whose site this is, for those who review an app.
	Neutral bool
	// AppsElsewhere is set if apps have other origins than this page.
	AppsElsewhere bool
}

func (f frame) language() locale.Language { return cmp.Or(f.Language, locale.English) }

// frame is that of a page with a title of Kiosc's own.
func (ui *UI) frame(v *request, title msg.Text) frame {
	return ui.frameAbout(v, languageOf(v.Ctx).Text(title))
}

// frameAbout is that of a page whose title is a name, which stays as it is.
func (ui *UI) frameAbout(v *request, name string) frame {
	if v.Actor.App != "" { // who has come by a link has no account and sees no other page
		f := ui.frameFor(v.Ctx, auth.Actor{}, name)
		f.CSRF, f.Neutral = auth.CSRFToken(v.Session), state.CameForReview(v.Actor.User.Name)
		return f
	}
	f := ui.frameFor(v.Ctx, v.Actor, name)
	f.UserName, f.CSRF, f.Flash = v.Actor.User.Name, auth.CSRFToken(v.Session), ui.takeFlash(v.Ctx)
	viewer := ui.audienceOf(v.Actor)
	f.Nav, f.Sidebar, f.Contributes = navFor(v.Path(), viewer), ui.sidebarFor(v), viewer >= contributors
	unread, err := ui.svc.Notices.Unread(v.Actor)
	if err != nil {
		ui.opts.Logger.Error("cannot count notifications", "error", err)
	}
	f.Unread = unread
	return f
}

// plainFrame is frame where nobody is logged in.
func (ui *UI) plainFrame(c *fiber.Ctx, title msg.Text) frame {
	return ui.frameFor(c, auth.Actor{}, languageOf(c).Text(title))
}

// frameFor has what everybody sees.
func (ui *UI) frameFor(c *fiber.Ctx, a auth.Actor, title string) frame {
	announced, err := ui.svc.Notices.Announced(a)
	if err != nil {
		ui.opts.Logger.Error("cannot read announcements", "error", err)
	}
	return frame{Language: languageOf(c), Title: title, Version: ui.opts.Version, Assets: ui.assets,
		Branding: ui.svc.Site.Branding(), Announcements: announced, Stale: ui.svc.Site.Stale(),
		AppsElsewhere: ui.appSources(c) != ""}
}

// render sends a page. It is made whole first, so that a fault in it becomes an error page.
func render(c *fiber.Ctx, status int, p page) error {
	var out bytes.Buffer
	if err := p.Render(&out); err != nil {
		return err
	}
	c.Status(status).Type("html", "utf-8")
	return c.Send(out.Bytes())
}

// flash is a message for the next page that somebody sees.
type flash struct {
	Bad  bool
	Text msg.Text
}

// The cookie with the flash message: it is gone once shown, and after a minute in any case.
const (
	flashCookie  = "kiosc_flash"
	flashSeconds = 60
	maxFlash     = 1000 // bytes

	// The translatable form has its own cookie, because the next page may come from an older manager.
	flashMsgCookie = "kiosc_flash_msg"
	maxFlashMsg    = 2000 // bytes
)

func (ui *UI) setFlash(c *fiber.Ctx, f flash) {
	kind := "+"
	if f.Bad {
		kind = "-"
	}
	text := human.Truncate(f.Text.String(), maxFlash)
	ui.setCookie(c, flashCookie, base64.RawURLEncoding.EncodeToString([]byte(kind+text)), flashSeconds)
	if encoded := f.Text.Encode(); string(encoded) != text && len(encoded) <= maxFlashMsg {
		ui.setCookie(c, flashMsgCookie, base64.RawURLEncoding.EncodeToString(encoded), flashSeconds)
	}
}

func (ui *UI) takeFlash(c *fiber.Ctx) *flash {
	value := ui.cookie(c, flashCookie)
	if value == "" {
		return nil
	}
	ui.setCookie(c, flashCookie, "", -1)
	raw, err := base64.RawURLEncoding.DecodeString(value)
	if err != nil || len(raw) < 2 || len(raw) > maxFlash+1 {
		return nil
	}
	encoded, _ := base64.RawURLEncoding.DecodeString(ui.cookie(c, flashMsgCookie)) // Stored ignores a damaged one
	if len(encoded) > 0 {
		ui.setCookie(c, flashMsgCookie, "", -1)
	}
	text := msg.Stored(strings.ToValidUTF8(string(raw[1:]), ""), msg.Decode(encoded[:min(len(encoded), maxFlashMsg)]))
	return &flash{Bad: raw[0] == '-', Text: text}
}
