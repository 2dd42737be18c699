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
)

// Failure explains a failed build. The manager words it, so that it is translated.
type Failure struct {
	Kind FailureKind `json:"kind"`
	// Subjects are the packages or URLs concerned.
	Subjects []string `json:"subjects,omitempty"`
	// Detail is a short excerpt of a tool's output.
	Detail string `json:"detail,omitempty"`
}

// Text names the cause and the remedy. It is empty for an unknown kind.
func (f *Failure) Text() msg.Text {
	if f.Kind == MissingPackage {
		return msg.New("No repository has the package %s. Correct its name or version, and deploy again.",
			strings.Join(f.Subjects, ", "))
	}
	return ""
}

// NoteKind is the subject of a Note.
type NoteKind string

// The subjects of notes.
const (
	SkippedPackage NoteKind = "skipped"
)

// Note is a warning about a successful build.
type Note struct {
	Kind     NoteKind `json:"kind"`
	Subjects []string `json:"subjects,omitempty"`
}

// Text is empty for an unknown kind.
func (n *Note) Text() msg.Text {
	if n.Kind == SkippedPackage {
		return msg.New("The code names %s, which no repository has. If the app needs it, declare it in a dependency "+
			"file.", strings.Join(n.Subjects, ", "))
	}
	return ""
}
