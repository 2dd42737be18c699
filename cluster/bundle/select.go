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
	entries = unwrap(entries)
	var ignore []byte
	environments := make(map[string]bool)
	for _, e := range entries {
		if e.Name == IgnoreFile && e.Mode.IsRegular() {
			if ignore, err = readControlFile(e); err != nil {
				return nil, nil, err
			}
		}
		for _, marker := range environmentMarkers {
			if dir, _, found := strings.Cut(e.Name+"/", "/"+marker+"/"); found {
				environments[dir] = true
			}
		}
	}
	filter, err := NewFilter(ignore)
	if err != nil {
		return nil, nil, err
	}
	decided := make(map[string]msg.Text)
	skips := func(name string, dir bool) bool {
		why, known := decided[name]
		if !known && filter.spent <= filterBudget {
			if why = filter.Skips(name, dir, environments[name]); why != "" {
				skipped = append(skipped, skipOf(name, dir, why))
			}
			decided[name] = why
		}
		return why != ""
	}
	for _, e := range entries {
		skip := false
		for at, c := range e.Name {
			skip = skip || c == '/' && skips(e.Name[:at], true)
		}
		if isControlFile(e.Name) || !skip && !skips(e.Name, e.Mode.IsDir()) {
			kept = append(kept, e)
		}
		if len(kept) > MaxFiles+len(ConfigFiles) || len(decided) > MaxEntries {
			return nil, nil, ErrTooManyFiles
		} else if filter.spent > filterBudget {
			return nil, nil, msg.Error(msg.New("%s has too many or too long patterns for this number of files",
				IgnoreFile))
		} else if ctx.Err() != nil {
			return nil, nil, ctx.Err()
		}
	}
	sortSkips(skipped)
	return kept, skipped, nil
}

// cleanNames accepts the backslashes of Windows, and composes the accents that macOS stores separately.
func cleanNames(entries []Entry) (cleaned []Entry, err error) {
	for _, e := range entries {
		e.Name = strings.ReplaceAll(norm.NFC.String(e.Name), `\`, "/")
		if strings.HasSuffix(e.Name, "/") {
			e.Mode = fs.ModeDir
		}
		if e.Name = strings.TrimSuffix(strings.TrimPrefix(e.Name, "./"), "/"); e.Name == "" && e.Mode.IsDir() {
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

func unwrap(entries []Entry) []Entry {
	builtIn := Filter{rules: builtInRules}
	for range maxWrappers {
		tops := make(map[string]bool) // whether it is a folder
		for _, e := range entries {
			top, _, nested := strings.Cut(e.Name, "/")
			tops[top] = tops[top] || nested || e.Mode.IsDir()
		}
		wrapper := ""
		for top, dir := range tops {
			switch why := builtIn.Skips(top, dir, false); {
			case why == Temporary:
			case why != "" || !dir || wrapper != "":
				return entries
			default:
				wrapper = top + "/"
			}
		}
		if wrapper == "" {
			return entries
		}
		entries = slices.DeleteFunc(entries, func(e Entry) bool { return !strings.HasPrefix(e.Name, wrapper) })
		for i := range entries {
			entries[i].Name = entries[i].Name[len(wrapper):]
		}
	}
	return entries
}
