package summary

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment"
	"kiosc/cluster/environment/derive"
	"kiosc/cluster/msg"
)

// ofImage compares what a folder needs with what an image and an install command provide.
func ofImage(index bundle.Index, read Reader, s *Settings) (out Summary) {
	out.Warnings = s.ignored(index)
	if len(s.Framework) > 0 {
		out.compare(index, read, s)
	}
	out.advise(s)
	return out
}

func (out *Summary) compare(index bundle.Index, read Reader, s *Settings) {
	plan, err := derive.Plan(index, read, s.MainFile, s.Framework)
	if err != nil { // the install command decides what is valid
		if plan, err = derive.Plan(nil, read, s.MainFile, s.Framework); err != nil {
			return
		}
	}
	d := &Dependencies{Language: plan.Language, Version: s.version(plan.Language), VersionSource: FromImage}
	out.Dependencies = d
	if mismatch := s.mismatch(&plan, d.Version); mismatch != "" {
		out.Warnings = append(out.Warnings, mismatch)
	}
	lock := s.lockFile(index)
	if lock == "" {
		d.Packages = packagesOf(&plan, environment.FromRuntime)
		var used []string
		for _, p := range packagesOf(&plan, environment.FromCode) {
			used = append(used, p.Name)
		}
		if len(used) > 0 && s.StockImage {
			out.Warnings = append(out.Warnings, msg.New("The code uses %s, but the folder has no %s. If the image "+
				"lacks one of these packages, the app fails.", shortList(used), s.LockFile))
		}
		return
	}
	if !slices.Contains(plan.Sources, lock) { // a built environment would prefer another file
		unused := derive.Unused(index, lock)
		rest := slices.DeleteFunc(slices.Clone(index), func(f bundle.File) bool {
			return slices.Contains(unused, f.Path)
		})
		plan, _ = derive.Plan(rest, read, s.MainFile, s.Framework) // then no packages are listed
	}
	d.Sources, d.Packages = []string{lock}, packagesOf(&plan, lock, environment.FromRuntime)
}

// advise is quiet if the image has all that the folder needs.
func (out *Summary) advise(s *Settings) {
	switch {
	case s.Advice == "":
	case len(out.Warnings) > 0:
		out.Warnings = append(out.Warnings, s.Advice)
	case s.Fallback:
		out.Notes = append(out.Notes, s.Advice)
	}
}

// lockFile returns the path of the file that the install command gets, if there is one. Its case may differ.
func (s *Settings) lockFile(index bundle.Index) string {
	if s.LockFile == "" || strings.TrimSpace(s.InstallCommand) == "" {
		return ""
	}
	if _, ok := index.FindContent(s.LockFile); ok {
		return s.LockFile
	}
	at := slices.IndexFunc(index, func(f bundle.File) bool { return strings.EqualFold(f.Path, s.LockFile) })
	if at >= 0 {
		return index[at].Path
	}
	return ""
}

func (s *Settings) ignored(index bundle.Index) []msg.Text {
	if len(s.Framework) == 0 && strings.TrimSpace(s.InstallCommand) == "" {
		return nil // a static site, or an image that has everything
	}
	onlyVersion := func(file string) bool { // mismatch reports these
		return slices.Contains([]string{".python-version", "runtime.txt"}, path.Base(file))
	}
	switch unused := shortList(slices.DeleteFunc(derive.Unused(index, s.lockFile(index)), onlyVersion)); {
	case unused == "":
		return nil
	case s.LockFile == "" || strings.TrimSpace(s.InstallCommand) == "":
		return []msg.Text{msg.New("These dependency files are ignored, because the app has no lock_file or no "+
			"install_command: %s.", unused)}
	default:
		return []msg.Text{msg.New("These dependency files are ignored, because the install command reads only %s: %s.",
			s.LockFile, unused)}
	}
}

var (
	leadingVersion = regexp.MustCompile(`^\d+\.\d+(\.\d+)?`)
	minorVersion   = regexp.MustCompile(`^\d+\.\d+`)
)

// version returns that of the interpreter, for the images whose tags are known to name it.
func (s *Settings) version(language environment.Ecosystem) string {
	owner, name := path.Split(s.Repository)
	if language == environment.Python && name == "python" ||
		language == environment.R && (name == "r-base" || path.Base(owner) == "rocker") {
		return leadingVersion.FindString(s.Tag)
	}
	return ""
}

func (s *Settings) mismatch(plan *environment.Plan, version string) msg.Text {
	want := plan.Interpreter
	needed, image := Interpreter(plan.Language, want.Version), s.Repository+":"+s.Tag
	switch {
	case want.Origin == environment.FromDefault, version != "" &&
		minorVersion.FindString(version) == minorVersion.FindString(want.Version):
		return ""
	case !want.Pinned && (version == "" || !s.StockImage): // the user's choice may be in the range, too
		return ""
	case version == "":
		return msg.New("The folder needs %s (%s). Check that the image %s has this version.", needed,
			Origin(want.Origin), image)
	}
	return msg.New("The folder needs %s (%s), but the image %s has version %s. If the app fails, choose another tag.",
		needed, Origin(want.Origin), image, version)
}

const maxListed = 30

func shortList(names []string) string {
	if len(names) > maxListed {
		names = append(names[:maxListed:maxListed], "…")
	}
	return strings.Join(names, ", ")
}
