package importer

import (
	"crypto/sha256"
	"fmt"
	"io"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// checkedAtOnce is how many things one view of the state looks for.
const checkedAtOnce = 500

// check reads back what has come. What isn't there is an error: it had been confirmed.
func (m *importRun) check() error {
	for rest := m.came; len(rest) > 0; {
		now := rest[:min(len(rest), checkedAtOnce)]
		rest = rest[len(now):]
		var files []state.File
		if err := m.into.View(func(tx *state.Tx) error {
			for _, t := range now {
				f, err := m.find(tx, t)
				if err != nil {
					return err
				}
				if f != nil {
					files = append(files, *f)
				}
			}
			return nil
		}); err != nil {
			return err
		}
		for i := range files {
			if err := m.checkFile(&files[i]); err != nil {
				return err
			}
		}
		m.report.Checked.Things += len(now)
	}
	return m.into.View(func(tx *state.Tx) (err error) {
		m.report.Checked.Events, err = tx.VerifyEvents()
		return err
	})
}

// find looks for a thing; a file is returned, as its content is still to be read.
func (m *importRun) find(tx *state.Tx, t thing) (file *state.File, err error) {
	var ok bool
	switch t.kind {
	case "user":
		_, ok, err = tx.User(t.id)
	case "project":
		_, ok, err = tx.Project(t.id)
	case "template":
		_, ok, err = tx.Template(t.id)
	case "container":
		_, ok, err = tx.Container(t.id)
	case "folder":
		_, ok, err = tx.Folder(t.id)
	case "file":
		var f state.File
		if f, ok, err = tx.File(t.id); ok {
			file = &f
		}
	default:
		ok = tx.IsImported(t.kind, t.id)
	}
	if err == nil && !ok {
		err = fault.New(fault.Conflict, msg.New("The %s %s was taken over and is gone again. Did somebody delete it "+
			"meanwhile? Import once more.", t.kind, t.id))
	}
	return file, err
}

func (m *importRun) checkFile(f *state.File) error {
	sum := sha256.New()
	n, err := io.Copy(sum, m.into.FileContent(f))
	if err != nil {
		return fmt.Errorf("reading the file %s again: %w", f.Name, err)
	}
	if [sha256.Size]byte(sum.Sum(nil)) != m.hashes[f.ID] {
		return fault.New(fault.Conflict, msg.New("The file %s (%s) isn't as it was in the export. Did somebody "+
			"change it meanwhile? Import once more.", f.Name, f.ID))
	}
	m.report.Checked.Files++
	m.report.Checked.Bytes += n
	return nil
}
