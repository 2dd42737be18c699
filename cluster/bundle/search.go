package bundle

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"path"
	"regexp/syntax"
	"slices"
	"strings"
)

// MaxReportPriority is the highest priority of reports and notebooks. Rule lines above it describe apps.
const MaxReportPriority = 70

// Hits are all that detection needs to know about the content of files. A dry run sends them instead of the content.
type Hits struct {
	// Files has the paths whose text matches, by the regular expression of a rule line.
	Files map[string][]string
	// Unread is the first file of a possible app that was beyond the limits of the search.
	Unread string
}

// Finding is what one line of a rule matches if it is applied to one folder.
type Finding struct {
	// Runtime is the name of a runtime or a sign.
	Runtime string
	// Folder is "." for the top.
	Folder   string
	Priority int
	// Files are relative to the top.
	Files []string
}

// Search reads the files that the rules of the runtimes and the signs ask about, the shallow ones first. head is as for
// Detect.
func Search(runtimes []Runtime, index Index, head func(File) ([]byte, error)) (Hits, error) {
	d, hits := newDetection(index, head), Hits{Files: make(map[string][]string)}
	named, err := d.byName(runtimes)
	if err != nil {
		return hits, err
	}
	slices.SortStableFunc(named, func(a, b placedLine) int { return cmp.Compare(a.distance(), b.distance()) })
	searched := make(map[[2]string]bool)
	for _, p := range named {
		if p.text == nil || p.priority <= MaxReportPriority && p.folder != "." {
			continue
		}
		if p.priority <= MaxReportPriority { // a site can have thousands of pages
			p.files = p.files[:min(len(p.files), maxSearched)]
		}
		for _, f := range p.files {
			key := [2]string{p.text.String(), f.path}
			if searched[key] {
				continue
			}
			searched[key] = true
			switch found, err := d.contains(f.content, p.ruleLine); {
			case errors.Is(err, ErrDetectionCost) && IsAuxiliary(p.folder):
				return hits, nil
			case errors.Is(err, ErrDetectionCost):
				hits.Unread = f.path
				return hits, nil
			case err != nil:
				return hits, err
			case found:
				hits.Files[key[0]] = append(hits.Files[key[0]], f.path)
			}
		}
	}
	return hits, nil
}

// Find applies the rules of the runtimes and the signs to every folder. The findings are sorted by descending priority,
// and then in the order of the runtimes and their lines.
func Find(runtimes []Runtime, index Index, hits Hits) (findings []Finding, err error) {
	named, err := newDetection(index, nil).byName(runtimes)
	found := make(map[[2]string]bool)
	for pattern, files := range hits.Files {
		for _, file := range files {
			found[[2]string{pattern, file}] = true
		}
	}
	for _, p := range named {
		finding := Finding{Runtime: p.runtime, Folder: p.folder, Priority: p.priority}
		for _, f := range p.files {
			if p.text == nil || found[[2]string{p.text.String(), f.path}] {
				finding.Files = append(finding.Files, f.path)
			}
		}
		if finding.Files != nil {
			findings = append(findings, finding)
		}
	}
	slices.SortStableFunc(findings, func(a, b Finding) int { return cmp.Compare(b.Priority, a.Priority) })
	return findings, err
}

// HitsOf estimates the hits from the results of Detect, which is all that older CLIs send. each has the result for
// each single runtime. A runtime that is not the only best one gets credit for its weakest line.
func HitsOf(runtimes []Runtime, best, each []Match) Hits {
	hits := Hits{Files: make(map[string][]string)}
	for _, r := range runtimes {
		at := slices.IndexFunc(each, func(m Match) bool { return m.Runtime == r.Name })
		if at < 0 {
			continue
		}
		lines, _ := parseRule(r.Rule)
		isBest := slices.ContainsFunc(best, func(m Match) bool { return m.Runtime == r.Name })
		for _, line := range slices.Backward(lines) {
			// A report that ties with another runtime has matched by its name.
			if line.text == nil || len(best) > 1 && line.priority <= MaxReportPriority {
				continue
			}
			hits.Files[line.text.String()] = append(hits.Files[line.text.String()], each[at].Files...)
			if !isBest {
				break
			}
		}
	}
	return hits
}

// placedLine is a rule line with the files whose names it matches in a folder.
type placedLine struct {
	ruleLine
	runtime, folder string
	files           []foldedPath
}

// distance orders the folders for the search.
func (p placedLine) distance() int {
	switch {
	case p.folder == ".":
		return 0
	case IsAuxiliary(p.folder):
		return MaxPath
	}
	return strings.Count(p.folder, "/") + 1
}

func (d *detection) byName(runtimes []Runtime) (placed []placedLine, err error) {
	var files []foldedPath
	for _, depth := range slices.Sorted(maps.Keys(d.byDepth)) {
		files = append(files, d.byDepth[depth]...)
	}
	for _, r := range slices.Concat(runtimes, signs) {
		d.spent += len(r.Rule) * parseCost
		lines, _ := parseRule(r.Rule)
		for _, line := range lines {
			if placed = append(placed, d.place(r.Name, line, files)...); d.spent > detectionBudget {
				return nil, ErrDetectionCost
			}
		}
	}
	return placed, nil
}

// place matches a line's pattern with the ends of the paths.
func (d *detection) place(runtime string, line ruleLine, files []foldedPath) (placed []placedLine) {
	literalEnd := line.glob[strings.LastIndexAny(line.glob, `*?]\`)+1:]
	names, byFolder := strings.Count(line.glob, "/")+1, make(map[string]int)
	for _, f := range files {
		if d.spent++; !strings.HasSuffix(f.lower, literalEnd) {
			continue
		}
		_, end := splitEnd(f.lower, names)
		if d.spent += len(line.glob) * len(end); d.spent > detectionBudget {
			return nil
		}
		if !line.matchesName(end) {
			continue
		}
		folder, _ := splitEnd(f.path, names)
		if _, ok := byFolder[folder]; !ok {
			byFolder[folder], placed = len(placed), append(placed, placedLine{line, runtime, folder, nil})
		}
		p := &placed[byFolder[folder]]
		p.files = append(p.files, f)
	}
	return placed
}

// splitEnd separates the last names of a path from its folder.
func splitEnd(file string, names int) (folder, end string) {
	at := len(file)
	for range names {
		if at = strings.LastIndexByte(file[:at], '/'); at < 0 {
			return ".", file
		}
	}
	return file[:at], file[at+1:]
}

func (line ruleLine) matchesName(lower string) bool {
	// As in a shell, a wildcard skips hidden files, such as the ._app.py that macOS leaves beside app.py.
	hidden := path.Base(lower)[0] == '.' && path.Base(line.glob)[0] != '.'
	ok, _ := path.Match(line.glob, lower)
	return ok && !hidden
}

func (d *detection) contains(f File, line ruleLine) (bool, error) {
	if d.spent > detectionBudget {
		return false, ErrDetectionCost
	}
	text, err := d.text(f)
	if d.spent += len(text) / 16; err != nil || !hasLiterals(text, line.tree) {
		return false, err
	}
	d.spent += len(text) * line.steps
	return line.text.Match(text), nil
}

// hasLiterals reports whether a text has the words that a pattern needs. That is far faster than matching it.
func hasLiterals(text []byte, pattern *syntax.Regexp) bool {
	has := func(part *syntax.Regexp) bool { return hasLiterals(text, part) }
	switch pattern.Op {
	case syntax.OpLiteral:
		return pattern.Flags&syntax.FoldCase != 0 || bytes.Contains(text, []byte(string(pattern.Rune)))
	case syntax.OpConcat, syntax.OpCapture, syntax.OpPlus:
		return !slices.ContainsFunc(pattern.Sub, func(part *syntax.Regexp) bool { return !has(part) })
	case syntax.OpAlternate:
		return slices.ContainsFunc(pattern.Sub, has)
	}
	return true
}
