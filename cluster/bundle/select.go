package bundle

import (
	"context"
	"io/fs"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"kiosc/cluster/msg"
)

// MaxEntries limits the entries of an archive or a file list, including those that are skipped.
const MaxEntries = 10 * MaxFiles

// Select applies the skip rules to the entries of an archive or an upload, and removes folders that wrap all the rest.
// It opens only IgnoreFile.
func Select(ctx context.Context, entries []Entry) (kept []Entry, skipped []Skip, err error) {
	if len(entries) > MaxEntries {
		return nil, nil, ErrTooManyFiles
	}
	if entries, err = cleanNames(entries); err != nil {
		return nil, nil, err
	}
	entries, folder := unwrap(entries)
	ignore, err := ignoreFileIn(entries)
	if err != nil {
		return nil, nil, err
	}
	filter, err := NewFilter(ignore)
	if err != nil {
		return nil, nil, err
	}
	filter.folder = folder
	environments := make(map[string]bool)
	for _, e := range entries {
		for _, marker := range environmentMarkers {
			if dir, _, found := strings.Cut(e.Name+"/", "/"+marker+"/"); found {
				environments[dir] = true
			}
		}
	}
	skips := func(name string, dir, guessed bool) bool {
		if _, known := filter.kept[name]; !known && err == nil && filter.spent <= filterBudget {
			var why msg.Text
			if why, err = filter.visit(visited{name, dir, environments[name], guessed}); why != "" {
				skipped = append(skipped, skipOf(name, dir, why))
			}
		}
		return !filter.kept[name]
	}
	for _, e := range entries {
		skip := false
		for at, c := range e.Name {
			skip = skip || c == '/' && skips(e.Name[:at], true, e.guessed)
		}
		if !skip && !skips(e.Name, e.Mode.IsDir(), e.guessed) {
			kept = append(kept, e)
		}
		switch {
		case err != nil:
			return nil, nil, err
		case len(kept) > MaxFiles+len(ConfigFiles) || len(filter.kept) > MaxEntries:
			return nil, nil, ErrTooManyFiles
		case filter.spent > filterBudget:
			return nil, nil, msg.Error(msg.New("%s has too many or too long patterns for this number of files",
				IgnoreFile))
		case ctx.Err() != nil:
			return nil, nil, ctx.Err()
		}
	}
	if err := filter.finish(); err != nil {
		return nil, nil, err
	}
	sortSkips(skipped)
	return kept, skipped, nil
}

// ignoreFileIn returns the content of IgnoreFile, if there is one.
func ignoreFileIn(entries []Entry) ([]byte, error) {
	isIgnoreFile := func(e Entry) bool { return e.Name == IgnoreFile }
	switch at := slices.IndexFunc(entries, isIgnoreFile); {
	case at < 0:
		return nil, nil
	case slices.ContainsFunc(entries[at+1:], isIgnoreFile):
		return nil, msg.Error(msg.New("the file %s is listed twice", IgnoreFile))
	default:
		return readControlFile(entries[at])
	}
}

// NormalName accepts the backslashes of Windows, and composes the accents that macOS stores separately.
func NormalName(name string) string {
	return strings.TrimPrefix(strings.ReplaceAll(norm.NFC.String(name), `\`, "/"), "./")
}

func cleanNames(entries []Entry) (cleaned []Entry, err error) {
	for _, e := range entries {
		if strings.HasSuffix(e.Name, "/") || strings.HasSuffix(e.Name, `\`) && e.Size == 0 {
			e.Mode = fs.ModeDir
		}
		if e.Name = strings.TrimSuffix(NormalName(e.Name), "/"); e.Name == "" && e.Mode.IsDir() {
			continue
		}
		if first, _, _ := strings.Cut(e.Name, "/"); len(first) == 2 && first[1] == ':' { // a drive letter
			return nil, errOutside(e.Name)
		}
		if !fs.ValidPath(e.Name) || len(e.Name) > 4*MaxPath {
			return nil, CheckPath(e.Name)
		}
		cleaned = append(cleaned, e)
	}
	return cleaned, nil
}

// maxWrappers limits the folders that unwrap removes.
const maxWrappers = 8

// unwrap also returns the name of the innermost folder that it has removed.
func unwrap(entries []Entry) (_ []Entry, folder string) {
	builtIn := Filter{rules: builtInRules}
	for range maxWrappers {
		tops := make(map[string]bool) // whether it is a folder
		for _, e := range entries {
			top, _, nested := strings.Cut(e.Name, "/")
			tops[top] = tops[top] || nested || e.Mode.IsDir()
		}
		wrapper := ""
		for top, dir := range tops {
			switch r := builtIn.match(top, dir); {
			case r != nil && r.reason == Temporary:
			case r != nil || likenessOf(top, dir) == likeIgnore || !dir || wrapper != "":
				return entries, folder
			default:
				wrapper = top + "/"
			}
		}
		if wrapper == "" {
			return entries, folder
		}
		entries = slices.DeleteFunc(entries, func(e Entry) bool { return !strings.HasPrefix(e.Name, wrapper) })
		folder = strings.TrimSuffix(wrapper, "/")
		for i := range entries {
			entries[i].Name = entries[i].Name[len(wrapper):]
		}
	}
	return entries, folder
}
