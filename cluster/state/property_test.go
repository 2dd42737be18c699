package state

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/store"
	testamount "kiosc/deploy/testbed/amount"
)

var (
	firstSeed = flag.Uint64("seed", 1, "first seed of the random command sequences")
	soak      = flag.Duration("soak", 0, "keep trying seeds for this long")
	trace     = flag.Bool("trace-commands", false, "log each effective command and check the invariants after it")
)

const sequenceLength = 1000

func TestApply_RandomSequences_Whole(t *testing.T) {
	effective, seeds := make(map[Kind]bool), 0
	run := func(favored ...commandRow) {
		seed := *firstSeed + uint64(seeds)
		seeds++
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { runSequence(t, seed, effective, favored) })
	}
	for end := time.Now().Add(*soak); seeds < testamount.Of(t, 16, 1) || time.Now().Before(end); {
		run()
	}
	t.Logf("applied %d sequences of %d commands", seeds, sequenceLength)
	if seeds == 1 || *trace {
		return
	}
	// A command that is always rejected is not tested. Some need rare states, and therefore more seeds, in
	// which they are favored.
	for _, row := range commandTable {
		for !effective[row.kind] && !row.is(skippable) {
			require.Less(t, seeds, 100, "no %s changed the state; extend references, samples or relate", row.typ)
			run(row)
		}
	}
}

// runSequence applies one random sequence and marks the commands that changed the state. Every other sequence starts
// at an earlier feature level and is upgraded halfway.
func runSequence(t *testing.T, seed uint64, effective map[Kind]bool, favored []commandRow) {
	g, leader := newGenerator(t, seed), newReplica(t)
	g.favored = favored
	levels := map[int]FeatureLevel{0: KnownLevel}
	if seed%2 == 0 {
		levels = map[int]FeatureLevel{0: oneOf(g, 0, 4, 5, KnownLevel-1), sequenceLength / 2: KnownLevel}
	}
	var log [][]byte
	restored, snapshotAt, before := newReplica(t), g.IntN(sequenceLength), leader.checksum()
	for i := range sequenceLength {
		if i == snapshotAt {
			restored.restoreFrom(leader)
		}
		_, raw := g.next(leader)
		if level, ok := levels[i]; ok {
			raw = mustEncode(t, &FeatureLevelReached{Level: level})
		}
		log = append(log, raw)
		result, after := leader.apply(raw)[0], leader.checksum()
		if after != before {
			require.NoError(t, result.Err, "a rejected command changed the state")
			effective[kindOf(raw)] = true
			if *trace {
				t.Logf("%[1]T %+[1]v", DecodeEntry(0, raw).Command)
			}
		}
		if before = after; (i+1)%25 == 0 || *trace {
			leader.view(func(tx *Tx) { invariants{t, tx}.check() })
		}
	}
	leader.view(func(tx *Tx) { invariants{t, tx}.readable() })

	// Raft chooses different batches on each manager.
	for name, r := range map[string]replica{"replay": newReplica(t), "snapshot and replay": restored} {
		for batch := range slices.Chunk(log[r.AppliedIndex():], 2+int(seed%60)) {
			r.apply(batch...)
		}
		if r.checksum() != before {
			require.Equal(t, leader.dump(), r.dump(), name)
		}
	}
}

func kindOf(raw []byte) Kind {
	kind, _, _, _ := splitCommand(raw)
	return kind
}

func mustEncode(t testing.TB, c Command) []byte {
	raw, err := Encode(c)
	require.NoError(t, err)
	return raw
}

func (r replica) restoreFrom(other replica) {
	snapshot, err := other.Snapshot()
	require.NoError(r.t, err)
	defer snapshot.Close()
	var file bytes.Buffer
	_, err = snapshot.WriteTo(&file)
	require.NoError(r.t, err)
	require.NoError(r.t, r.Restore(&file))
}

// FuzzCommand checks that every command a leader would append has a stable encoding, and that applying it to a
// populated state cannot stop a manager.
func FuzzCommand(f *testing.F) {
	g, r := newGenerator(f, 1), newReplica(f)
	r.apply(mustEncode(f, &FeatureLevelReached{Level: KnownLevel}))
	for range 600 {
		_, raw := g.next(r)
		r.apply(raw)
	}
	for seen := make(map[Kind]bool); len(seen) < len(commandTable); {
		if _, raw := g.next(r); !seen[kindOf(raw)] && !g.awkward {
			seen[kindOf(raw)] = true
			f.Add(raw)
		}
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		entry := DecodeEntry(r.AppliedIndex()+1, raw)
		if Check(raw) != nil || entry.Command == nil {
			return
		}
		if canonical, err := Encode(entry.Command); err != nil {
			require.ErrorIs(t, err, ErrUnstorable) // a UTC offset can move a time out of range
		} else {
			require.Equal(t, canonical, mustEncode(t, DecodeEntry(0, canonical).Command))
		}
		var failure error
		rollback := errors.New("every input starts from the same state")
		require.ErrorIs(t, r.file.Apply([]store.Change{{Index: entry.Index, Make: func(kv *store.Tx) (_, _ error) {
			_, failure = entry.apply(&Tx{kv: kv})
			return nil, rollback
		}}}), rollback)
		if !errors.Is(failure, ErrNewer) {
			require.NoError(t, failure)
		}
	})
}

type panicking struct{}

func (panicking) apply(tx *Tx) (any, error) {
	panic(fmt.Sprint("after a write: ", tx.put(bucketUsers, []byte("u1"), User{})))
}

func TestApply_ReportsAPanicWithItsIndex(t *testing.T) {
	r := newReplica(t)
	before := r.dump()
	_, err := r.Apply([]Entry{{Index: 7, Command: panicking{}}})
	var failed *EntryError
	require.ErrorAs(t, err, &failed)
	require.EqualValues(t, 7, failed.Index)
	require.Contains(t, string(failed.Stack), "panicking.apply")
	require.Equal(t, before, r.dump())
}

func TestApply_RejectsAnUnstorableKeyAndContinues(t *testing.T) {
	r := newReplica(t)
	create := func(id string) []byte { return mustEncode(t, &UserCreated{User: User{ID: id, Name: "ana"}}) }
	results := r.apply(create(strings.Repeat("a", 40_000)), create(""), create("u1"))
	require.ErrorIs(t, results[0].Err, ErrUnstorable)
	require.ErrorIs(t, results[1].Err, ErrUnstorable)
	require.NoError(t, results[2].Err, "the rejected commands must not keep the name")
}
