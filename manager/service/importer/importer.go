// Package importer imports data from the original Kiosc (Python) into a new cluster. It maps the records that package
// dump reads to commands, which the state validates, and reports the result.
//
// Invariants:
//   - A dry run executes the same code on a temporary copy of the state.
//   - A truncated export changes nothing.
//   - Repeating an interrupted import completes it, without creating duplicates or undoing later changes.
//   - Memory holds one batch, plus what the report and the final check need for each record.
//   - Secrets enter the state only sealed or hashed.
package importer

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"log/slog"
	"sync"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/importer/dump"
	"kiosc/manager/service/timeline"
)

// Config is what a Service works with. The functions tell the site's settings of now.
type Config struct {
	Node              *consensus.Node
	Timeline          *timeline.Timeline
	Sealer            auth.Sealer
	Files             func() state.FileLimits
	MaxInactivityDays func() int
	DelegateLimit     func() int // 0 for any number
	// DefaultAdmin names the user who gets the projects of skipped users.
	DefaultAdmin func() string
	// Scarce reports whether a manager is low on disk space.
	Scarce func() bool
	// Start starts an app.
	Start func(ctx context.Context, a auth.Actor, container string) error
	// Issuer is the OpenID provider of this site; empty for none.
	Issuer string
	// Dir holds the temporary copy of the export, or of the state in a dry run; empty for the system default.
	Dir    string
	Logger *slog.Logger
}

// Service is safe for use by many goroutines.
type Service struct {
	cfg  Config
	busy sync.Mutex // held by the import under way
}

// New makes a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// Options say how much moves in.
type Options struct {
	DryRun       bool // only the report
	WithoutLogs  bool
	DropIPLimits bool // let people in from anywhere
}

var (
	errBusy = fault.New(fault.Conflict, "Another import is in progress on this manager. Wait for it to finish.")
	errOld  = fault.New(fault.Conflict, "Some managers are too old for this import. Run \"kiosc node ls\" to find "+
		"them, and upgrade them first.")
)

// Import takes over what an export has, for administrators. Where it is cut off, the next one goes on. The report tells
// of everything that isn't as it was.
func (s *Service) Import(ctx context.Context, a auth.Actor, export io.Reader, o Options) (*Report, error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	if !s.busy.TryLock() {
		return nil, errBusy
	}
	defer s.busy.Unlock()
	if !o.DryRun {
		complete, err := s.spool(ctx, export)
		if err != nil {
			return nil, err
		}
		defer complete.Close()
		export = complete
	}
	from, err := dump.NewReader(export)
	if err != nil {
		return nil, err
	}
	var into target = &cluster{s.cfg.Timeline, s.cfg.Node.Store()}
	if o.DryRun {
		if into, err = newTrial(s.cfg.Dir, s.cfg.Node.Store()); err != nil {
			return nil, err
		}
	}
	m := newMove(s.cfg, a, o, from, into)
	err = m.run(ctx)
	if closed := into.close(); err == nil {
		err = closed
	}
	if err != nil {
		s.cfg.Logger.Error("import interrupted; the next import will resume it", "dry_run", o.DryRun, "error", err)
		return nil, err
	}
	// Replaying an import takes as long as the import. The other managers take their snapshots within seconds.
	if err := s.cfg.Node.SnapshotIfDue(); err != nil {
		s.cfg.Logger.Warn("cannot take a Raft snapshot after the import", "error", err)
	}
	s.cfg.Logger.Info("import finished", "dry_run", o.DryRun, "things", m.report.Checked.Things)
	return m.report, nil
}

// importRun is one import.
type importRun struct {
	cfg    Config
	actor  auth.Actor
	opts   Options
	from   *dump.Reader
	into   target
	report *Report
	batch  batch
	now    time.Time
	level  state.FeatureLevel

	projects   map[string]*project // by id; of those that came or were here
	containers map[string]*client.ImportedContainer
	users      map[dump.ID]string // names, including those of skipped users
	came       []item
	shortened  map[string]int               // number of truncated entries by kind
	hashes     map[string][sha256.Size]byte // of files that came, by id
	log        part[state.LogEntry]
	events     part[state.Event]
}

// project is what later things need to know of one.
type project struct {
	title     string // with those of its categories
	delegates int
}

func newMove(cfg Config, a auth.Actor, o Options, from *dump.Reader, into target) *importRun {
	return &importRun{
		cfg:        cfg,
		actor:      a,
		opts:       o,
		from:       from,
		into:       into,
		report:     newReport(from, o),
		now:        timeline.Now(),
		users:      make(map[dump.ID]string),
		shortened:  make(map[string]int),
		projects:   make(map[string]*project),
		containers: make(map[string]*client.ImportedContainer),
		hashes:     make(map[string][sha256.Size]byte),
	}
}

// checkTarget returns the feature level of a state that accepts an import from site.
func checkTarget(view func(func(*state.Tx) error) error, site string) (level state.FeatureLevel, err error) {
	err = view(func(tx *state.Tx) error {
		if level = tx.FeatureLevel(); level < state.Release090 {
			return errOld
		}
		return tx.CanImport(site)
	})
	return level, err
}

func (m *importRun) run(ctx context.Context) (err error) {
	m.level, err = checkTarget(m.into.View, m.from.Header.Site)
	for err == nil {
		var thing any
		if thing, err = m.from.Next(); err == nil {
			err = m.take(ctx, thing)
		}
	}
	if !errors.Is(err, io.EOF) {
		return err
	}
	if err := m.flush(ctx); err != nil {
		return err
	}
	m.noteChangedText()
	m.report.compare(m.from.Total)
	return m.check()
}

// take brings one thing on its way. What can't come is a matter for the report and no error.
func (m *importRun) take(ctx context.Context, thing any) error {
	switch t := thing.(type) {
	case *dump.Unreadable:
		m.report.unreadable(t)
	case *dump.User:
		return m.user(ctx, t)
	case *dump.Project:
		return m.project(ctx, t)
	case *dump.Role:
		return m.role(ctx, t)
	case *dump.Site:
		return m.site(ctx, t)
	case *dump.Invite:
		return m.invite(ctx, t)
	case *dump.Setting:
		m.report.note("setting", "", t.Name, "This setting is not imported. Values skipped: "+itoa(t.Count)+".")
	case *dump.Template:
		return m.template(ctx, t)
	case *dump.Container:
		return m.container(ctx, t)
	case *dump.Folder:
		return m.folder(ctx, t)
	case *dump.File:
		return m.file(ctx, t)
	case *dump.Hyperlink:
		m.report.leftOut("hyperlink", string(t.UUID), m.in(t.Project, t.Name), "Hyperlinks are not imported: "+t.URL)
	case *dump.LogLine:
		return m.logLine(ctx, t)
	case *dump.Event:
		return m.event(ctx, t)
	case *dump.Token:
		return m.token(ctx, t)
	}
	return nil
}

// in is what people call a thing of a project.
func (m *importRun) in(id dump.ID, name string) string {
	if p := m.projects[string(id)]; p != nil {
		return p.title + state.TitleSeparator + name
	}
	return name
}
