package bundle

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
)

// likeness is the control file that a name resembles. Editors, file managers and sync clients rename files, and the
// author of such a file still expects it to apply.
type likeness int

const (
	ordinary likeness = iota
	likeIgnore
	likeConfig
	// maybeConfig is a name in the top folder that an app could also use for a file of its own.
	maybeConfig
)

const (
	backupWords = `bak|backup|old|orig|save|sw[a-p]|te?mp|example|sample|template|dist|identifier`
	copyWords   = `copy|of|kopie|von|copie|copia|de|di|van|` + backupWords
	filler      = `(?:\P{L}|\(.*\)|` + copyWords + `)*`
	yamlSuffix  = `(?:ya?ml|yam|ymal|yalm)(?:$|\P{L}|txt)`
	// maxTypos is small enough to tell IgnoreFile from the ignore files of other tools.
	maxTypos = 2
)

var (
	backupName      = regexp.MustCompile(`[~#]|\P{L}(?:` + backupWords + `)(?:$|\P{L})`)
	configName      = regexp.MustCompile(`^` + filler + `kiosc` + filler + yamlSuffix)
	maybeConfigName = regexp.MustCompile(`^\.?(?:kiosc\P{L}.*\.|(?:kiosk|kisoc|koisc|kios|kioscs)\.)` + yamlSuffix)

	// contentTypes are the extensions of pages and programs about a control file.
	contentTypes = []string{".html", ".htm", ".md", ".qmd", ".rmd", ".rst", ".ipynb", ".pdf", ".png", ".jpg", ".svg",
		".css", ".js", ".ts", ".py", ".r", ".go", ".sh"}
)

func likenessOf(name string, dir bool) likeness {
	base := strings.TrimSpace(fold(path.Base(name)))
	hidden := strings.HasPrefix(base, ".")
	dir = dir && path.Ext(base) != ".rtfd"                              // a document of TextEdit
	if !strings.Contains(base, "k") || strings.HasPrefix(base, "._") || // macOS keeps attributes in ._NAME
		!hidden && slices.Contains(contentTypes, path.Ext(base)) {
		return ordinary
	}
	letters := strings.Join(strings.FieldsFunc(base, func(r rune) bool { return !unicode.IsLetter(r) }), "")
	stem, want := strings.TrimSuffix(strings.TrimSuffix(letters, "txt"), "rtf"), IgnoreFile[1:]
	mistyped := strings.HasPrefix(stem, "k") && len(stem) <= len(want)+maxTypos && human.Edits(stem, want) <= maxTypos
	switch {
	case dir && !hidden:
		return ordinary
	case mistyped || strings.Contains(letters, want):
		return likeIgnore
	case dir:
		return ordinary
	case configName.MatchString(base):
		return likeConfig
	case !strings.Contains(name, "/") && maybeConfigName.MatchString(base):
		return maybeConfig
	}
	return ordinary
}

// isBackup reports whether a name marks a file as not in use.
func isBackup(name string) bool { return backupName.MatchString(fold(path.Base(name))) }

func isControlFile(name string) bool { return name == IgnoreFile || slices.Contains(ConfigFiles, name) }

func errUnreadIgnore(name string) error {
	if strings.Contains(name, "/") {
		return msg.Error(msg.New("%s would have no effect; move its patterns to the .kioscignore in the top folder",
			name))
	}
	return msg.Error(msg.New("\"%s\" would have no effect; keep all patterns in one plain text file that is named "+
		"exactly .kioscignore", name))
}

func errUnreadConfig(name string) error {
	return msg.Error(msg.New("\"%s\" would have no effect; rename it to kiosc.yaml, or list it in .kioscignore", name))
}

func errNotRegular(name string) error {
	return msg.Error(msg.New("%s is a folder, a special file or a link that cannot be followed; replace it with a "+
		"plain text file", name))
}

// CheckFiltered rejects an index whose client has overlooked a control file, as older CLIs do. It is not part of
// NewIndex, because stored bundles must remain valid.
func (x Index) CheckFiltered() error {
	builtIn := Filter{rules: builtInRules}
	for _, f := range x {
		switch like := likenessOf(f.Path, f.Dir); {
		case f.Path == IgnoreFile:
			return msg.Error("this route does not apply .kioscignore; omit it and the files that it lists, or " +
				"upload a zip file")
		case like == likeIgnore && !isBackup(f.Path):
			return errUnreadIgnore(f.Path)
		case like == likeConfig && builtIn.match(f.Path, false) == nil: // clients send the others only on request
			return msg.Error(msg.New("\"%s\" would be published, but may contain secrets; rename it to kiosc.yaml, "+
				"or list it in .kioscignore", f.Path))
		}
	}
	return nil
}
