package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"kiosc/cluster/notation"
)

// titleSeparator is between the titles of a path, such as "Lab / Mice".
const titleSeparator = " / "

// object is something of the API that people can name.
type object interface {
	// id is its UUID.
	id() string
	// path has the titles of what it is in, the outermost first, and its own at the end.
	path() []string
}

// find returns the one of all that a name stands for: its UUID or the beginning of that, its title, or as much of its
// path as tells it from others, such as Mice/App. kind is what the objects are called.
func find[T object](kind, name string, all []T) (found T, err error) {
	byTitle := func(form func(string) string) func(T) bool {
		wanted := strings.ReplaceAll(form(name), titleSeparator, "/")
		return func(o T) bool {
			for path := o.path(); len(path) > 0; path = path[1:] {
				if form(strings.Join(path, "/")) == wanted {
					return true
				}
			}
			return false
		}
	}
	id := strings.ToLower(notation.Clean(name))
	byID := func(o T) bool { return len(id) >= shortID && strings.HasPrefix(o.id(), id) }
	exact := func(text string) string { return text }
	for _, fits := range []func(T) bool{byID, byTitle(exact), byTitle(notation.Appearance)} {
		var candidates []T
		for _, o := range all {
			if fits(o) {
				candidates = append(candidates, o)
			}
		}
		switch len(candidates) {
		case 0:
		case 1:
			return candidates[0], nil
		default:
			return found, ambiguous(kind, name, candidates)
		}
	}
	return found, fmt.Errorf("%s %q not found, or you don't have access to it", kind, name)
}

// maxCandidates is how many an error names.
const maxCandidates = 10

func ambiguous[T object](kind, name string, candidates []T) error {
	var lines []string
	for _, o := range candidates[:min(len(candidates), maxCandidates)] {
		lines = append(lines, "\n  "+o.id()+"  "+plain(strings.Join(o.path(), titleSeparator)))
	}
	slices.Sort(lines)
	if more := len(candidates) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("\n  and %d more", more))
	}
	return fmt.Errorf("%q matches more than one %s; use a longer path or the UUID:%s", name, kind,
		strings.Join(lines, ""))
}

// listProjects asks for all projects and categories that may be found.
func (c *connection) listProjects(ctx context.Context) (all []project, err error) {
	list, err := c.Projects(ctx)
	for _, p := range list {
		all = append(all, project(p))
	}
	return all, err
}

// projectPaths returns the paths of all projects by UUID.
func (c *connection) projectPaths(ctx context.Context) (map[string][]string, error) {
	all, err := c.listProjects(ctx)
	paths := make(map[string][]string, len(all))
	for _, p := range all {
		paths[p.UUID] = p.path()
	}
	return paths, err
}

// findProject asks for the project or category of a name.
func (c *connection) findProject(ctx context.Context, name string) (project, error) {
	all, err := c.listProjects(ctx)
	if err != nil {
		return project{}, err
	}
	return find("project", name, all)
}
