// Package datamount knows where the data of data mounts comes from: directories of Docker hosts, and NFS exports.
//
// It owns how a source is written, which one lies in which, and what of a host no app ever gets. It looks at no disk:
// managers use it when a data mount is defined, and agents before they mount one.
package datamount

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// Source is a directory of Docker hosts, such as /srv/data, or an NFS export, such as nfs.example.org:/export/data.
type Source string

// MaxSource is how long a source may be, in bytes.
const MaxSource = 1024

var errSource = errors.New("specify a directory such as /srv/data, or an NFS export such as " +
	"nfs.example.org:/export/data")

// export matches a server, and a path on it.
var export = regexp.MustCompile(`^([A-Za-z0-9][A-Za-z0-9.-]*|\[[0-9A-Fa-f:.]+\]):(/.*)$`)

// Parse reads a source as people write it, and brings it into the one form in which sources are compared.
func Parse(text string) (Source, error) {
	server, dir := "", strings.TrimSpace(text)
	if parts := export.FindStringSubmatch(dir); parts != nil {
		server, dir = strings.ToLower(parts[1])+":", parts[2]
	}
	odd := func(r rune) bool { return r == ',' || r == ':' || r == unicode.ReplacementChar || unicode.IsControl(r) }
	if !strings.HasPrefix(dir, "/") || strings.ContainsFunc(dir, odd) || len(text) > MaxSource {
		return "", errSource
	}
	return Source(server + path.Clean(dir)), nil
}

// ParseAllowed is Parse for what the administrators of a Docker host let apps have.
func ParseAllowed(text string) (Source, error) {
	s, err := Parse(text)
	if err != nil {
		return "", err
	}
	if dir := s.System(); dir != "" {
		return "", fmt.Errorf("%s cannot be mounted in apps, because %s is a system directory", s, dir)
	}
	return s, nil
}

// Export are the server and the path on it of an NFS export; both are empty for a directory.
func (s Source) Export() (server, dir string) {
	parts := export.FindStringSubmatch(string(s))
	if parts == nil {
		return "", ""
	}
	return strings.Trim(parts[1], "[]"), parts[2]
}

// Within tells whether the source is another one or lies below it.
func (s Source) Within(other Source) bool {
	return s == other || strings.HasPrefix(string(s), strings.TrimSuffix(string(other), "/")+"/")
}

// system is what no app ever gets of a Docker host. Agents add where their Docker Engine keeps its data, and they their
// own.
var system = []Source{"/bin", "/boot", "/dev", "/etc", "/lib", "/lib64", "/proc", "/root", "/run", "/sbin", "/sys",
	"/usr", "/var/lib/containerd", "/var/lib/docker", "/var/lib/kiosc", "/var/lib/kiosc-agent", "/var/run"}

// System is a directory of the system, or one of more, that lies in the source, or that the source lies in; empty for
// none.
func (s Source) System(more ...Source) Source {
	for _, dir := range slices.Concat(system, more) {
		if s.Within(dir) || dir.Within(s) {
			return dir
		}
	}
	return ""
}

// DefaultOptions are those of an NFS export without others.
const DefaultOptions = "vers=4"

// options are the names of those that say how an NFS server is spoken to, and nothing else.
var options = strings.Fields(`vers nfsvers minorversion proto port mountproto mountport mountvers sec soft softerr hard
	timeo retrans rsize wsize ac noac acregmin acregmax acdirmin acdirmax actimeo cto nocto lookupcache lock nolock
	local_lock nconnect noatime nodiratime sharecache nosharecache resvport noresvport rdirplus nordirplus`)

var optionValue = regexp.MustCompile(`^[A-Za-z0-9_:.]*$`)

// CheckOptions refuses what isn't among the options of an NFS export.
func CheckOptions(text string) error {
	for option := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(option, "=")
		if !slices.Contains(options, name) || !optionValue.MatchString(value) {
			return fmt.Errorf("%q is not a supported NFS mount option; use options such as vers=4.2,hard", option)
		}
	}
	return nil
}
