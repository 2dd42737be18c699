package state

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"kiosc/cluster/msg"
	"kiosc/cluster/store"
)

var (
	bucketLogs    = bucket("logs")     // container id, sequence (8 bytes) → LogChunk
	bucketLogMeta = bucket("log_meta") // container id → LogMeta
)

// Level is a log line's weight.
type Level string

const (
	Debug   Level = "debug" // for superusers only
	Info    Level = "info"
	Warning Level = "warning"
	Severe  Level = "error"
)

// Process says which part of Kiosc wrote a log line.
type Process string

const (
	ProcessObject Process = "object" // a container was made or changed
	ProcessAction Process = "action" // a user asked for an action
	ProcessTask   Process = "task"   // Kiosc carries out an action
	ProcessDocker Process = "docker" // the container's own output, and Docker's answers
	ProcessProxy  Process = "proxy"  // access to the app
)

// LogEntry is one line of a container's log.
type LogEntry struct {
	Time    time.Time `cbor:"t"`
	Level   Level     `cbor:"l,omitempty"` // empty for info
	User    string    `cbor:"u,omitempty"` // user name; empty for nobody
	Process Process   `cbor:"p"`
	Text    string    `cbor:"x"`
	// Instance is the id of the instance that a line in the log of its container is from, and Visitor the name of whose
	// own it was then. Both are empty for lines of the container itself, and stored once for each LogChunk.
	Instance string `cbor:"-"`
	Visitor  string `cbor:"-"`
}

// InstanceName is how people tell one instance from others: by whose own it is, else by the beginning of its id.
func InstanceName(id, visitor string) msg.Text {
	if visitor != "" {
		return msg.New("of %s", visitor)
	}
	return msg.Verbatim(id[:min(len(id), 8)])
}

// Message is the text, after the name of the instance that it is from.
func (e *LogEntry) Message() string {
	if e.Instance == "" {
		return e.Text
	}
	return InstanceName(e.Instance, e.Visitor).String() + " | " + e.Text
}

// Format gives the line as people know it: [YYYY-MM-DD HH:MM:SS LEVEL user] (Process) message.
func (e LogEntry) Format(zone *time.Location) string {
	level, user, process := e.Level, e.User, e.Process
	if level == "" {
		level = Info
	}
	if user == "" {
		user = "anonymous"
	}
	if process == "" {
		process = ProcessObject
	}
	return fmt.Sprintf("[%s %s %s] (%s%s) %s", e.Time.In(zone).Format(time.DateTime), strings.ToUpper(string(level)),
		user, strings.ToUpper(string(process[:1])), process[1:], e.Message())
}

// LogChunk is a run of log lines as stored.
type LogChunk struct {
	Zstd  bool
	Data  []byte // CBOR of []LogEntry
	Lines int
	// Instance and Visitor are as in LogEntry, for all of the lines.
	Instance string `cbor:",omitempty"`
	Visitor  string `cbor:",omitempty"`
}

// Cursor is a place in a Docker log: for each output stream the time of the last stored line, and how many lines with
// that very time are stored.
type Cursor struct {
	Stdout, Stderr LogPosition
}

// LogPosition is a place in the log of one output stream.
type LogPosition struct {
	Time  int64 // nanoseconds since 1970
	Count uint32
}

// LogMeta tells what a container's log consists of.
type LogMeta struct {
	First, Next uint64 // chunks First … Next-1 exist
	Lines       int
	Bytes       int
	// Docker has the cursors of the last few Docker containers, newest last.
	Docker []DockerLog
	// LastDocker is the time of the newest line that a Docker container wrote.
	LastDocker time.Time
	// LeftOut counts the lines that were left out because a Docker container wrote too many at once.
	LeftOut uint64 `cbor:",omitempty"`
}

// DockerLog is how far the log of one Docker container is stored.
type DockerLog struct {
	ID     string
	Cursor Cursor
}

// keptCursors is enough for a restart's old and new Docker container and a late batch of one before.
const keptCursors = 4

var (
	zstdEncoder = sync.OnceValue(func() *zstd.Encoder {
		// fails by options only
		e, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
		return e
	})
	zstdDecoder = sync.OnceValue(func() *zstd.Decoder {
		// fails by options only
		d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecoderMaxMemory(64<<20))
		return d
	})
)

// compressFrom is the size from which a chunk is compressed; below it the gain isn't worth the frame.
const compressFrom = 512

// PackLog makes a chunk of lines for LogAppended, compressed where that pays.
func PackLog(entries []LogEntry) (LogChunk, error) {
	chunk, err := packPlain(entries)
	if err == nil && len(chunk.Data) >= compressFrom {
		chunk.Zstd, chunk.Data = true, zstdEncoder().EncodeAll(chunk.Data, nil)
	}
	return chunk, err
}

// packPlain doesn't compress: what a compressor makes differs between its versions, so none runs within Apply.
func packPlain(entries []LogEntry) (LogChunk, error) {
	raw, err := store.Marshal(entries)
	if err != nil {
		return LogChunk{}, fmt.Errorf("encoding log lines: %w", err)
	}
	return LogChunk{Data: raw, Lines: len(entries)}, nil
}

func (c *LogChunk) unpack() (entries []LogEntry, err error) {
	raw := c.Data
	if c.Zstd {
		if raw, err = zstdDecoder().DecodeAll(raw, nil); err != nil {
			return nil, fmt.Errorf("decompressing log lines: %w", err)
		}
	}
	if err := store.Unmarshal(raw, &entries); err != nil {
		return nil, fmt.Errorf("decoding log lines: %w", err)
	}
	for i := range entries {
		entries[i].Instance, entries[i].Visitor = c.Instance, c.Visitor
	}
	return entries, nil
}

// LogAppended stores lines that a Docker container wrote, if From is where its stored log ends. Applied, it returns a
// LogOutcome: a batch that comes twice is stored once, and one that leaves a gap isn't stored.
type LogAppended struct {
	Container string
	Node      string
	DockerID  string
	From, To  Cursor
	Last      time.Time // of the newest line
	Chunk     LogChunk
	// LeftOut is how many lines were left out at this place.
	LeftOut uint64 `cbor:",omitempty"`
}

// LogOutcome says whether a batch was stored and where the stored log ends now.
type LogOutcome struct {
	Stored bool
	Cursor Cursor
}

func (c *LogAppended) apply(tx *Tx) (any, error) {
	cont, ok, err := tx.layout().addressed(c.Container)
	if err != nil || !ok || cont.Node != c.Node {
		return nil, orNotFound(err, "There is no such app on this node.")
	}
	meta, err := tx.LogMeta(c.Container)
	if err != nil {
		return nil, err
	}
	if at := meta.cursor(c.DockerID); at != c.From {
		return LogOutcome{Cursor: at}, nil
	}
	meta.setCursor(c.DockerID, c.To)
	if err := cont.addLog(tx, &meta, c.Chunk, c.Last, c.LeftOut); err != nil {
		return nil, err
	}
	return LogOutcome{Stored: true, Cursor: c.To}, nil
}

func (m *LogMeta) cursor(dockerID string) Cursor {
	for _, d := range m.Docker {
		if d.ID == dockerID {
			return d.Cursor
		}
	}
	return Cursor{}
}

func (m *LogMeta) setCursor(dockerID string, at Cursor) {
	for i := range m.Docker {
		if m.Docker[i].ID == dockerID {
			m.Docker[i].Cursor = at
			return
		}
	}
	m.Docker = append(m.Docker, DockerLog{ID: dockerID, Cursor: at})
	if len(m.Docker) > keptCursors {
		m.Docker = slices.Delete(m.Docker, 0, len(m.Docker)-keptCursors)
	}
}

// log adds lines to the container's log, which is also that of its primary instance.
func (c *Container) log(tx *Tx, entries ...LogEntry) error {
	return (&Instance{ID: c.ID, Container: c.ID}).log(tx, entries...)
}

// log adds lines of Kiosc's own.
func (in *Instance) log(tx *Tx, entries ...LogEntry) error {
	if len(entries) == 0 {
		return nil
	}
	meta, err := tx.LogMeta(in.ID)
	if err != nil {
		return err
	}
	chunk, err := packPlain(entries)
	if err != nil {
		return err
	}
	return in.addLog(tx, &meta, chunk, time.Time{}, 0)
}

// addLog adds lines to the log of a container. Those of an instance are written twice: to its own log, and to that of
// its container, which so has the lines of all instances in one order. To merge a thousand logs whenever somebody reads
// would take a thousand places to go on from, and as many readings for each page; this way reading, searching and
// following know one log only. It costs no more room than any log may take, since the same limits hold for it, and what
// an instance wrote before it ended can still be read.
func (in *Instance) addLog(tx *Tx, meta *LogMeta, chunk LogChunk, last time.Time, leftOut uint64) error {
	if err := tx.appendChunk(in.ID, meta, chunk, last, leftOut); err != nil || !in.InPool() {
		return err
	}
	whole, err := tx.LogMeta(in.Container)
	if err != nil {
		return err
	}
	visitor, err := tx.VisitorOf(in)
	if err != nil {
		return err
	}
	chunk.Instance, chunk.Visitor = in.ID, visitor.Name
	return tx.appendChunk(in.Container, &whole, chunk, last, leftOut)
}

// appendChunk adds to one log. last is the time of the newest line that a Docker container wrote, zero for none.
func (tx *Tx) appendChunk(container string, meta *LogMeta, chunk LogChunk, last time.Time, leftOut uint64) error {
	tx.touch(TopicLog(container))
	if last.After(meta.LastDocker) {
		meta.LastDocker = last
	}
	meta.LeftOut += leftOut
	if err := tx.put(bucketLogs, logKey(container, meta.Next), chunk); err != nil {
		return err
	}
	meta.Next++
	meta.Lines += chunk.Lines
	meta.Bytes += len(chunk.Data)
	limits, err := tx.LogLimits()
	if err != nil {
		return err
	}
	for n := 0; n < maxTrim && limits.exceeded(meta) && meta.First+1 < meta.Next; n++ {
		oldest, ok, err := get[LogChunk](tx, bucketLogs, logKey(container, meta.First))
		if err != nil {
			return err
		}
		if ok {
			meta.Lines -= oldest.Lines
			meta.Bytes -= len(oldest.Data)
		}
		if err := tx.delete(bucketLogs, logKey(container, meta.First)); err != nil {
			return err
		}
		meta.First++
	}
	return tx.put(bucketLogMeta, []byte(container), meta)
}

func (tx *Tx) removeLog(container string) error {
	var keys [][]byte
	for k := range tx.all(bucketLogs, key(container, "")) {
		keys = append(keys, slices.Clone(k))
	}
	for _, k := range keys {
		if err := tx.delete(bucketLogs, k); err != nil {
			return err
		}
	}
	return tx.delete(bucketLogMeta, []byte(container))
}

func logKey(container string, seq uint64) []byte {
	return binary.BigEndian.AppendUint64(append([]byte(container), 0), seq)
}

// LogMeta returns what the container's log consists of.
func (tx *Tx) LogMeta(container string) (LogMeta, error) {
	meta, _, err := get[LogMeta](tx, bucketLogMeta, []byte(container))
	return meta, err
}

// LogCursor returns how far the log of a Docker container is stored.
func (tx *Tx) LogCursor(container, dockerID string) (Cursor, error) {
	meta, err := tx.LogMeta(container)
	return meta.cursor(dockerID), err
}
