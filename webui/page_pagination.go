package webui

import (
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"kiosc/cluster/appstatus"
	"kiosc/cluster/msg"
	"kiosc/manager/service/apps"
)

// perPage is how many rows a list shows at once: browsers need seconds to lay out a thousand.
const perPage = 200

// pager says which part of a list is shown, and leads to the others.
type pager struct {
	Action     string // the list's address
	Find, Sort string // what was looked for, and how the list is sorted; empty for neither
	// State and View are as in listQuery.
	State, View string
	// Needed says that there is more than one page, or something was looked for. CanFind offers to look for something.
	Needed, CanFind bool
	From, To, All   int    // counted from 1
	Before, After   string // addresses of the pages beside this; empty where there is none
	Here            string // address of this page
	// Hint says what the "findlong" form searches.
	Hint msg.Text
	// Keep has other query parameters that every page needs.
	Keep url.Values
	// statuses are those that the filter offers.
	statuses []appstatus.Status
}

// findFrom is from how many containers on a list can be searched.
const findFrom = 8

// listQuery is which part of a list an address asks for.
type listQuery struct {
	find, sort string
	// state is empty for all. view is tilesView, tableView, or empty for the list's default.
	state appstatus.Status
	view  string
	page  int
	// hint and keep are as in pager.
	hint msg.Text
	keep url.Values
}

func queryOf(v *request) listQuery {
	q := listQuery{
		find: strings.Clone(strings.TrimSpace(v.Query("find"))),
		sort: strings.Clone(v.Query("sort")),
		page: v.QueryInt("page", 1),
	}
	if i := slices.Index(appstatus.All, appstatus.Status(v.Query("state"))); i >= 0 {
		q.state = appstatus.All[i]
	}
	if view := v.Query("view"); isView(view) {
		q.view = strings.Clone(view)
	}
	return q
}

// findingBy returns the query with the placeholder of its filter.
func (q listQuery) findingBy(hint msg.Text) listQuery {
	q.hint = hint
	return q
}

// textsOf are the texts of a container by which it is found.
func textsOf(c *apps.Entry) []string {
	return slices.Concat(c.Labels, []string{c.ProjectTitle, c.Title, c.Description, c.Image})
}

// found are those that have what somebody looks for in their texts: the whole of it, or where there is none, all of its
// words.
func found[T any](views []T, find string, texts func(T) []string) []T {
	having := func(parts ...string) (some []T) {
		for _, view := range views {
			text := strings.ToLower(strings.Join(texts(view), "\n"))
			if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) }) {
				some = append(some, view)
			}
		}
		return some
	}
	find = strings.ToLower(find)
	if whole := having(find); len(whole) > 0 {
		return whole
	}
	words := strings.Fields(find)
	if len(words) > maxFindWords {
		return nil
	}
	return having(words...)
}

// maxFindWords limits how often each row is scanned. A longer filter matches only as a phrase.
const maxFindWords = 100

// pageOf finds what a query asks for in the texts of each, and cuts it to the page that it asks for; to the last one
// where there are fewer.
func pageOf[T any](q listQuery, address string, views []T, texts func(T) []string) ([]T, pager) {
	p := pager{Action: address, Find: q.find, Sort: q.sort, State: string(q.state), View: q.view, Hint: q.hint,
		Keep: q.keep}
	p.Needed = len(views) > perPage || q.find != ""
	p.CanFind = p.Needed || len(views) >= findFrom
	if p.Find != "" {
		views = found(views, p.Find, texts)
	}
	last := max(1, (len(views)+perPage-1)/perPage)
	page := min(max(1, q.page), last)
	from, to := (page-1)*perPage, min(page*perPage, len(views))
	p.From, p.To, p.All = min(from+1, to), to, len(views)
	p.Here = p.address(p.Sort, page)
	if page > 1 {
		p.Before = p.address(p.Sort, page-1)
	}
	if page < last {
		p.After = p.address(p.Sort, page+1)
	}
	return views[from:to], p
}

// finding is the address of the list with only those that have a text.
func (p pager) finding(text string) string {
	p.Find = text
	return p.address(p.Sort, 1)
}

// address is that of a page of what was looked for, sorted in some way.
func (p *pager) address(sort string, page int) string {
	query := url.Values{}
	maps.Copy(query, p.Keep)
	for name, value := range map[string]string{"find": p.Find, "sort": sort, "state": p.State, "view": p.View} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if page > 1 {
		query.Set("page", strconv.Itoa(page))
	}
	if len(query) == 0 {
		return p.Action
	}
	return p.Action + "?" + query.Encode()
}
