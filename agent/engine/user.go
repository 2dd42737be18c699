package engine

import (
	"archive/tar"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
)

// maxAccountFile bounds how much is read of an image's /etc/passwd and /etc/group, in bytes.
const maxAccountFile = 4 << 20

// isRoot reports whether a USER instruction names root.
func isRoot(user string) bool {
	name, _, _ := strings.Cut(user, ":")
	return name == "" || name == "0" || name == "root"
}

// resolveUser returns the IDs for a USER instruction, user[:group], by the account files of a Docker container.
func (e *Engine) resolveUser(ctx context.Context, dockerID, user string) (uid, gid int, err error) {
	name, group, _ := strings.Cut(user, ":")
	uid, primary, err := e.lookUpAccount(ctx, dockerID, "/etc/passwd", name)
	if err != nil || group == "" {
		gid, _ = parseID(primary) // like Docker, use group 0 for a user without an entry
		return uid, gid, err
	}
	gid, _, err = e.lookUpAccount(ctx, dockerID, "/etc/group", group)
	return uid, gid, err
}

// lookUpAccount returns the ID of a user or group, and the field that follows it. A number needs no entry.
func (e *Engine) lookUpAccount(ctx context.Context, dockerID, file, name string) (id int, next string, err error) {
	text, err := e.readFile(ctx, dockerID, file)
	if err != nil && !errdefs.IsNotFound(err) {
		return 0, "", err
	}
	number, numeric := parseID(name)
	for line := range strings.Lines(string(text)) {
		fields := strings.SplitN(strings.TrimSpace(line)+":::", ":", 5)
		if id, ok := parseID(fields[2]); ok && (numeric && id == number || !numeric && fields[0] == name) {
			return id, fields[3], nil
		}
	}
	if !numeric {
		return 0, "", fmt.Errorf("the image's %s has no entry for %q", file, name)
	}
	return number, "", nil
}

func parseID(text string) (int, bool) {
	id, err := strconv.ParseUint(text, 10, 31)
	return int(id), err == nil
}

// readFile reads an account file, which may be a symbolic link.
func (e *Engine) readFile(ctx context.Context, dockerID, file string) ([]byte, error) {
	content, stat, err := e.docker.CopyFromContainer(ctx, dockerID, file)
	if err == nil && stat.LinkTarget != "" { // fully resolved by Docker
		content.Close()
		content, _, err = e.docker.CopyFromContainer(ctx, dockerID, stat.LinkTarget)
	}
	if err != nil {
		return nil, err
	}
	defer content.Close()
	archive := tar.NewReader(content)
	if _, err := archive.Next(); err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(archive, maxAccountFile))
}
