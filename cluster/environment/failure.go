package environment

import (
	"strings"

	"kiosc/cluster/msg"
)

// FailureKind is the cause of a failed build.
type FailureKind string

// The causes of a failed build.
const (
	MissingPackage FailureKind = "missing"
	Conflict       FailureKind = "conflict"
	HashMismatch   FailureKind = "hash"
	CompileError   FailureKind = "compile"
	// BinaryConflict is between Conda binaries that the Python index could not replace. The pins may be correct.
	BinaryConflict FailureKind = "binary-conflict"
	// NoInterpreter has a subject such as "Python 3.4".
	NoInterpreter FailureKind = "interpreter"
	// NeedsOtherR has three subjects: a package, the range of R that it accepts, and the version of R.
	NeedsOtherR FailureKind = "r-version"
	// NoRPackage has a subject that should be the archive of an R package.
	NoRPackage FailureKind = "r-archive"
	// CannotKeep means that Build.KeepAll cannot be met.
	CannotKeep FailureKind = "keep"

	// These have a repository's URL as their subject.
	Unreachable          FailureKind = "unreachable"
	UntrustedCertificate FailureKind = "certificate"
	LoginRefused         FailureKind = "login"
	IncompleteMirror     FailureKind = "incomplete"
	ToolChecksum         FailureKind = "checksum"
)

// The site settings that a Failure can name.
const (
	CondaSetting        = "KIOSC_CONDA_URL"
	PythonIndexSetting  = "KIOSC_PYTHON_INDEX_URL"
	CRANSetting         = "KIOSC_CRAN_URL"
	BioconductorSetting = "KIOSC_BIOCONDUCTOR_URL"
	ProxySetting        = "KIOSC_INSTALL_PROXY"
)

// Failure explains a failed build. The manager words it, so that it is translated.
type Failure struct {
	Kind FailureKind `json:"kind"`
	// Subjects are the packages or URLs concerned.
	Subjects []string `json:"subjects,omitempty"`
	// Setting selects the repository. It is empty for one that the folder names.
	Setting string `json:"setting,omitempty"`
	// Detail is for the log: a short excerpt of a tool's output, or another hint.
	Detail string `json:"detail,omitempty"`
}

// Text names the cause and the remedy. It is empty for an unknown kind.
func (f *Failure) Text() msg.Text {
	subjects := strings.Join(f.Subjects, ", ")
	switch f.Kind {
	case MissingPackage:
		return msg.New("No repository has the package %s. Correct its name or version, and deploy again. If both "+
			"are correct, ask an administrator to check the package mirrors.", subjects)
	case Conflict:
		return msg.New("These requirements conflict with each other or with their dependencies: %s. Change or "+
			"remove their versions, and deploy again.", subjects)
	case BinaryConflict:
		return msg.New("The Conda binaries of these requirements conflict, and the Python index did not provide them: "+
			"%s. Change or remove their versions. If they work on your computer, ask an administrator to check %s.",
			subjects, PythonIndexSetting)
	case HashMismatch:
		return msg.New("The download of %s does not match the hash in the dependency file. Create the file again, "+
			"or ask an administrator to check the mirror.", subjects)
	case CompileError:
		return msg.New("The package %s could not be built from source. Choose a version that has a binary, or add "+
			"the libraries that it needs to environment.yml. The installation log has the details.", subjects)
	case NoInterpreter:
		return msg.New("%s is not available from conda-forge for this host. Choose another version, and deploy "+
			"again.", subjects)
	case NeedsOtherR:
		if len(f.Subjects) == 3 {
			return msg.New("The package %s needs R %s, but the environment has R %s. Name a suitable version of R in "+
				"renv.lock or runtime.txt, or pin another version of the package.", f.Subjects[0], f.Subjects[1],
				f.Subjects[2])
		}
	case NoRPackage:
		return msg.New("The download from %s is not the archive of an R package. Check its URL and subdirectory in "+
			"the dependency file, or ask an administrator to check the mirror.", subjects)
	case CannotKeep:
		return msg.New("Only the code has changed, but these package versions cannot be kept: %s. Deploy with "+
			"--update-packages to accept other versions.", subjects)
	}
	return f.repositoryText(subjects)
}

// Transient reports whether the same build can succeed later.
func (f *Failure) Transient() bool { return f.Kind == Unreachable }

func (f *Failure) repositoryText(url string) msg.Text {
	switch {
	case f.Kind == UntrustedCertificate:
		return msg.New("The certificate of %s is not trusted. If a private CA has issued it, ask an administrator "+
			"to set KIOSC_INSTALL_CA_FILE.", url)
	case f.Kind == Unreachable && f.Setting == "":
		return msg.New("The repository %s is unreachable. Check its URL in the dependency file, or ask an "+
			"administrator to check KIOSC_INSTALL_PROXY and the egress policy.", url)
	case f.Kind == Unreachable:
		return msg.New("The repository %s is unreachable. Deploy again later, or ask an administrator to check %s, "+
			"KIOSC_INSTALL_PROXY and the egress policy.", url, f.Setting)
	case f.Setting == "" && (f.Kind == LoginRefused || f.Kind == IncompleteMirror):
		return msg.New("The repository %s has refused a download. Check its URL in the dependency file.", url)
	case f.Kind == LoginRefused:
		return msg.New("Access to %s was refused. Ask an administrator to check the credentials in %s.", url, f.Setting)
	case f.Kind == IncompleteMirror:
		return msg.New("The repository %s lacks a file that the installation needs. Ask an administrator to check %s.",
			url, f.Setting)
	case f.Kind == ToolChecksum:
		return msg.New("A download from %s has the wrong checksum, so it was not used. Ask an administrator to check "+
			"KIOSC_CONDA_URL and KIOSC_INSTALL_PROXY.", url)
	}
	return ""
}

// NoteKind is the subject of a Note.
type NoteKind string

// The subjects of notes.
const (
	SkippedPackage NoteKind = "skipped"
	// UnusablePackage is like SkippedPackage, for a package that may exist.
	UnusablePackage NoteKind = "unusable"
	// ChangedVersions lists the versions of Build.Previous that were not kept.
	ChangedVersions NoteKind = "changed"
	// OtherInterpreter has two subjects, such as "Python 3.12" from the plan and "Python 3.9.23".
	OtherInterpreter NoteKind = "interpreter"
)

// Note is a warning about a successful build.
type Note struct {
	Kind     NoteKind `json:"kind"`
	Subjects []string `json:"subjects,omitempty"`
}

// Omits reports whether the subjects are packages that the code names and the environment lacks.
func (n Note) Omits() bool { return n.Kind == SkippedPackage || n.Kind == UnusablePackage }

// Text is empty for an unknown kind.
func (n Note) Text() msg.Text {
	subjects := strings.Join(n.Subjects, ", ")
	switch {
	case n.Kind == SkippedPackage:
		return msg.New("The code names %s, which no repository has. If the app needs it, declare it in a dependency "+
			"file.", subjects)
	case n.Kind == UnusablePackage:
		return msg.New("The code names %s, which could not be downloaded or built. The installation log has the cause. "+
			"If the app needs it, declare it in a dependency file.", subjects)
	case n.Kind == ChangedVersions:
		return msg.New("These packages have changed their version: %s.", subjects)
	case n.Kind == OtherInterpreter && len(n.Subjects) == 2:
		return msg.New("%s is unavailable or lacks binaries of the required packages, so the environment has %s.",
			n.Subjects[0], n.Subjects[1])
	}
	return ""
}
