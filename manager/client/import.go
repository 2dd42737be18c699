package client

import (
	"context"
	"io"
	"time"
)

// ImportInput holds the options of an import.
type ImportInput struct {
	DryRun       bool `json:"dry_run"`
	WithoutLogs  bool `json:"without_logs"`
	DropIPLimits bool `json:"drop_ip_limits"`
}

// ImportReport is the result of an import.
type ImportReport struct {
	DryRun     bool                 `json:"dry_run"`
	Exported   time.Time            `json:"exported"`
	Counts     []*ImportCount       `json:"counts"`
	Notes      []ImportNote         `json:"notes"`
	MoreNotes  int                  `json:"more_notes,omitempty"` // number of omitted notes
	Containers []*ImportedContainer `json:"containers"`
	Checked    ImportCheck          `json:"checked"`
	// ExpiredTokens are counted as left out, although nothing is lost with them.
	ExpiredTokens int `json:"expired_tokens,omitempty"`
}

// ImportCount counts objects of one kind.
type ImportCount struct {
	Kind    string `json:"kind"`
	New     int    `json:"new"`
	Here    int    `json:"here"` // imported earlier
	LeftOut int    `json:"left_out"`
}

// ImportNote explains why an object was changed or skipped.
type ImportNote struct {
	Kind    string `json:"kind"`
	UUID    string `json:"uuid,omitempty"`
	Name    string `json:"name"`
	Text    string `json:"text"`
	LeftOut bool   `json:"left_out"`
}

// ImportedContainer is the result for one container.
type ImportedContainer struct {
	UUID     string   `json:"uuid"`
	Name     string   `json:"name"`                // including its project
	Was      string   `json:"state"`               // state on the original site
	DockerID string   `json:"docker_id,omitempty"` // of its old Docker container
	Notes    []string `json:"notes,omitempty"`
	LeftOut  bool     `json:"left_out"`
	Here     bool     `json:"here"`  // imported earlier
	Start    bool     `json:"start"` // it was running and can be started
}

// ImportCheck counts the objects that were verified after an import.
type ImportCheck struct {
	Things int    `json:"things"`
	Files  int    `json:"files"`
	Bytes  int64  `json:"bytes"` // of the files
	Events uint64 `json:"events"`
}

// MaxImportStarts limits the containers per StartImported request, so that their images are not all pulled at once.
const MaxImportStarts = 10

// StartImportedInput selects imported containers.
type StartImportedInput struct {
	Containers []string `json:"containers"`
}

// ImportStart is the result of starting an imported container.
type ImportStart struct {
	Container string `json:"container"`
	Refused   string `json:"refused,omitempty"` // why it was not started
}

// Import imports a database export of Kiosc 0.5 (Python). It requires the admin socket.
func (c *Client) Import(ctx context.Context, in ImportInput, export io.Reader) (ImportReport, error) {
	r := post("/kioscadmin/api/import").form(in, "kiosc.jsonl", export)
	r.extraTime = 24 * time.Hour // the import only begins when the upload is complete
	return upload[ImportReport](ctx, c, r)
}

// StartImported starts imported containers as their project owners. It requires the admin socket.
func (c *Client) StartImported(ctx context.Context, in StartImportedInput) ([]ImportStart, error) {
	return call[[]ImportStart](ctx, c, post("/kioscadmin/api/import/start").json(in))
}
