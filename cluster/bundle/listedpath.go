package bundle

import (
	"regexp"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"kiosc/cluster/msg"
)

// listedPath is a pattern with several parts. It matches nothing if its author has started it at another folder.
type listedPath struct {
	line    int
	pattern string
}

var (
	outsidePath = regexp.MustCompile(`(?i)^(?:[a-z]:[\\/]|\\\\\w|~[\\/]|\.\.[\\/]|file:/|\$HOME/)`)
	homePath    = regexp.MustCompile(`^/(?:Users|home|Volumes)/[^/*]+/.`)
)

func errNotRelative(line int) error {
	return msg.Error(msg.New("line %d of %s starts in another folder, so it would skip nothing; write the path "+
		"relative to the folder that has that file, such as data/patients.csv", line, IgnoreFile))
}

// checkPaths rejects a pattern whose first folder does not exist, if there is a sign of where it was meant to start.
// Otherwise it is an ordinary entry for files that are absent.
func (f *Filter) checkPaths() error {
	tops := make(map[string]bool)
	var published []string // in the top folder
	for name, kept := range f.kept {
		if strings.Contains(name, "/") {
			continue
		}
		if tops[fold(name)] = true; kept && !isControlFile(name) {
			published = append(published, name)
		}
	}
	for _, p := range f.paths {
		first, rest, _ := strings.Cut(strings.TrimPrefix(p.pattern, "/"), "/")
		rooted := strings.HasPrefix(p.pattern, "/")
		switch {
		case tops[fold(first)] || strings.ContainsAny(first, "*?["):
		case rooted && (homePath.MatchString(p.pattern) || f.publishesSuffix(rest)),
			fold(first) == fold(f.folder) && strings.Trim(rest, "*/") != "" && f.publishes(rest),
			!rooted && len(published) == 1 && f.publishes(escapeBrackets.Replace(published[0])+"/"+p.pattern):
			return errNotRelative(p.line)
		}
	}
	return nil
}

// publishesSuffix reports whether a path without one or more of its folders is that of a published entry.
func (f *Filter) publishesSuffix(name string) bool {
	for name, more := strings.ReplaceAll(strings.TrimSuffix(name, "/"), `\ `, " "), true; more; {
		if _, name, more = strings.Cut(name, "/"); f.kept[name] {
			return true
		}
	}
	return false
}

func (f *Filter) publishes(pattern string) bool {
	rules := rulesOf(Ignored, "/"+pattern)
	if !doublestar.ValidatePattern(rules[0].pattern) {
		return false
	}
	for name, kept := range f.kept {
		if f.spent > filterBudget || kept && f.matchIn(rules, name, true) != nil {
			return true
		}
	}
	return false
}
