package importer

import (
	"maps"
	"slices"
	"strconv"

	"kiosc/manager/client"
	"kiosc/manager/service/importer/dump"
)

func itoa(n int) string { return strconv.Itoa(n) }

// Report accumulates the result of an import.
type Report struct{ client.ImportReport }

// maxNotes bounds the notes of a report.
const maxNotes = 20_000

func newReport(from *dump.Reader, o Options) *Report {
	r := &Report{client.ImportReport{
		DryRun:     o.DryRun,
		Exported:   from.Header.Exported.Time,
		Notes:      []client.ImportNote{},
		Containers: []*client.ImportedContainer{},
	}}
	for _, kind := range []string{"user", "project", "role", "site", "invite", "template", "container", "folder",
		"file",
		"hyperlink", logLines, events, "token"} {
		r.count(kind)
	}
	return r
}

// count is the count of a kind.
func (r *Report) count(kind string) *client.ImportCount {
	for _, c := range r.Counts {
		if c.Kind == kind {
			return c
		}
	}
	c := &client.ImportCount{Kind: kind}
	r.Counts = append(r.Counts, c)
	return c
}

func (r *Report) add(n client.ImportNote) {
	if len(r.Notes) >= maxNotes {
		r.MoreNotes++
		return
	}
	r.Notes = append(r.Notes, n)
}

func (r *Report) note(kind, id, name, text string) {
	r.add(client.ImportNote{Kind: kind, UUID: id, Name: name, Text: text})
}

func (r *Report) leftOut(kind, id, name, why string) {
	r.count(kind).LeftOut++
	r.add(client.ImportNote{Kind: kind, UUID: id, Name: name, Text: why, LeftOut: true})
}

func (r *Report) unreadable(u *dump.Unreadable) {
	kind := u.Kind
	if kind == "" {
		kind = "line"
	}
	r.leftOut(kind, "", "line "+itoa(u.Line), "The record is invalid: "+u.Why+".")
}

// noteChangedText summarizes changes that may affect too many records to list.
func (m *importRun) noteChangedText() {
	for _, kind := range slices.Sorted(maps.Keys(m.shortened)) {
		m.report.note(kind, "", "text", "Values that were too long are truncated: "+itoa(m.shortened[kind])+".")
	}
	if m.from.Recoded > 0 {
		m.report.note("line", "", itoa(m.from.FirstRecoded), "It is not UTF-8, and was read as Windows-1252 if "+
			"possible. Check accented letters. Lines affected: "+itoa(m.from.Recoded)+".")
	}
}

// compare tells of things that the database had and the export doesn't have.
func (r *Report) compare(total map[string]int) {
	for _, kind := range []string{"user", "project", "container", "token"} {
		c := r.count(kind)
		if missing := total[kind] - c.New - c.Here - c.LeftOut; missing != 0 {
			r.leftOut(kind, "", itoa(missing), "The export has fewer records than the database had. Export again.")
		}
	}
	slices.SortStableFunc(r.Notes, func(a, b client.ImportNote) int {
		switch {
		case a.LeftOut == b.LeftOut:
			return 0
		case a.LeftOut:
			return -1
		}
		return 1
	})
}
