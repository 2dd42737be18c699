package templates

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

// Runtime is a template with which code can be deployed.
type Runtime struct {
	TemplateView
	// Name selects it in a deployment, and is unique in a list. A runtime that replaces another inherits its name.
	Name  string
	Scope bundle.Scope
	// Replaces are the templates that it stands in for, the built-in one first.
	Replaces []state.Template
	// Framework is set only for a built-in template that has a built variant. A copy keeps its image settings.
	Framework environment.Framework
}

// Runtimes lists the runtimes of a project: its own, the site's, then the built-in ones. An empty project stands for
// the site. A template replaces the one of a wider scope that it was copied from or is named like. Of several such
// templates, the oldest does.
func (s *Service) Runtimes(a auth.Actor, project string) (list []Runtime, err error) {
	for _, b := range apps.BuiltIns() {
		if b.IsRuntime() {
			list = append(list, Runtime{TemplateView: s.builtInView(a, b), Name: b.Runtime, Scope: bundle.BuiltInScope,
				Framework: b.Framework})
		}
	}
	err = s.store.View(func(tx *state.Tx) error {
		if err := mayTemplates(tx, a, project, rightsOver(project).view); err != nil {
			return err
		}
		site, err := templatesIn(tx, a, "")
		if list = addRuntimes(list, site, bundle.SiteScope); err != nil || project == "" {
			return err
		}
		own, err := templatesIn(tx, a, project)
		list = addRuntimes(list, own, bundle.ProjectScope)
		return err
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}

// addRuntimes puts the runtimes among the templates of a scope before those of the wider scopes.
func addRuntimes(wider []Runtime, templates []TemplateView, scope bundle.Scope) (list []Runtime) {
	slices.SortStableFunc(templates, func(a, b TemplateView) int { return a.CreatedAt.Compare(b.CreatedAt) })
	taken := make(map[string]bool)
	for _, r := range wider {
		taken[r.Name] = true
	}
	for _, t := range templates {
		if !t.IsRuntime() {
			continue
		}
		r, stem := Runtime{TemplateView: t, Scope: scope}, runtimeName(t.Title)
		at := slices.IndexFunc(wider, func(w Runtime) bool { return w.StandsFor(t.Source) })
		if at < 0 {
			at = slices.IndexFunc(wider, func(w Runtime) bool { return w.Name == stem || w.Title == t.Title })
		}
		if at >= 0 {
			r.Name, r.Replaces = wider[at].Name, append(wider[at].Replaces, wider[at].Template)
			wider = slices.Delete(wider, at, at+1)
		} else {
			r.Name = stem
			for n := 2; taken[r.Name]; n++ {
				r.Name = stem + "-" + strconv.Itoa(n)
			}
		}
		list, taken[r.Name] = append(list, r), true
	}
	return append(list, wider...)
}

// StandsFor reports whether the runtime is the template with an ID, or replaces it.
func (r *Runtime) StandsFor(id string) bool {
	return r.ID == id || slices.ContainsFunc(r.Replaces, func(t state.Template) bool { return t.ID == id })
}

// runtimeName joins the words of a title with dashes, in lowercase.
func runtimeName(title string) string {
	between := func(r rune) bool { return !unicode.In(r, unicode.Letter, unicode.Digit, unicode.Mark) && r != '.' }
	return cmp.Or(strings.Join(strings.FieldsFunc(strings.ToLower(title), between), "-"), "runtime")
}

// FindRuntime returns the runtime with a name, or else with that title or template ID.
func FindRuntime(list []Runtime, name string) (_ Runtime, ok bool) {
	short := runtimeName(name)
	at := slices.IndexFunc(list, func(r Runtime) bool { return r.Name == short })
	if at < 0 {
		at = slices.IndexFunc(list, func(r Runtime) bool { return runtimeName(r.Title) == short || r.StandsFor(name) })
	}
	if at < 0 {
		return Runtime{}, false
	}
	return list[at], true
}

// Rules converts runtimes for bundle.Detect.
func Rules(list ...Runtime) (rules []bundle.Runtime) {
	for _, r := range list {
		rules = append(rules, bundle.Runtime{Name: r.Name, Scope: r.Scope, Rule: r.Detect})
	}
	return rules
}
