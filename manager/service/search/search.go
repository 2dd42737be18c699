// Package search finds and ranks projects, containers, templates, small files and, for administrators, users. It keeps
// no index: each query scans the projects that the actor can find.
//
// Invariant: results contain only what the actor is allowed to view.
package search

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Kind is what was found.
type Kind string

// The kinds, which are also what type: in a query takes.
const (
	Project   Kind = "project" // in a query also categories
	Category  Kind = "category"
	Container Kind = "container"
	Template  Kind = "template"
	File      Kind = "file"
	User      Kind = "user"
)

// kinds are what type: takes, with the names that SODAR has for them.
var kinds = map[string]Kind{
	"project": Project, "app": Container, "template": Template, "file": File, "user": User,
	"container": Container, "containertemplate": Template, "category": Project,
}

const (
	// MaxQuery is how long a query may be, in bytes.
	MaxQuery = 200
	// MaxHits is how many things are found at most.
	MaxHits = 100
	// maxCandidates bounds how many things of a kind a query looks at closely.
	maxCandidates = 2000
)

// Hit is something that was found.
type Hit struct {
	Kind  Kind
	ID    string
	Title string
	// About is a line that tells more: a description, an image, or the full name of a user. It may be empty.
	About string
	// Project and ProjectTitle are where it is; empty for projects themselves, users, and templates of the site.
	Project, ProjectTitle string
	// Folder is where a small file is; empty at the top.
	Folder string

	rank int
}

// Service is safe for use by many goroutines.
type Service struct {
	store *state.Store
	// filesOff says that the site has no small files.
	filesOff bool
}

// New makes a Service.
func New(store *state.Store, filesOff bool) *Service { return &Service{store, filesOff} }

// query is what somebody looks for.
type query struct {
	kind  Kind // empty for all
	words []string
}

func parse(text string) (q query, err error) {
	if len(text) > MaxQuery || !utf8.ValidString(text) {
		return q, fault.New(fault.Invalid, "The query is too long.")
	}
	for _, word := range strings.Fields(strings.ToLower(text)) {
		name, typed := strings.CutPrefix(word, "type:")
		if !typed {
			q.words = append(q.words, word)
			continue
		}
		if q.kind = kinds[name]; q.kind == "" {
			return q, fault.New(fault.Invalid,
				msg.New("Unknown type %s. Use project, app, template, file or user.", name))
		}
	}
	return q, nil
}

// Find lists what fits all words of a query, the best first, and tells whether there is more. Without a word it finds
// nothing.
func (s *Service) Find(a auth.Actor, text string) (hits []Hit, more bool, err error) {
	q, err := parse(text)
	if err != nil || len(q.words) == 0 {
		return nil, false, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		f := &finder{tx: tx, actor: a, query: q}
		if err := f.find(s.filesOff); err != nil {
			return err
		}
		hits, more = f.hits, f.more
		return nil
	})
	return hits, more, err
}

func compareHits(a, b Hit) int {
	if a.rank != b.rank {
		return cmp.Compare(a.rank, b.rank)
	}
	return cmp.Or(human.Compare(a.Title, b.Title), cmp.Compare(a.ID, b.ID))
}

// finder answers one query.
type finder struct {
	tx    *state.Tx
	actor auth.Actor
	query
	projects []auth.Place
	scopes   []scope
	byID     map[string]*scope // for a superuser's search, which goes through the summaries of the whole site
	lowered  []byte            // a buffer
	hits     []Hit             // the best so far, in order
	more     bool
}

func (f *finder) find(filesOff bool) (err error) {
	if f.projects, err = f.actor.Projects(f.tx, auth.FindProject); err != nil {
		return err
	}
	f.findScopes()
	for _, step := range []struct {
		kind Kind
		find func() error
	}{{Project, f.findProjects}, {Container, f.findContainers}, {Template, f.findTemplates}, {File, f.findFiles},
		{User, f.findUsers}} {
		if f.kind != "" && f.kind != step.kind || step.kind == File && filesOff {
			continue
		}
		if err := step.find(); err != nil {
			return err
		}
	}
	return nil
}

// add adds a thing whose id is one of the words, or that has all of them.
func (f *finder) add(hit Hit, words []string, texts ...string) {
	for _, word := range words {
		has := func(text string) bool { return f.contains(text, word) }
		if !has(hit.Title) && !has(hit.About) && !slices.ContainsFunc(texts, has) && word != hit.ID {
			return
		}
	}
	hit.rank = rank(strings.ToLower(hit.Title), words)
	if len(f.hits) == MaxHits {
		if f.more = true; compareHits(hit, f.hits[MaxHits-1]) >= 0 {
			return
		}
		f.hits = f.hits[:MaxHits-1]
	}
	at, _ := slices.BinarySearchFunc(f.hits, hit, compareHits)
	f.hits = slices.Insert(f.hits, at, hit)
}

// contains reports whether text in lower case contains word. It does not allocate for ASCII text.
func (f *finder) contains(text, word string) bool {
	f.lowered = append(f.lowered[:0], text...)
	for i, c := range f.lowered {
		if c >= utf8.RuneSelf {
			return strings.Contains(strings.ToLower(text), word)
		}
		if 'A' <= c && c <= 'Z' {
			f.lowered[i] = c + 'a' - 'A'
		}
	}
	return bytes.Contains(f.lowered, []byte(word))
}

// rank is how well a title fits, from 0 for the very words that somebody has typed.
func rank(title string, words []string) int {
	all := strings.Join(words, " ")
	switch {
	case title == all:
		return 0
	case strings.HasPrefix(title, all):
		return 1
	case strings.Contains(" "+title, " "+words[0]):
		return 2
	case strings.Contains(title, words[0]):
		return 3
	}
	return 4
}

func (f *finder) findProjects() error {
	for i := range f.projects {
		p := &f.projects[i]
		hit := Hit{Kind: Project, ID: p.ID, Title: p.Title}
		if p.Type == state.TypeCategory {
			hit.Kind = Category
		}
		if f.actor.Can(*p.Project, p.Role, auth.ViewProject) {
			hit.About = p.Description
		}
		f.add(hit, f.words)
	}
	return nil
}

// scope is a project with the words that things in it must have. Those in the project's title they needn't, unless all
// are in it.
type scope struct {
	id, title string
	words     []string
	// The actor's permissions are decided once, so that the searches need not load the project again.
	containers, templates, files bool
}

func (f *finder) findScopes() {
	f.scopes = make([]scope, 0, len(f.projects))
	for i := range f.projects {
		p := &f.projects[i]
		if p.Type != state.TypeProject {
			continue
		}
		words, inTitle := f.words, func(word string) bool { return f.contains(p.Title, word) }
		if len(words) > 1 && slices.ContainsFunc(words, inTitle) {
			if rest := slices.DeleteFunc(slices.Clone(words), inTitle); len(rest) > 0 {
				words = rest
			}
		}
		can := func(right auth.Right) bool { return f.actor.Can(*p.Project, p.Role, right) }
		f.scopes = append(f.scopes,
			scope{p.ID, p.Title, words, can(auth.ViewContainer), can(auth.ViewTemplate), can(auth.ViewFiles)})
	}
	if f.actor.User.Superuser {
		f.byID = make(map[string]*scope, len(f.scopes))
		for i := range f.scopes {
			f.byID[f.scopes[i].id] = &f.scopes[i]
		}
	}
}

// within calls find for each scope, until it fails.
func (f *finder) within(find func(in *scope) error) error {
	for i := range f.scopes {
		if err := find(&f.scopes[i]); err != nil {
			return err
		}
	}
	return nil
}

// room tells whether so few things of a kind were looked at that another one may be.
func (f *finder) room(seen *int) bool {
	*seen++
	f.more = f.more || *seen > maxCandidates
	return *seen <= maxCandidates
}

func (f *finder) findAllContainers() error {
	all, err := f.tx.ContainerSummaries()
	var texts []string
	for _, c := range all {
		if in := f.byID[c.Project]; in != nil && in.containers && !c.IsVersion {
			texts = append(append(texts[:0], c.Labels...), c.Image)
			f.add(Hit{Kind: Container, ID: c.ID, Title: c.Title, About: c.Description, Project: c.Project,
				ProjectTitle: in.title}, in.words, texts...)
		}
	}
	return err
}

func (f *finder) findAllTemplates() error {
	all, err := f.tx.TemplateSummaries()
	for _, t := range all {
		if in := f.byID[t.Project]; in != nil && in.templates {
			f.add(Hit{Kind: Template, ID: t.ID, Title: t.Title, About: t.Description, Project: t.Project,
				ProjectTitle: in.title}, in.words, t.Image)
		}
	}
	return err
}

func (f *finder) findContainers() error {
	if f.actor.User.Superuser {
		return f.findAllContainers()
	}
	seen := 0
	return f.within(func(in *scope) error {
		if !in.containers {
			return nil
		}
		for c, err := range f.tx.ContainersSaying(in.id, in.words) {
			if c.Version != nil {
				continue
			}
			if err != nil || !f.room(&seen) {
				return err
			}
			f.add(Hit{Kind: Container, ID: c.ID, Title: c.Spec.Title, About: c.Spec.Description, Project: in.id,
				ProjectTitle: in.title}, in.words, append(c.Spec.LabelTexts(), c.Spec.Image())...)
		}
		return nil
	})
}

func (f *finder) findFiles() error {
	seen := 0
	var withFiles map[string]bool
	if f.actor.User.Superuser {
		withFiles = f.tx.ProjectsWithFiles()
	}
	return f.within(func(in *scope) error {
		if !in.files || withFiles != nil && !withFiles[in.id] {
			return nil
		}
		for file, err := range f.tx.FilesSaying(in.id, in.words) {
			if err != nil || !f.room(&seen) {
				return err
			}
			f.add(Hit{Kind: File, ID: file.ID, Title: file.Name, About: file.Description, Project: in.id,
				ProjectTitle: in.title, Folder: file.Folder}, in.words)
		}
		return nil
	})
}

func (f *finder) findTemplates() error {
	find := func(in *scope) error {
		if !in.templates {
			return nil
		}
		for t, err := range f.tx.TemplatesSaying(in.id, in.words) {
			if err != nil {
				return err
			}
			f.add(Hit{Kind: Template, ID: t.ID, Title: t.Title, About: t.Description, Project: in.id,
				ProjectTitle: in.title}, in.words, t.Image())
		}
		return nil
	}
	if f.actor.CanSite(auth.ViewSiteTemplate) {
		if err := find(&scope{words: f.words, templates: true}); err != nil {
			return err
		}
	}
	if f.actor.User.Superuser {
		return f.findAllTemplates()
	}
	return f.within(find)
}

func (f *finder) findUsers() error {
	if !f.actor.Administers() {
		return nil
	}
	users, _, err := f.tx.UserSummaries()
	for _, u := range users {
		f.add(Hit{Kind: User, ID: u.ID, Title: u.Name, About: u.FullName}, f.words, u.Email)
	}
	return err
}
