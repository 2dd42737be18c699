package importer

import (
	"crypto/sha256"
	"fmt"
	"io"
	"regexp"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

// check reads back everything that this run or an earlier one imported. A difference is an error for a record of this
// run, and a note for an earlier one, which users may have changed.
func (m *importRun) check() error {
	for _, in := range m.came {
		if err := m.checkItem(in); err != nil {
			return err
		}
	}
	return m.into.View(func(tx *state.Tx) (err error) {
		m.report.Checked.Events, err = tx.VerifyEvents()
		return err
	})
}

func (m *importRun) checkItem(in item) error {
	var got stored
	if err := m.into.View(func(tx *state.Tx) (err error) {
		got, err = find(tx, in)
		return err
	}); err != nil {
		return err
	}
	var differences []string
	switch {
	case !got.exists && !in.earlier:
		return fault.New(fault.Conflict, msg.New("The %s %s was imported but no longer exists. It may have been "+
			"deleted during the import. Run the import again.", in.kind, in.id))
	case !got.exists:
		m.tell(in.kind, in.id, in.name, "It was deleted after an earlier import, and is not imported again.")
		m.skipStart(in)
		return nil
	case in.kind == "file":
		switch same, err := m.checkFile(&got.file); {
		case err != nil:
			return err
		case !same && !in.earlier:
			return fault.New(fault.Conflict, msg.New("The file %s (%s) differs from the export. It may have been "+
				"changed during the import. Run the import again.", got.file.Name, in.id))
		case !same:
			differences = []string{"Content"}
		}
	case in.earlier:
		differences = m.compare(in, got)
	}
	if got.running || len(differences) > 0 {
		m.skipStart(in)
	}
	if len(differences) > 0 {
		m.tell(in.kind, in.id, in.name, "It was imported earlier and is kept, but differs from this export: "+
			strings.Join(differences, ", ")+".")
		return nil
	}
	m.report.Checked.Things++
	return nil
}

// skipStart exempts a container of an earlier run from --start. If it differs from the export, that run may have had
// to empty a field.
func (m *importRun) skipStart(in item) {
	if in.kind == "container" {
		m.containers[in.id].Start = false
	}
}

// stored is the part of a record that check compares.
type stored struct {
	exists, running bool
	title, owner    string
	spec            spec.Spec
	file            state.File
}

func find(tx *state.Tx, in item) (got stored, err error) {
	switch in.kind {
	case "user":
		_, got.exists, err = tx.User(in.id)
	case "project":
		p, ok, err := tx.Project(in.id)
		if err != nil || !ok {
			return got, err
		}
		owner, _, err := tx.OwnerOf(in.id)
		return stored{exists: true, title: p.Title, owner: owner.User}, err
	case "template":
		t, ok, err := tx.Template(in.id)
		return stored{exists: ok, title: t.Title, spec: t.Spec}, err
	case "container":
		c, ok, err := tx.Container(in.id)
		return stored{exists: ok, running: c.Status.State == state.Running, title: c.Spec.Title, spec: c.Spec}, err
	case "folder":
		_, got.exists, err = tx.Folder(in.id)
	case "file":
		got.file, got.exists, err = tx.File(in.id)
	default:
		got.exists = tx.IsImported(in.kind, in.id)
	}
	return got, err
}

// numbered matches the title that the state gives to a record whose own is taken.
var numbered = regexp.MustCompile(`^(.+) \(\d+\)$`)

// compare returns the fields in which a record of an earlier run differs from the export.
func (m *importRun) compare(in item, got stored) (fields []string) {
	if in.spec != nil {
		in.title, got.spec.Title = in.spec.Title, in.spec.Title
		for _, f := range got.spec.Changed(in.spec) {
			fields = append(fields, f.Label.String())
		}
	}
	switch match := numbered.FindStringSubmatch(got.title); {
	case got.title == in.title:
	case match != nil && strings.HasPrefix(in.title, match[1]):
		m.tell(in.kind, in.id, in.name, renamedNote(got.title))
	default:
		fields = append(fields, "Title")
	}
	if got.owner != in.owner {
		fields = append(fields, "Owner")
	}
	return fields
}

func (m *importRun) checkFile(f *state.File) (same bool, err error) {
	sum := sha256.New()
	n, err := io.Copy(sum, m.into.FileContent(f))
	if err != nil {
		return false, fmt.Errorf("verifying the file %s: %w", f.Name, err)
	}
	if same = [sha256.Size]byte(sum.Sum(nil)) == m.hashes[f.ID]; same {
		m.report.Checked.Files++
		m.report.Checked.Bytes += n
	}
	return same, nil
}
