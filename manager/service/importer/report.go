package importer

import (
	"slices"
	"strconv"
	"time"

	"kiosc/manager/service/importer/dump"
)

func itoa(n int) string { return strconv.Itoa(n) }

// Report tells what became of an export.
type Report struct {
	DryRun   bool      `json:"dry_run"`
	Exported time.Time `json:"exported"`
	Counts   []*Count  `json:"counts"`
	// Notes are about what isn't as it was, and what didn't come. MoreNotes counts those for which there was no room.
	Notes      []Note             `json:"notes"`
	MoreNotes  int                `json:"more_notes,omitempty"`
	Containers []*ContainerReport `json:"containers"`
	// Checked is what was read back at the end.
	Checked Checked `json:"checked"`
}

// Count counts things of one kind. Here are those that were there before.
type Count struct {
	Kind    string `json:"kind"`
	New     int    `json:"new"`
	Here    int    `json:"here"`
	LeftOut int    `json:"left_out"`
}

// Note is a sentence about a thing.
type Note struct {
	Kind    string `json:"kind"`
	UUID    string `json:"uuid,omitempty"`
	Name    string `json:"name"`
	Text    string `json:"text"`
	LeftOut bool   `json:"left_out"`
}

// ContainerReport is the line of one container.
type ContainerReport struct {
	UUID string `json:"uuid"`
	Name string `json:"name"`  // with its project
	Was  string `json:"state"` // at the original
	// DockerID is of its old Docker container; empty for none.
	DockerID string   `json:"docker_id,omitempty"`
	Notes    []string `json:"notes,omitempty"`
	LeftOut  bool     `json:"left_out"`
	Here     bool     `json:"here"`  // it had come before, and stays as it is
	Start    bool     `json:"start"` // it ran, and can be started as it is
}

// Checked counts what was found as it had come.
type Checked struct {
	Things int   `json:"things"`
	Files  int   `json:"files"` // whose content is the same
	Bytes  int64 `json:"bytes"` // of these
	// Events is how many the timeline has in an unbroken chain.
	Events uint64 `json:"events"`
}

// maxNotes bounds the notes of a report.
const maxNotes = 20_000

func newReport(from *dump.Reader, o Options) *Report {
	r := &Report{DryRun: o.DryRun, Exported: from.Header.Exported.Time, Notes: []Note{},
		Containers: []*ContainerReport{}}
	for _, kind := range []string{"user", "project", "role", "site", "invite", "template", "container", "folder",
		"file",
		"hyperlink", logLines, events, "token"} {
		r.count(kind)
	}
	return r
}

// count is the count of a kind.
func (r *Report) count(kind string) *Count {
	for _, c := range r.Counts {
		if c.Kind == kind {
			return c
		}
	}
	c := &Count{Kind: kind}
	r.Counts = append(r.Counts, c)
	return c
}

func (r *Report) add(n Note) {
	if len(r.Notes) >= maxNotes {
		r.MoreNotes++
		return
	}
	r.Notes = append(r.Notes, n)
}

func (r *Report) note(kind, id, name, text string) {
	r.add(Note{Kind: kind, UUID: id, Name: name, Text: text})
}

func (r *Report) leftOut(kind, id, name, why string) {
	r.count(kind).LeftOut++
	r.add(Note{Kind: kind, UUID: id, Name: name, Text: why, LeftOut: true})
}

func (r *Report) unreadable(u *dump.Unreadable) {
	kind := u.Kind
	if kind == "" {
		kind = "line"
	}
	r.leftOut(kind, "", "line "+itoa(u.Line), "It can't be read: "+u.Why+".")
}

// compare tells of things that the database had and the export doesn't have.
func (r *Report) compare(total map[string]int) {
	for _, kind := range []string{"user", "project", "container", "token"} {
		c := r.count(kind)
		if missing := total[kind] - c.New - c.Here - c.LeftOut; missing != 0 {
			r.leftOut(kind, "", itoa(missing), "The database had more than the export has. Make the export again.")
		}
	}
	slices.SortStableFunc(r.Notes, func(a, b Note) int {
		switch {
		case a.LeftOut == b.LeftOut:
			return 0
		case a.LeftOut:
			return -1
		}
		return 1
	})
}
