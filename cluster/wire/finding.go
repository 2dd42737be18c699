package wire

// Check says whether the agent runs an app's code after the response to Spec.Probe; see package appcheck.
type Check string

// The checks. An app must outlive the session of CheckShared. CheckDisposable is for an instance that serves only one
// user, and so may exit with its session.
const (
	CheckShared     Check = "shared"
	CheckDisposable Check = "disposable"
)

// FindingKind is what a check has noticed.
type FindingKind string

// The kinds of findings. The first fails the check, and the others are warnings.
const (
	CodeFails      FindingKind = "fails"
	PartFails      FindingKind = "part"
	SessionUnclear FindingKind = "unclear"
	Unfinished     FindingKind = "unfinished"
)

// MaxFindings bounds Observed.Findings, and MaxFindingLine each Finding.Line, in bytes.
const (
	MaxFindings    = 4
	MaxFindingLine = 2 << 10
)

// Finding is a result of running an app's code. The manager words it.
type Finding struct {
	Kind FindingKind
	// Line is the decisive line from the app's output or session. It may be empty, and may contain secrets.
	Line string `cbor:",omitempty"`
}

// Fatal reports whether the finding fails the check.
func (f Finding) Fatal() bool { return f.Kind == CodeFails }
