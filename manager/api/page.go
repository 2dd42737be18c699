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

// list answers with all of a list, or with a page of it where the client asks for one, as SODAR does.
func list[V, T any](c *fiber.Ctx, all []V, show func(V) (T, error)) error {
	if c.Query("page") != "" {
		return paged(c, all, show)
	}
	out := make([]T, len(all))
	for i, v := range all {
		var err error
		if out[i], err = show(v); err != nil {
			return err
		}
	}
	return render(c, fiber.StatusOK, out)
}

// paged answers with a page of a list, the first where the client names none.
func paged[V, T any](c *fiber.Ctx, all []V, show func(V) (T, error)) error {
	pages := max(1, (len(all)+pageSize-1)/pageSize)
	number, err := strconv.Atoi(c.Query("page", "1"))
	if c.Query("page") == "last" {
		number, err = pages, nil
	}
	if err != nil || number < 1 || number > pages {
		return fault.New(fault.NotFound, "Invalid page.")
	}
	link := func(n int) *string {
		if n < 1 || n > pages {
			return nil
		}
		query := listQuery(c)
		query.Del("page")
		if n > 1 {
			query.Set("page", strconv.Itoa(n))
		}
		address := c.BaseURL() + c.Path()
		if len(query) > 0 {
			address += "?" + query.Encode()
		}
		return &address
	}
	out := client.Page[T]{Count: len(all), Next: link(number + 1), Previous: link(number - 1), Results: []T{}}
	for _, v := range all[(number-1)*pageSize : min(number*pageSize, len(all))] {
		shown, err := show(v)
		if err != nil {
			return err
		}
		out.Results = append(out.Results, shown)
	}
	return render(c, fiber.StatusOK, out)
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
