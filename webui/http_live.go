package webui

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"html/template"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/locale"
	"kiosc/manager/service/apps"
)

// followPrefix begins the address of a page's events; the rest is the page's own address.
const followPrefix = "/follow"

// piece is a part of a page that follows the state, with the template that makes it.
type piece struct {
	key, template string
	data          any
}

// liveContent is what a page shows, without its frame.
type liveContent interface {
	// pieces are what follows the state: the rows of a list in their order, by the ids of what they show, and other
	// parts by name. No piece has the CSRF token: scripts get these.
	pieces() (from localized, rows, parts []piece)
}

// moving is content that may change without the state, such as how far a start is.
type moving interface {
	moves() bool
}

// aboutHosts marks content with figures that Docker hosts report outside of the state, such as free disk space.
type aboutHosts interface{ showsHosts() }

// lister makes the content of a page for an actor. It keeps nothing of the request that named the page.
type lister func(a auth.Actor) (liveContent, error)

// change is what the page's script is sent.
type change struct {
	// Order are the keys of all rows.
	Order []string `json:"order"`
	// Rows and Parts are the HTML of those that have changed.
	Rows  map[string]string `json:"rows"`
	Parts map[string]string `json:"parts"`
}

// drawn is liveContent as HTML.
type drawn struct {
	change
	// sums are hashes of the pieces, and all is one of everything.
	sums map[string]uint64
	all  string
}

func drawContent(l locale.Language, c liveContent) (d drawn, err error) {
	from, rows, parts := c.pieces()
	d.Order = make([]string, 0, len(rows)) // a list without rows is [] for scripts, not null
	d.Rows, d.Parts, d.sums = make(map[string]string), make(map[string]string), make(map[string]uint64)
	whole := fnv.New64a()
	var out bytes.Buffer
	add := func(to map[string]string, p piece) error {
		out.Reset()
		if err := from.part(&out, l, p.template, p.data); err != nil {
			return fmt.Errorf("making a part of a page: %w", err)
		}
		to[p.key] = out.String()
		sum := fnv.New64a()
		sum.Write(out.Bytes())
		d.sums[p.key] = sum.Sum64()
		fmt.Fprintf(whole, "%s %d\n", p.key, sum.Sum64())
		return nil
	}
	for _, row := range rows {
		d.Order = append(d.Order, row.key)
		if err := add(d.Rows, row); err != nil {
			return d, err
		}
	}
	for _, part := range parts {
		if err := add(d.Parts, part); err != nil {
			return d, err
		}
	}
	d.all = strconv.FormatUint(whole.Sum64(), 36)
	return d, nil
}

// followed tells a page's script where its events are, and what the page has already.
type followed struct {
	Address, Seen string
	// Rows are those of the page's list: they were made to know Seen.
	Rows []template.HTML
}

func followedBy(v *request, c liveContent) (followed, error) {
	d, err := drawContent(languageOf(v.Ctx), c)
	f := followed{Address: followPrefix + strings.Clone(v.OriginalURL()), Seen: d.all}
	for _, key := range d.Order {
		f.Rows = append(f.Rows, template.HTML(d.Rows[key])) // a template has made it
	}
	return f, err
}

// registerFollowed adds the events of the page at a path.
func (ui *UI) registerFollowed(app *fiber.App, path string, list func(v *request) (lister, error)) {
	app.Get(followPrefix+path, ui.data(func(v *request) error {
		make, err := list(v)
		if err != nil {
			return err
		}
		content, err := make(v.Actor)
		if err != nil {
			return err
		}
		seen := v.Get("Last-Event-ID")
		if seen == "" {
			seen = v.Query("seen")
		}
		return ui.follow(v, &pageSource{make: make, shows: subjectOf(v, content), seen: strings.Clone(seen)})
	}))
}

// subjectOf narrows a page's watch to the project or container in its URL.
func subjectOf(v *request, c liveContent) apps.Subject {
	// The lister has rejected an invalid ID, and a missing one stays empty.
	project, _ := id(v.Ctx, "project")
	container, _ := id(v.Ctx, "container")
	_, blocked := c.(blockedPart)
	_, operations := c.(operationList)
	return apps.Subject{Project: project, Container: container, Blocked: blocked, Operations: operations}
}

// pageSource sends the parts of a page that have changed.
type pageSource struct {
	make  lister
	shows apps.Subject
	seen  string // what the page has, as drawn.all
	sums  map[string]uint64
	// last is when the page was last drawn, and cost how long that took.
	last time.Time
	cost time.Duration
}

const (
	// gatherPage and everyPage bound how often a page is made again, which costs more the more it shows.
	gatherPage = 50 * time.Millisecond
	everyPage  = time.Second
	// refreshPage updates the texts that depend on the time, such as those about deadlines.
	refreshPage     = time.Minute
	refreshHostPage = 15 * time.Second
)

func (s *pageSource) subject() apps.Subject { return s.shows }

func (s *pageSource) gather(f *feed) time.Duration {
	wait := max(gatherPage, everyPage-time.Since(s.last))
	if f.watch.SiteWide {
		return max(wait, f.ui.redraws.reserve(time.Now(), s.cost))
	}
	return wait
}

func (s *pageSource) send(f *feed) (again time.Duration, err error) {
	start := time.Now()
	c, err := s.make(f.actor)
	if err != nil {
		return 0, err
	}
	d, err := drawContent(f.language, c)
	if err != nil {
		return 0, err
	}
	s.last, s.cost = time.Now(), time.Since(start)
	if d.all != s.seen {
		for _, had := range []map[string]string{d.Rows, d.Parts} {
			for key := range had {
				if sum, ok := s.sums[key]; ok && sum == d.sums[key] {
					delete(had, key)
				}
			}
		}
		data, err := json.Marshal(d.change)
		if err != nil {
			return 0, fmt.Errorf("encoding a change: %w", err)
		}
		if err := f.event("change", d.all, data); err != nil {
			return 0, err
		}
	}
	s.seen, s.sums = d.all, d.sums
	if m, ok := c.(moving); ok && m.moves() {
		return everyPage, nil
	}
	if _, ok := c.(aboutHosts); ok {
		return refreshHostPage, nil
	}
	return refreshPage, nil
}

func (s *pageSource) ended(*feed, error) bool { return false }
