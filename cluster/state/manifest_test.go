package state

import (
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
)

var update = flag.Bool("update-manifest", false, "rewrite the manifest of the unreleased feature level")

// releasedManifests has the SHA-256 of each frozen file in testdata/manifest. A file lists what its release added.
var releasedManifests = map[string]string{
	"level-0-5321871.txt":  "7e5d128e73602cdaa4310d5c4565727bb0f33c8e09ef27bafd349fbc8df5e898",
	"level-4-4cb3af3.txt":  "e2f270dabe15bce99b4c9be15e0a7297857260c805de27325ea551eb02c930da",
	"level-4-71249c1.txt":  "ef719ba0c97347d1a6315803cb0cbd37305d38224039554c85ba63f23fd2d945",
	"level-5-807496c.txt":  "19275608165e8926214a1d786cafc2f1f6cfd4fb2e378d94ce6fd3bcebfd2c24",
	"level-6-a3110a68.txt": "66f4477c906bd3459e7e65e4f1508eaed9afd4612d636adad035e122f51cb83a",
}

// releasedLevel is the highest frozen feature level.
const releasedLevel = ReleaseA3110a68

// releasedNames maps renamed command types to their names in the frozen manifests.
var releasedNames = map[string]string{
	"ActionScheduled": "ActionWanted",
	"Imported":        "MovedIn",
	"PoolReconciled":  "InstancesTended",
}

// storedField is a value that is encoded as part of a command or a record.
type storedField struct {
	path, typ string
	optional  bool                // the field or a field around it is omitted if empty
	set       func(reflect.Value) // makes the field nonzero, given the whole command or record
}

// storedFields lists a type's leaves by their CBOR keys. Names of Go types are not stored and do not appear.
func storedFields(t reflect.Type) (fields []storedField) {
	nest := func(inner reflect.Type, prefix string, optional bool, put func(outer, inner reflect.Value)) {
		for _, f := range storedFields(inner) {
			fields = append(fields, storedField{prefix + f.path, f.typ, optional || f.optional, func(v reflect.Value) {
				value := reflect.New(inner).Elem()
				f.set(value)
				put(v, value)
			}})
		}
	}
	leaf := func(typ string, sample any) []storedField {
		return []storedField{{typ: typ, set: func(v reflect.Value) { v.Set(reflect.ValueOf(sample).Convert(t)) }}}
	}
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[time.Time]():
		return leaf("time", time.Unix(1, 0))
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return leaf("bytes", []byte("x"))
	case t == reflect.TypeFor[msg.Text]():
		return leaf("message", "x")
	case kind == reflect.String:
		return leaf("string", "x")
	case kind == reflect.Bool:
		return leaf("bool", true)
	case kind == reflect.Pointer:
		nest(t.Elem(), "*", false, func(v, e reflect.Value) { v.Set(e.Addr()) })
	case kind == reflect.Slice:
		nest(t.Elem(), "[]", false, func(v, e reflect.Value) { v.Set(reflect.Append(v, e)) })
	case kind == reflect.Map:
		nest(t.Elem(), "["+t.Key().Kind().String()+"]", false, func(v, e reflect.Value) {
			v.Set(reflect.MakeMap(t))
			v.SetMapIndex(reflect.Zero(t.Key()), e)
		})
	case kind == reflect.Struct:
		for f := range t.Fields() {
			name, options, _ := strings.Cut(cmp.Or(f.Tag.Get("cbor"), f.Tag.Get("json")), ",")
			if name == "-" || !f.IsExported() && !f.Anonymous {
				continue
			}
			if name != "" || !f.Anonymous {
				name = "." + cmp.Or(name, f.Name)
			}
			nest(f.Type, name, strings.Contains(options, "omit"), func(v, e reflect.Value) { v.Field(f.Index[0]).Set(e) })
		}
	default:
		return leaf(kind.String(), 2)
	}
	return fields
}

func (f storedField) String() string {
	text := cmp.Or(f.path, ".") + " " + f.typ
	if f.optional {
		text += " optional"
	}
	return text
}

// manifest describes the stored format, one fact per line. A field's level is the one that a command needs if only
// that field is set.
func manifest() (lines []string) {
	for _, row := range commandTable {
		name := cmp.Or(releasedNames[row.typ.Elem().Name()], row.typ.Elem().Name())
		lines = append(lines, fmt.Sprintf("command %03d %s level=%d", row.kind, name, row.level))
		for _, f := range storedFields(row.typ.Elem()) {
			c := row.new()
			f.set(reflect.ValueOf(c).Elem())
			lines = append(lines, fmt.Sprintf("command %03d %s level=%d", row.kind, f, LevelOf(c)))
		}
	}
	records := maps.Clone(recordTypes)
	records["logs/Data"] = []LogEntry{}
	for _, bucket := range slices.Sorted(maps.Keys(records)) {
		if records[bucket] == nil {
			lines = append(lines, "bucket "+bucket+" raw")
			continue
		}
		for _, f := range storedFields(reflect.TypeOf(records[bucket])) {
			lines = append(lines, fmt.Sprintf("bucket %s %s", bucket, f))
		}
	}
	return lines
}

// subjectOf is the command or the bucket that a line describes.
func subjectOf(line string) string { return strings.Join(strings.Fields(line)[:2], " ") }

func TestManifest_ReleasedLevelsAreFrozen(t *testing.T) {
	added, released := manifest(), make(map[string]bool)
	for name, sum := range releasedManifests {
		raw, err := os.ReadFile(filepath.Join("testdata/manifest", name))
		require.NoError(t, err)
		require.Equal(t, sum, fmt.Sprintf("%x", sha256.Sum256(raw)), "%s is released and must not change", name)
		for line := range strings.Lines(string(raw)) {
			released[subjectOf(line)] = true
			if i := slices.Index(added, strings.TrimSpace(line)); i >= 0 {
				added = slices.Delete(added, i, i+1)
			} else {
				t.Errorf("released in %s, but changed or removed: %s", name, line)
			}
		}
	}
	var text strings.Builder
	for _, line := range added {
		require.Greater(t, KnownLevel, releasedLevel, "raise KnownLevel before adding: %s", line)
		discarded := strings.Contains(line, " message optional") // at earlier levels; see Tx.message
		if strings.HasPrefix(line, "command") && !discarded &&
			!strings.HasSuffix(line, fmt.Sprint("level=", KnownLevel)) {
			t.Errorf("earlier managers do not know this; require level %d in commandTable or needs: %s", KnownLevel, line)
		}
		if released[subjectOf(line)] && !strings.Contains(line, " optional") {
			t.Errorf("a new field of a released type needs omitempty or omitzero: %s", line)
		}
		text.WriteString(line + "\n")
	}
	path := fmt.Sprintf("testdata/manifest/level-%d.txt", KnownLevel)
	if *update && !t.Failed() {
		require.NoError(t, os.WriteFile(path, []byte(text.String()), 0o644))
	}
	raw, _ := os.ReadFile(path) // a level without additions needs no file
	require.Equal(t, string(raw), text.String(), "run: go test ./cluster/state -run Manifest -update-manifest")
}

func TestManifest_CoversAllCommandsAndBuckets(t *testing.T) {
	assert.Len(t, rowByKind, len(commandTable), "a command number is used twice")
	assert.Len(t, rowByType, len(commandTable), "a command type has two rows")
	var opened, listed []string
	for _, name := range buckets {
		opened = append(opened, string(name))
	}
	for name := range recordTypes {
		if !strings.HasPrefix(name, "meta/") {
			listed = append(listed, name)
		}
	}
	assert.ElementsMatch(t, opened, listed, "recordTypes needs one row per bucket")
}
