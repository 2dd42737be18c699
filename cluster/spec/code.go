package spec

import (
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/validate"
)

const (
	// MainFilePlaceholder stands for Spec.MainFile in the command and the environment.
	MainFilePlaceholder = "__KIOSC_MAIN_FILE__"
	// DependenciesPath is where the install command writes, and where the app finds the result.
	DependenciesPath = "/kiosc-deps"
	// LockFileVariable has the path of the lock file in the container that runs the install command.
	LockFileVariable = "KIOSC_LOCK_FILE"

	maxDetectionRule   = 4 << 10 // bytes
	maxPackagesUpdated = 64
)

// The fields that only containers have, and only templates.
const (
	FieldBundle          = "bundle"
	FieldPackagesUpdated = "packages_updated"
	FieldDetect          = "detect"
)

// KeepCode takes the code fields from other settings.
func (s *Spec) KeepCode(from *Spec) {
	for _, f := range codeFields {
		f.Value.SetText(s, f.Value.Text(from))
	}
}

// IsRuntime reports whether code can be deployed with these settings.
func (s *Spec) IsRuntime() bool { return s.BundlePath != "" }

// Installs reports whether a start may need dependencies. That depends on the bundle's files only if NeedsLockFile.
func (s *Spec) Installs() bool { return s.Bundle != "" && strings.TrimSpace(s.InstallCommand) != "" }

// NeedsLockFile reports whether the install command is skipped if the bundle has no lock file. A command that ends with
// the lock file has nothing else to install. Any other one runs with an empty file.
func (s *Spec) NeedsLockFile() bool {
	return strings.HasSuffix(strings.TrimRight(s.InstallCommand, "\"} \t\r\n"), LockFileVariable)
}

var codeFields = []Field{
	{
		Name:    FieldBundle,
		Label:   "Code",
		Section: SectionCode,
		Since:   validate.ReleaseA3110a68,
		Help:    "Digest of the uploaded code, which each deployment sets.",
		Value:   nullTextField(len("sha256:")+64, func(s *Spec) *string { return &s.Bundle }).also(checkBundle),
	},
	{
		Name:    "bundle_path",
		Label:   "Mount path",
		Section: SectionCode,
		Since:   validate.ReleaseA3110a68,
		Help:    "Directory that receives the uploaded code, and the app's working directory.",
		HelpInTemplate: "Optional directory for uploaded code, such as `/srv/app`, which lets this template run " +
			"deployed code.",
		Value: nullTextField(MaxPath, func(s *Spec) *string {
			return &s.BundlePath
		}).cleaned(mountPath).also(checkBundlePath),
	},
	{
		Name:    "main_file",
		Label:   "Main file",
		Section: SectionCode,
		Since:   validate.ReleaseA3110a68,
		Help:    "Optional file in the code that replaces `__KIOSC_MAIN_FILE__` in the command and in variables.",
		Value:   bundleFileField(func(s *Spec) *string { return &s.MainFile }),
	},
	{
		Name:    "lock_file",
		Label:   "Lock file",
		Section: SectionCode,
		Since:   validate.ReleaseA3110a68,
		Help:    "Optional file in the code that lists the dependencies, such as `requirements.txt`.",
		Value:   bundleFileField(func(s *Spec) *string { return &s.LockFile }),
	},
	{
		Name:    "install_command",
		Label:   "Install command",
		Section: SectionCode,
		Since:   validate.ReleaseA3110a68,
		Help:    "Optional shell command that installs the packages of the lock file into `/kiosc-deps`.",
		Value:   longTextField(MaxCommand, func(s *Spec) *string { return &s.InstallCommand }),
	},
	{
		Name:    FieldPackagesUpdated,
		Label:   "Last package update",
		Section: SectionCode,
		Since:   validate.Level7,
		Help:    "Time of the last `kiosc deploy --update-packages`; a new value installs the newest packages.",
		Value:   nullTextField(maxPackagesUpdated, func(s *Spec) *string { return &s.PackagesUpdated }),
	},
	{
		Name:    FieldDetect,
		Label:   "Detection rule",
		Section: SectionCode,
		Since:   validate.ReleaseA3110a68,
		Live:    true,
		Help: "Files that select this template, one per line, such as `app.R` or `app.py import streamlit`; leave it " +
			"empty to turn detection off.",
		About: "Only templates have it. See [Detection rules](deploying.md#detection-rules).",
		Value: longTextField(maxDetectionRule, func(s *Spec) *string { return &s.Detect }).area(4).
			normalized(normalizeRule),
	},
}

func normalizeRule(s *Spec, stored []Spec) msg.Text {
	var known []string
	for _, old := range stored {
		known = append(known, old.Detect)
	}
	rule, err := bundle.EnteredRule(s.Detect, known...)
	if err != nil {
		return msg.OfError(err)
	}
	s.Detect = rule
	return ""
}

var bundleDigest = regexp.MustCompile(`^sha256:[0-9a-f]{64}$`)

func checkBundle(f validate.Result, name string, s *Spec) {
	if s.Bundle != "" && !bundleDigest.MatchString(s.Bundle) {
		f.Add(name, "Enter the digest of uploaded code, or deploy a folder.")
	}
}

func checkBundlePath(f validate.Result, name string, s *Spec) {
	if s.BundlePath == "" {
		if s.Bundle != "" {
			f.Add(name, "Deployed code needs a mount path, such as /srv/app.")
		}
		return
	}
	checkPlace(f, name, "code directory", s.BundlePath, append([]string{DependenciesPath}, systemPaths...))
	// Copying the code there would overwrite the user's data.
	var mounts []string
	for _, v := range s.Volumes {
		mounts = append(mounts, v.Path)
	}
	for _, d := range s.DataMounts {
		mounts = append(mounts, d.Path)
	}
	if at := slices.IndexFunc(mounts, func(m string) bool { return below(s.BundlePath, m) }); at >= 0 {
		f.Add(name, msg.New("The code cannot be placed in the volume or data mount at %s. Change one of the paths.",
			mounts[at]))
	}
}

func bundleFileField(at func(*Spec) *string) Value {
	return nullTextField(MaxPath, at).cleaned(func(text string) string {
		return bundle.NormalName(notation.Trim(text))
	}).also(func(f validate.Result, name string, s *Spec) {
		if file := *at(s); file != "" && (!fs.ValidPath(file) || file == "." || strings.ContainsAny(file, "\x00\r\n")) {
			f.Add(name, "Enter a path relative to the deployed folder, such as app.py.")
		}
	})
}
