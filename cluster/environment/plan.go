package environment

import (
	"encoding/json"

	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
)

// The origins of a requirement or an interpreter version, other than the path of a file.
const (
	FromCode    = "code"
	FromRuntime = "runtime"
	FromDefault = "default"
	// FromPins means that old package versions have selected the interpreter.
	FromPins = "pins"
)

// Plan is what a folder needs.
type Plan struct {
	// Language is Python or R.
	Language    Ecosystem   `json:"language"`
	Interpreter Interpreter `json:"interpreter"`
	// Sources are the dependency files that were used, and FromCode if the code has named packages.
	Sources []string `json:"sources,omitempty"`
	// Requirements are sorted by ecosystem and name. A name repeats only with different markers.
	Requirements []Requirement `json:"requirements,omitempty"`
	// Channels are the Conda channels of environment.yml, without those that every environment has.
	Channels []string `json:"channels,omitempty"`
	// Repositories are the R repositories and Python indexes that the folder names.
	Repositories []Repository `json:"repositories,omitempty"`
	// Bioconductor is the release that a lock file names, such as "3.20".
	Bioconductor string `json:"bioconductor,omitempty"`
	// Files are the package archives in the folder that requirements refer to, by path.
	Files map[string][]byte `json:"files,omitempty"`
	// ImportPaths are the folder's directories that Python must search, as for "-e ." or a src layout.
	ImportPaths []string   `json:"import_paths,omitempty"`
	Warnings    []msg.Text `json:"-"`
}

// Interpreter selects the version of Python or R.
type Interpreter struct {
	// Version is the first choice, such as "3.12" or "4.4.1".
	Version string `json:"version"`
	// Range is what the folder accepts, such as ">=3.9,<3.13". If Version has no binaries for the requirements, the
	// builder may choose another one in the range. An empty range has no limits.
	Range string `json:"range,omitempty"`
	// Pinned means that the folder names Version. Another patch release needs a warning, and any other is an error.
	Pinned bool `json:"pinned,omitempty"`
	// Origin is the path of a file, FromPins or FromDefault.
	Origin string `json:"origin"`
}

// Requirement is a package to install.
type Requirement struct {
	Ecosystem Ecosystem `json:"ecosystem"`
	Name      string    `json:"name"`
	// Version is an exact pin. Range is any other restriction, such as ">=1.2,<2", in the ecosystem's notation.
	Version string `json:"version,omitempty"`
	Range   string `json:"range,omitempty"`
	// Origin is the path of a file, FromCode or FromRuntime. A package from the code is optional.
	Origin string `json:"origin"`
	// Constraint means that the entry only restricts the version, if another package needs this one.
	Constraint bool `json:"constraint,omitempty"`
	// Repository is a Conda channel, "CRAN", "Bioconductor", or the name of one of Plan.Repositories. It is optional.
	Repository string `json:"repository,omitempty"`
	// URL is a Git URL with its revision, the URL of an archive, or a key of Plan.Files. It is optional.
	URL string `json:"url,omitempty"`
	// Unnamed means that the folder gives only URL or Remote. Name is then a label, and the package can have another.
	Unnamed bool `json:"unnamed,omitempty"`

	// Extras, Marker and Hashes are as in requirements.txt. A hash starts with its algorithm, as in "sha256:".
	Extras []string `json:"extras,omitempty"`
	Marker string   `json:"marker,omitempty"`
	Hashes []string `json:"hashes,omitempty"`
	// Remote has the Remote fields of an R package's record in renv.lock, such as RemoteType and RemoteSha.
	Remote map[string]string `json:"remote,omitempty"`
	// Build is the build string of a Conda package.
	Build string `json:"build,omitempty"`
}

// Repository is a source of packages that the folder names.
type Repository struct {
	Ecosystem Ecosystem `json:"ecosystem"`
	Name      string    `json:"name,omitempty"`
	// URL can contain the user's credentials, as can that of a Requirement.
	URL  string `json:"url"`
	Role Role   `json:"role,omitempty"`
}

// Role says how a Python index is used. Without one, it is searched in addition to PyPI.
type Role string

// The roles of Python indexes.
const (
	DefaultIndex  Role = "default"  // replaces PyPI
	ExplicitIndex Role = "explicit" // only for the requirements that name it
	FindLinks     Role = "links"    // a page of links, as for --find-links
)

// ID is the ecosystem and the name, as in "python:numpy".
func (r *Requirement) ID() string { return string(r.Ecosystem) + ":" + r.Name }

// Inferred returns the IDs of the requirements that only the code names.
func (p *Plan) Inferred() (ids []string) {
	for _, r := range p.Requirements {
		if r.Origin == FromCode {
			ids = append(ids, r.ID())
		}
	}
	return ids
}

// Digest identifies what the plan installs.
func (p *Plan) Digest() string {
	encoded, _ := json.Marshal(p) // its types cannot fail
	return oci.BlobOf(encoded).Digest
}
