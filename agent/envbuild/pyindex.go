package envbuild

import (
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

const maxProjectPage = 32 << 20

// ownIndexes returns the folder's Python repositories with one of the roles.
func (p *python) ownIndexes(roles ...environment.Role) (list []repository) {
	for _, r := range p.Plan.Repositories {
		if r.Ecosystem != environment.Python || !slices.Contains(roles, r.Role) {
			continue
		}
		if r.Role != environment.FindLinks {
			r.URL = strings.TrimRight(r.URL, "/")
		}
		list = append(list, repository{url: r.URL})
	}
	return list
}

// defaultIndex is PyPI or its replacement.
func (p *python) defaultIndex() repository {
	if own := p.ownIndexes(environment.DefaultIndex); len(own) > 0 {
		return own[0]
	}
	return mirrorOr(environment.PythonIndexVariable, "https://pypi.org/simple", environment.PythonIndexSetting)
}

// indexes returns all that uv can have asked.
func (p *python) indexes() []repository {
	return append(p.ownIndexes("", environment.ExplicitIndex), p.defaultIndex())
}

func urlsOf(list []repository) string {
	var urls []string
	for _, r := range list {
		urls = append(urls, r.url)
	}
	return strings.Join(urls, " ")
}

// prefersIndex reports whether the folder asks for an index that has the package: a lab's own index, where the name can
// mean something else, or any index in the pip section of environment.yml.
func (p *python) prefersIndex(ctx context.Context, r environment.Requirement) bool {
	asked := p.ownIndexes("", environment.DefaultIndex)
	if slices.Contains([]string{".yml", ".yaml"}, path.Ext(r.Origin)) {
		asked = append(asked, p.defaultIndex())
	}
	return slices.ContainsFunc(asked, func(index repository) bool { return p.projectPage(ctx, index, r.Name) != "" })
}

// projectPage returns an index's list of files, or "". uv reports the errors.
func (p *python) projectPage(ctx context.Context, index repository, name string) string {
	if _, failed := p.unreachable.Load(index); failed {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	response, err := p.get(ctx, index, "/"+pythonName(name)+"/", nil)
	if err != nil {
		// Some indexes respond to an unknown name with 403.
		if f, ok := errors.AsType[*failure](err); !ok || !strings.HasPrefix(f.Detail, "403") {
			p.unreachable.Store(index, true)
		}
		return ""
	}
	defer response.Body.Close()
	if response.StatusCode >= 300 {
		return ""
	}
	page, _ := io.ReadAll(io.LimitReader(response.Body, maxProjectPage))
	return string(page)
}
