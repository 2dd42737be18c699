package importer

import (
	"context"
	"errors"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/service/timeline"
)

// The most that one command has: things, and roughly bytes.
const (
	batchThings = 100
	batchBytes  = 128 << 10
)

// batch gathers things of one kind for a command.
type batch struct {
	kind    string
	command state.Imported
	names   map[string]string // by id
	notes   map[string][]string
	order   []string // of the ids
	bytes   int
}

// item is a thing on its way. size is roughly that of its texts, and notes say what isn't as it was.
type item struct {
	kind, id, name string
	size           int
	notes          []string
	// If earlier is set, a previous run imported the item, and check compares the other fields with the state.
	earlier      bool
	title, owner string     // of a project
	spec         *spec.Spec // of a container or template
}

func newItem(kind, id, name string, size int, notes []string) item {
	return item{kind: kind, id: id, name: name, size: size, notes: notes}
}

// add has a thing come with the next command, unless it has come before.
func (m *importRun) add(ctx context.Context, in item, put func(*state.Imported)) error {
	if known, err := m.known(in); err != nil || known {
		return err
	}
	b := &m.batch
	if b.kind != in.kind || len(b.order) >= batchThings || b.bytes+in.size > batchBytes {
		if err := m.flush(ctx); err != nil {
			return err
		}
		*b = batch{kind: in.kind, names: make(map[string]string), notes: make(map[string][]string)}
	}
	b.names[in.id], b.notes[in.id] = in.name, in.notes
	b.order, b.bytes = append(b.order, in.id), b.bytes+in.size
	put(&b.command)
	return nil
}

// known reports whether a previous run imported an item. It repeats the notes: an interrupted run has no report.
func (m *importRun) known(in item) (known bool, err error) {
	kind, id := in.kind, in.id
	err = m.into.View(func(tx *state.Tx) error {
		known = tx.IsImported(kind, id)
		return nil
	})
	if !known || err != nil {
		return false, err
	}
	m.report.count(kind).Here++
	if c := m.containers[id]; kind == "container" {
		c.Here = true
	}
	for _, text := range in.notes {
		m.tell(kind, id, in.name, text)
	}
	in.earlier = true
	m.came = append(m.came, in)
	return true, nil
}

// flush proposes what was gathered of anything.
func (m *importRun) flush(ctx context.Context) error {
	return errors.Join(m.flushThings(ctx), m.flushLog(ctx), m.flushEvents(ctx))
}

func (m *importRun) flushThings(ctx context.Context) error {
	b := m.batch
	if m.batch = (batch{}); len(b.order) == 0 {
		return nil
	}
	result, err := m.propose(ctx, &b.command, msg.New("%d records of type %s", len(b.order), b.kind))
	if err != nil {
		return err
	}
	count := m.report.count(b.kind)
	count.New += result.Came
	count.Here += result.Here
	for _, renamed := range result.Renamed {
		b.notes[renamed.ID] = append(b.notes[renamed.ID], renamedNote(renamed.Text))
	}
	var uploads []string
	for _, refused := range result.LeftOut {
		m.leaveOut(b.kind, refused.ID, b.names[refused.ID], refused.Text)
		delete(b.names, refused.ID)
		for _, f := range b.command.Files {
			if f.File.ID == refused.ID && f.Content.Chunks > 0 {
				uploads = append(uploads, f.Content.Upload)
			}
		}
	}
	for _, id := range b.order {
		if _, ok := b.names[id]; !ok {
			continue
		}
		m.came = append(m.came, item{kind: b.kind, id: id})
		for _, text := range b.notes[id] {
			m.tell(b.kind, id, b.names[id], text)
		}
	}
	if len(uploads) == 0 {
		return nil
	}
	_, err = m.into.propose(ctx, &state.UploadsDropped{IDs: uploads})
	return err
}

func renamedNote(title string) string {
	return "It was renamed to \"" + title + "\", because its title was already in use."
}

// propose has the timeline tell what comes; empty for what was told before.
func (m *importRun) propose(ctx context.Context, c *state.Imported, what msg.Text) (r state.ImportResult, err error) {
	c.Site = m.from.Header.Site
	if what != "" {
		c.Event = timeline.NewEvent(m.actor, timeline.AppAdmin, "", "import",
			msg.New("import from Kiosc 0.5: %s", what))
	}
	got, err := m.into.propose(ctx, c)
	r, _ = got.(state.ImportResult)
	return r, err
}

// tell notes something about a thing that comes, and leaveOut why one doesn't: containers have a line of their own.
func (m *importRun) tell(kind, id, name, text string) {
	if c := m.containers[id]; kind == "container" && c != nil {
		c.Notes = append(c.Notes, text)
		return
	}
	m.report.note(kind, id, name, text)
}

func (m *importRun) leaveOut(kind, id, name, why string) {
	if c := m.containers[id]; kind == "container" && c != nil {
		c.Notes, c.LeftOut, c.Start = append(c.Notes, why), true, false
		m.report.count(kind).LeftOut++
		return
	}
	if kind == "project" {
		delete(m.projects, id)
	}
	m.report.leftOut(kind, id, name, why)
}
