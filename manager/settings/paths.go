//go:build linux

package settings

import (
	"os/exec"
	"strings"

	"kiosc/cluster/blob/s3"
	"kiosc/cluster/notation"
)

// Access is what a node does with a path.
type Access string

// The kinds of access.
const (
	Read    Access = "read"
	Execute Access = "run"
	Write   Access = "write to" // an existing directory
	Create  Access = "create"   // a directory, if it is missing, and write to it
)

// Path is a file or directory that a setting names.
type Path struct {
	Variable, Name string
	Access         Access
}

// pathAccess has the settings that name a path, besides those of the form "file" and those that end in _FILE.
var pathAccess = map[string]Access{
	"KIOSC_TLS_CERT": Read, "KIOSC_TLS_KEY": Read, "KIOSC_ACME_DNS_HOOK": Execute, "KIOSC_BROWSER": Execute,
	"KIOSC_DATA_DIR": Create, "KIOSC_STORE": Create, "KIOSC_BACKUPS_DIR": Write,
}

// Paths returns what the node needs at its next start. Call it after Read, even if that failed.
func (v *Values) Paths() (paths []Path) {
	for _, s := range v.used {
		name, access := notation.Trim(s.Value.String()), pathAccess[s.Variable]
		if s.Value.form == "file" || strings.HasSuffix(s.Variable, inFile) {
			access = Read
		}
		if access == "" || name == "" || s3.Is(name) || s.Value.once && !v.first() {
			continue
		}
		if access == Execute {
			if found, err := exec.LookPath(name); err == nil {
				name = found
			}
		}
		paths = append(paths, Path{s.Variable, name, access})
	}
	return paths
}
