package volumes

import (
	"errors"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// The limits of Linux, in bytes.
const maxName, maxPath = 255, 4096

// filePath is a clean path relative to a volume's top directory, for which it is empty. It need not be UTF-8.
type filePath string

// parsePath reads a path as human.EscapePath writes it. It may begin with a slash.
func parsePath(text string) (filePath, error) {
	raw := human.UnescapePath(text)
	names := slices.DeleteFunc(strings.Split(raw, "/"), func(name string) bool { return name == "" || name == "." })
	switch {
	case slices.Contains(names, ".."):
		return "", fault.Field("path", "The path must not contain “..”. Enter it from the top of the volume.")
	case len(raw) > maxPath || slices.ContainsFunc(names, func(name string) bool { return !validName(name) }):
		return "", fault.Field("path", "The path is too long, or contains a NUL character.")
	}
	return filePath(strings.Join(names, "/")), nil
}

// parseDestination is parsePath for a path that is to be written.
func parseDestination(text string) (filePath, error) {
	p, err := parsePath(text)
	switch top, _, _ := strings.Cut(string(p), "/"); {
	case err == nil && p == "":
		err = fault.Field("path", "Enter the path of a file or folder in the volume.")
	case top == transfer.WorkFolder:
		err = fault.Field("path", "Kiosc reserves this name for its temporary files. Choose another one.")
	}
	return p, err
}

func validName(name string) bool {
	return name != "" && name != "." && name != ".." && len(name) <= maxName && !strings.ContainsAny(name, "/\x00")
}

// String returns the path as users see and enter it.
func (p filePath) String() string { return human.EscapePath(string(p)) }

// beside returns the path for a restored copy. It keeps the extension of a file, so that apps can open it.
func (p filePath) beside(snapshot string, isFolder bool) filePath {
	folder, name := path.Split(string(p))
	suffix := ".restored-" + snapshot[:state.ShortSnapshotID]
	if ext := path.Ext(name); !isFolder && ext != name && len(ext) < maxName/2 {
		name, suffix = strings.TrimSuffix(name, ext), suffix+ext
	}
	return filePath(folder + cut(name, maxName-len(suffix)) + suffix)
}

// cut shortens a name without splitting a character.
func cut(name string, size int) string {
	for len(name) > size {
		_, last := utf8.DecodeLastRuneInString(name)
		name = name[:len(name)-last]
	}
	return name
}

// fileEvent is event with a path in its details, unless the volume is personal. Guests do not see it, because they
// cannot list the files either.
func fileEvent(a auth.Actor, v *Volume, name string, description msg.Text, p filePath) state.Event {
	e := event(a, v, name, description)
	if e.Classified = true; !v.Personal() {
		e.Extra = map[string]string{"path": "/" + p.String()}
	}
	return timeline.WithAddress(e, a)
}

// ErrFileExists means that a write would replace something without the user's confirmation.
var ErrFileExists = fault.New(fault.Conflict, "The path already exists in the volume. To replace it, confirm this "+
	"with --force (REST: replace).")

// fileError makes the failure of a job on a path user-facing. No message has the path, because errors can be logged.
func fileError(v *Volume, err error) error {
	problem, refused := errors.AsType[transfer.FileProblem](err)
	switch {
	case !refused:
		return hostError(v.Host.Name, err)
	case problem == transfer.FileNotFound:
		return fault.New(fault.NotFound, "The file or folder does not exist.")
	case problem == transfer.FileNotInFolder:
		return fault.New(fault.Conflict, "The path leads through a symbolic link or a file. Kiosc does not follow "+
			"links, so enter the path of the target.")
	case problem == transfer.FileExists:
		return ErrFileExists
	case problem == transfer.FileOtherType:
		return fault.New(fault.Conflict, "An upload cannot replace a folder with a file, or a file with a folder. "+
			"Choose another path.")
	case problem == transfer.FileOverLimit:
		return fault.New(fault.NoRoom, msg.New("The files would exceed the volume's limit of %s. Delete other files, "+
			"or raise the limit.", msg.Bytes(v.Limit)))
	}
	return hostError(v.Host.Name, errBadResponse)
}
