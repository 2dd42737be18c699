//go:build linux

package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"kiosc/manager/settings"
)

// probeRequest asks whether the service may access a path, with a mode of access(2).
type probeRequest struct {
	Path string
	Mode uint32
}

// probeResponse is the view from inside the sandbox. Groups begins with the primary group.
type probeResponse struct {
	UID     int
	Groups  []int
	Results []probeResult
}

type probeResult struct {
	Errno    unix.Errno
	Inode    uint64 // 0 if the path cannot be reached
	ReadOnly bool
}

// serveProbe is the part of the check that runs in the sandbox. It changes nothing.
func serveProbe(in io.Reader, out io.Writer) error {
	var requests []probeRequest
	if err := json.NewDecoder(in).Decode(&requests); err != nil {
		return fmt.Errorf("reading the paths to check: %w", err)
	}
	groups, _ := os.Getgroups()
	response := probeResponse{UID: os.Getuid(), Groups: append([]int{os.Getgid()}, groups...)}
	for _, request := range requests {
		response.Results = append(response.Results, request.try())
	}
	return json.NewEncoder(out).Encode(response)
}

func (r probeRequest) try() probeResult {
	var stat unix.Stat_t
	var fs unix.Statfs_t
	_, _ = unix.Stat(r.Path, &stat), unix.Statfs(r.Path, &fs) // Access fails too
	errno, _ := errors.AsType[unix.Errno](unix.Access(r.Path, r.Mode))
	return probeResult{errno, stat.Ino, fs.Flags&unix.ST_RDONLY != 0}
}

// checkAccess checks paths as the service's user and inside its sandbox, if root runs it where the unit is installed.
// note says what was or was not checked.
func checkAccess(ctx context.Context, name string, paths []settings.Path) (mistakes settings.Mistakes, note string) {
	if os.Geteuid() != 0 || !hasSystemd() {
		return nil, ""
	}
	ctx, cancel := context.WithTimeout(ctx, sandboxTimeout+10*time.Second)
	defer cancel()
	unchecked := func(err error) string {
		return fmt.Sprintf("WARNING: access to files and directories was not checked as the user of %s or inside "+
			"its sandbox: %s", name, err)
	}
	u, err := findUnit(ctx, name)
	if err != nil {
		return nil, unchecked(err)
	} else if u == nil {
		return nil, ""
	}
	if u.properties["NeedDaemonReload"] == "yes" {
		note = "WARNING: the unit " + name + " has changed on disk. Before you restart it, run: systemctl " +
			"daemon-reload\n"
	}
	// The service's credentials exist only in its own sandbox.
	paths = slices.DeleteFunc(paths, func(p settings.Path) bool {
		return strings.HasPrefix(p.Name, "/run/credentials/")
	})
	var requests []probeRequest
	for _, p := range paths {
		requests = append(requests, requestFor(p))
	}
	response, err := u.probe(ctx, requests)
	if err != nil {
		for _, dir := range strings.Fields(u.properties["ReadWritePaths"]) {
			if _, err := os.Stat(dir); filepath.IsAbs(dir) && errors.Is(err, os.ErrNotExist) {
				mistakes = append(mistakes, fmt.Sprintf("%s cannot start, because %s in its ReadWritePaths= does not "+
					"exist. Run: install -d -m 700 -o %s %s", name, dir, cmp.Or(u.properties["User"], "root"),
					shellWord(dir)))
			}
		}
		return mistakes, note + unchecked(err)
	}
	service := serviceView{name, response}
	for i, p := range paths {
		if problem := service.diagnose(p, requests[i], response.Results[i]); problem != "" {
			mistakes = append(mistakes, fmt.Sprintf("%s is %q: %s", p.Variable, p.Name, problem))
		}
	}
	return mistakes, note + fmt.Sprintf("Checked file access as the user %s, inside the sandbox of %s.",
		service.user(), name)
}

// requestFor asks about the parent of a missing directory.
func requestFor(p settings.Path) probeRequest {
	switch p.Access {
	case settings.Read:
		return probeRequest{p.Name, unix.R_OK}
	case settings.Execute:
		return probeRequest{p.Name, unix.R_OK | unix.X_OK}
	}
	path := p.Name
	for filepath.IsAbs(path) && isAbsent(path) {
		path = filepath.Dir(path)
	}
	if path != p.Name && p.Variable == "KIOSC_DATA_DIR" && filepath.Dir(p.Name) == "/var/lib" {
		path = p.Name // probably StateDirectory=, which systemd creates before the probe
	}
	return probeRequest{path, unix.R_OK | unix.W_OK | unix.X_OK}
}

func isAbsent(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, os.ErrNotExist)
}

// serviceView explains the results of a probe to root.
type serviceView struct {
	unit string
	probeResponse
}

func (s serviceView) user() string {
	if found, err := user.LookupId(fmt.Sprint(s.UID)); err == nil {
		return found.Username
	}
	return fmt.Sprint(s.UID)
}

func (s serviceView) group() string {
	if found, err := user.LookupGroupId(fmt.Sprint(s.Groups[0])); err == nil {
		return found.Name
	}
	return fmt.Sprint(s.Groups[0])
}

// protectedHome matches what ProtectHome= makes inaccessible.
var protectedHome = regexp.MustCompile(`^/(home|root|run/user)(/|$)`)

// diagnose returns why the service cannot use a path and how to fix that, or "".
func (s serviceView) diagnose(p settings.Path, request probeRequest, inside probeResult) string {
	writes, word := request.Mode&unix.W_OK != 0, shellWord(p.Name)
	outside := request.try()
	resolved, _ := filepath.EvalSymlinks(request.Path)
	info, err := os.Stat(p.Name)
	absent := errors.Is(err, os.ErrNotExist)
	var fixes []string
	switch {
	case !filepath.IsAbs(p.Name):
		if inside.Errno == 0 && inside.Inode == outside.Inode {
			return ""
		}
		return "the service has another working directory. Specify an absolute path"
	case absent && !writes:
		if inside.Errno == 0 || p.Variable != "KIOSC_BROWSER" { // reading the settings reports the others
			return ""
		}
		return "the file does not exist"
	case err == nil && info.IsDir() != writes:
		return map[bool]string{true: "it is not a directory", false: "it is a directory"}[writes]
	case inside.Errno == unix.ENOENT && outside.Inode != 0,
		inside.Errno != 0 && inside.Inode != outside.Inode && protectedHome.MatchString(resolved),
		inside.Inode != outside.Inode && (resolved == "/tmp" || resolved == "/var/tmp"):
		return fmt.Sprintf("the sandbox of %s hides this path (ProtectHome=, PrivateTmp= or similar). Move it to %s",
			s.unit, map[bool]string{true: "a directory such as /srv", false: "/etc/kiosc"}[writes])
	case absent && (p.Access == settings.Write || inside.Errno != 0 ||
		p.Variable == "KIOSC_STORE" && isAbsent(filepath.Dir(p.Name))):
		fixes = append(fixes, fmt.Sprintf("Run: install -d -m 700 -o %s -g %s %s", s.user(), s.group(), word))
	case inside.Errno == 0:
		return ""
	default:
		if commands := s.permissionFixes(p, request.Mode); len(commands) > 0 {
			fixes = append(fixes, "Run: "+strings.Join(commands, " && "))
		}
	}
	switch {
	case writes && outside.ReadOnly:
		fixes = append(fixes, "Mount its file system read-write")
	case writes && (inside.ReadOnly || inside.Errno == unix.ENOENT):
		path := p.Name
		if strings.ContainsAny(path, " \t") {
			path = `"` + path + `"`
		}
		fixes = append(fixes, fmt.Sprintf("Run \"systemctl edit %s\" and add under [Service]: ReadWritePaths=%s",
			s.unit, path))
	case len(fixes) == 0:
		fixes = append(fixes, "Check its ACLs and mount options, and the output of: systemctl cat "+s.unit)
	}
	problem := "the directory does not exist"
	if !absent {
		verb := map[bool]settings.Access{true: settings.Write, false: p.Access}[writes]
		problem = fmt.Sprintf("the service's user %s cannot %s it (%s)", s.user(), verb, inside.Errno)
	}
	return problem + ".\n    " + strings.Join(fixes, "\n    ")
}

// permissionFixes returns the commands that grant access to a path and to the directories that lead to it.
func (s serviceView) permissionFixes(p settings.Path, mode uint32) (commands []string) {
	resolved, _ := filepath.EvalSymlinks(p.Name)
	for _, path := range []string{p.Name, resolved} {
		for dir := filepath.Dir(path); len(dir) > 1; dir = filepath.Dir(dir) {
			// Changing the group would lock out other services that share the directory.
			if command := "chmod o+x " + shellWord(dir); !s.permits(dir, unix.X_OK) &&
				!slices.Contains(commands, command) {
				commands = append(commands, command)
			}
		}
	}
	word := shellWord(p.Name)
	switch {
	case s.permits(p.Name, mode):
	case p.Access == settings.Read:
		commands = append(commands, "chgrp "+s.group()+" "+word, "chmod g+r "+word)
	case p.Access == settings.Execute:
		commands = append(commands, "chgrp "+s.group()+" "+word, "chmod g+rx "+word)
	case !ownsContent(p.Name):
		commands = append(commands, "chown "+s.user()+": "+word, "chmod u+rwx "+word)
	default:
		commands = append(commands, "chown -R "+s.user()+": "+word, "chmod u+rwx "+word)
	}
	return commands
}

// ownsContent reports whether a directory is a node's data directory or a content store. Any other may hold files of
// others, which a recursive command must not touch.
func ownsContent(dir string) bool {
	return slices.ContainsFunc([]string{"cluster.key", "managers.json", "kiosc-store.json"}, func(name string) bool {
		return !isAbsent(filepath.Join(dir, name))
	})
}

// permits reports whether the owner and mode of a path allow the access.
func (s serviceView) permits(path string, mode uint32) bool {
	var stat unix.Stat_t
	switch {
	case unix.Stat(path, &stat) != nil:
		return true
	case int(stat.Uid) == s.UID:
		mode <<= 6
	case slices.Contains(s.Groups, int(stat.Gid)):
		mode <<= 3
	}
	return stat.Mode&mode == mode
}
