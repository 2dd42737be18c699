package api

import (
	"net/url"
	"slices"
	"strconv"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/manager/client"
)

// pageSize is how many objects one page has; SODAR's default.
const pageSize = 100

// paging is the part of a list that a request asks for: all of it, or a page as in SODAR.
type paging struct {
	c                    *fiber.Ctx
	paged                bool
	count, number, pages int // number is 0 for an invalid page
}

func pagingOf(c *fiber.Ctx) *paging { return &paging{c: c, paged: c.Query("page") != ""} }

// bounds returns the requested range of a list with count objects, which is empty for an invalid page.
func (p *paging) bounds(count int) (from, to int) {
	if !p.paged {
		return 0, count
	}
	p.count, p.pages = count, max(1, (count+pageSize-1)/pageSize)
	number, err := strconv.Atoi(p.c.Query("page", "1"))
	if p.c.Query("page") == "last" {
		number, err = p.pages, nil
	}
	if err != nil || number < 1 || number > p.pages {
		return 0, 0
	}
	p.number = number
	return (number - 1) * pageSize, min(number*pageSize, count)
}

// cut returns a function that selects the requested part, so that a service builds views only for that.
func cut[E any](p *paging) func([]E) []E {
	return func(all []E) []E {
		from, to := p.bounds(len(all))
		return all[from:to]
	}
}

func (p *paging) link(number int) *string {
	if number < 1 || number > p.pages {
		return nil
	}
	query := listQuery(p.c)
	query.Del("page")
	if number > 1 {
		query.Set("page", strconv.Itoa(number))
	}
	address := p.c.BaseURL() + p.c.Path()
	if len(query) > 0 {
		address += "?" + query.Encode()
	}
	return &address
}

// sendPart responds with the part that bounds has selected.
func sendPart[V, T any](p *paging, part []V, show func(V) (T, error)) (err error) {
	if p.paged && p.number == 0 {
		return fault.New(fault.NotFound, "Invalid page.")
	}
	out := make([]T, len(part))
	for i, v := range part {
		if out[i], err = show(v); err != nil {
			return err
		}
	}
	if !p.paged {
		return render(p.c, fiber.StatusOK, out)
	}
	return render(p.c, fiber.StatusOK,
		client.Page[T]{Count: p.count, Next: p.link(p.number + 1), Previous: p.link(p.number - 1), Results: out})
}

// list responds with all of a list, or with a page of it if the client asks for one.
func list[V, T any](c *fiber.Ctx, all []V, show func(V) (T, error)) error {
	p := pagingOf(c)
	return sendPart(p, cut[V](p)(all), show)
}

// paged responds with a page of a list, by default the first.
func paged[V, T any](c *fiber.Ctx, all []V, show func(V) (T, error)) error {
	p := &paging{c: c, paged: true}
	return sendPart(p, cut[V](p)(all), show)
}

// listQuery has all values of each name, unlike Fiber's.
func listQuery(c *fiber.Ctx) url.Values {
	query, _ := url.ParseQuery(string(c.Request().URI().QueryString())) // what can't be read is left out
	return query
}

// labelQuery chooses from a list of containers or templates.
var labelQuery = query{"label", "string", "Filter by label: name=value, or name for any value. If repeated, all " +
	"labels must match."}

// labelled leaves out of a list what lacks a label that the request names.
func labelled[T any](c *fiber.Ctx, list []T, spec func(*T) *spec.Spec) []T {
	wanted := slices.Compact(slices.Sorted(slices.Values(listQuery(c)["label"]))) // repeats would be tested per row
	return slices.DeleteFunc(list, func(one T) bool {
		return slices.ContainsFunc(wanted, func(label string) bool { return !spec(&one).Labelled(label) })
	})
}
