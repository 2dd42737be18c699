package install

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"kiosc/cluster/bundle"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/textfile"
	"kiosc/cluster/transfer"
)

// code returns an instance's bundle of code, and its files.
func (i *Installer) code(ctx context.Context, in *state.Instance) (code state.Bundle, index bundle.Index, err error) {
	err = i.cfg.Node.Store().View(func(tx *state.Tx) (err error) {
		var exists bool
		if code, exists, err = tx.Bundle(in.Project, in.Spec.Bundle); err == nil && !exists {
			err = fault.New(fault.NotFound, "The app's files are no longer stored. Deploy the folder again.")
		}
		return err
	})
	if err == nil {
		index, err = i.cfg.Bundles.Index(ctx, &code)
	}
	return code, index, err
}

// readLockFile returns the lock file of an instance's code, if it has one.
func (i *Installer) readLockFile(ctx context.Context, in *state.Instance) (lock []byte, exists bool, err error) {
	if in.Spec.LockFile == "" {
		return nil, false, nil
	}
	code, index, err := i.code(ctx, in)
	file, exists := findLockFile(index, in.Spec.LockFile)
	if err != nil || !exists {
		return nil, false, err
	}
	if file.Size > transfer.MaxLockFile {
		return nil, true, fault.New(fault.Invalid, msg.New("%s exceeds the limit of %s for a lock file. Check the "+
			"lock_file setting.", in.Spec.LockFile, msg.Bytes(transfer.MaxLockFile)))
	}
	if lock, err = i.cfg.Bundles.ReadFile(ctx, &code, index, file.Path, file.Size); err != nil {
		return nil, true, err
	}
	if lock, err = asUTF8(lock); err != nil {
		err = fault.New(fault.Invalid, msg.New("The text of %s is damaged or truncated. Save it as UTF-8, and deploy "+
			"again.", in.Spec.LockFile))
	}
	return lock, true, err
}

// findLockFile falls back to another case of the name, as the user's own file system may do.
func findLockFile(index bundle.Index, name string) (bundle.File, bool) {
	if _, exact := index.FindContent(name); !exact {
		if at := slices.IndexFunc(index, func(f bundle.File) bool { return strings.EqualFold(f.Path, name) }); at >= 0 {
			name = index[at].Path
		}
	}
	return index.FindContent(name)
}

// asUTF8 undoes what Windows does to a text file, which not every package manager reads. It keeps a binary file.
func asUTF8(raw []byte) ([]byte, error) {
	text, err := textfile.Decode(raw)
	switch {
	case err != nil:
		return nil, err
	case bytes.IndexByte(text, 0) >= 0:
		return raw, nil
	}
	// The guess needs no warning, because only comments and descriptions have accented letters.
	if converted, _, err := textfile.FromLegacy(text); err == nil {
		return converted, nil
	}
	return text, nil
}
