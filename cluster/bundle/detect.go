package bundle

import (
	"bytes"
	"cmp"
	"io"
	"slices"
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/textfile"
)

// HeadSize is how many bytes at the start of a file a detection rule searches.
const HeadSize = 64 << 10

const (
	// maxSearched is how many files one line of a rule searches for its text.
	maxSearched = 32
	maxHeads    = 256
	// detectionBudget bounds the work for all rules together, in characters times steps of a pattern.
	detectionBudget = 1 << 28
)

// ErrDetectionCost means that the rules exceed the limits of one detection.
var ErrDetectionCost = msg.Error("the detection rules are too expensive for this folder; specify the template")

// Scope is where a runtime is defined.
type Scope string

// The scopes.
const (
	ProjectScope Scope = "project"
	SiteScope    Scope = "site"
	BuiltInScope Scope = "built-in"
)

// NarrowerThan reports whether a runtime of this scope takes precedence.
func (s Scope) NarrowerThan(other Scope) bool {
	return s == ProjectScope && other != ProjectScope || s == SiteScope && other == BuiltInScope
}

// Runtime is what detection needs to know about a template.
type Runtime struct {
	Name  string
	Scope Scope
	// Rule is the template's detection rule. An empty or invalid one matches nothing.
	Rule string
}

// Match is a runtime that fits a bundle.
type Match struct {
	// Runtime is its Name.
	Runtime string
	// Files are those that the best line of its rule matches. MainFile is set if there is only one.
	Files    []string
	MainFile string
}

// Detect looks only at the top folder. The CLI runs it for managers that know nothing of Search and Find.
//
// It returns the runtimes whose rules match with the highest priority, in the given order. Several mean that the
// bundle is ambiguous. If runtimes match the same files, those of the narrowest scope win. To find the main file for a
// chosen runtime, pass only that one.
//
// head returns at least the first HeadSize bytes of a regular file, or all of a shorter one. It is called at most once
// for each file, and only if a rule searches the file's text.
func Detect(runtimes []Runtime, index Index, head func(File) ([]byte, error)) ([]Match, error) {
	d := newDetection(index, head)
	type candidate struct {
		runtime int
		line    ruleLine
	}
	var candidates []candidate
	for i, r := range runtimes {
		if d.spent += len(r.Rule) * parseCost; d.spent > detectionBudget {
			return nil, ErrDetectionCost
		}
		lines, _ := parseRule(r.Rule)
		for _, line := range lines {
			candidates = append(candidates, candidate{i, line})
		}
	}
	slices.SortStableFunc(candidates, func(a, b candidate) int { return cmp.Compare(b.line.priority, a.line.priority) })
	found, best := make([][]string, len(runtimes)), 0
	for _, c := range candidates {
		if c.line.priority < best || found[c.runtime] != nil {
			continue
		}
		files, err := d.match(c.line)
		if err != nil {
			return nil, err
		}
		if found[c.runtime] = files; files != nil {
			best = c.line.priority
		}
	}
	return matchesOf(runtimes, found), nil
}

func matchesOf(runtimes []Runtime, found [][]string) (matches []Match) {
	for i, files := range found {
		overruled := false
		for j := 0; j < len(found) && files != nil && !overruled; j++ {
			overruled = runtimes[j].Scope.NarrowerThan(runtimes[i].Scope) && slices.Equal(found[j], files)
		}
		if files == nil || overruled {
			continue
		}
		m := Match{Runtime: runtimes[i].Name, Files: files}
		if len(files) == 1 {
			m.MainFile = files[0]
		}
		matches = append(matches, m)
	}
	return matches
}

// detection is one call of Detect, Search or Find.
type detection struct {
	head func(File) ([]byte, error)
	// byDepth has the files and the links to files by the number of slashes, which a glob must have too.
	byDepth map[int][]foldedPath
	texts   map[string][]byte
	spent   int
}

type foldedPath struct {
	path, lower string
	content     File // with the links resolved
}

func newDetection(index Index, head func(File) ([]byte, error)) *detection {
	d := &detection{head: head, byDepth: make(map[int][]foldedPath), texts: make(map[string][]byte)}
	for _, f := range index {
		content, ok := f, !f.Dir
		if f.Link != "" {
			content, ok = index.FindContent(f.Path)
		}
		if depth := strings.Count(f.Path, "/"); ok {
			d.byDepth[depth] = append(d.byDepth[depth], foldedPath{f.Path, strings.ToLower(f.Path), content})
		}
	}
	return d
}

func (d *detection) match(line ruleLine) (files []string, err error) {
	searched := 0
	for _, p := range d.byDepth[strings.Count(line.glob, "/")] {
		if d.spent += len(line.glob) * len(p.lower); d.spent > detectionBudget {
			return nil, ErrDetectionCost
		}
		if !line.matchesName(p.lower) {
			continue
		}
		ok := true
		if line.text != nil {
			if searched++; searched > maxSearched {
				break
			}
			text, err := d.text(p.content)
			if err != nil {
				return nil, err
			}
			d.spent += len(text) * line.steps
			ok = line.text.Match(text)
		}
		if ok {
			files = append(files, p.path)
		}
	}
	return files, nil
}

func (d *detection) text(f File) ([]byte, error) {
	if text, ok := d.texts[f.Path]; ok || f.Size == 0 {
		return text, nil
	}
	if len(d.texts) >= maxHeads {
		return nil, ErrDetectionCost
	}
	raw, err := d.head(f)
	if err != nil {
		return nil, err
	}
	// The cut can damage the last character, and the text before it still counts.
	d.texts[f.Path], _ = io.ReadAll(textfile.NewReader(bytes.NewReader(raw[:min(len(raw), HeadSize)])))
	return d.texts[f.Path], nil
}
