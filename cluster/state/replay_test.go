package state

import (
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/store"
	testamount "kiosc/deploy/testbed/amount"
)

var recordRelease = flag.String("record", "", "record testdata/replay for the release of this name")

// recordedStep is a command with the outcome that a release's own code gave it.
type recordedStep struct {
	Command  []byte
	Code     fault.Code
	Checksum uint32 // of the state after the command
}

// Managers of two releases apply the same log during an upgrade, so each command must have exactly the same effect.
func TestReplay_MatchesTheReleases_Whole(t *testing.T) {
	if *recordRelease != "" {
		recordSequences(t, filepath.Join("testdata/replay", *recordRelease+".cbor.zst"))
	}
	files, err := filepath.Glob("testdata/replay/*.cbor.zst")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	decoder, err := zstd.NewReader(nil)
	require.NoError(t, err)
	defer decoder.Close()
	for _, file := range files {
		raw, err := os.ReadFile(file)
		require.NoError(t, err)
		raw, err = decoder.DecodeAll(raw, nil)
		require.NoError(t, err)
		var sequences [][]recordedStep
		require.NoError(t, store.Unmarshal(raw, &sequences))
		for n, steps := range sequences[:testamount.Of(t, len(sequences), 1)] {
			r := newReplica(t)
			for i, step := range steps {
				if err := r.apply(step.Command)[0].Err; fault.CodeOf(err) != step.Code || r.checksum() != step.Checksum {
					t.Fatalf("%s, sequence %d, step %d: the result (%v, was %q) or the state differs. New behavior needs "+
						"a new feature level.\n%#v", file, n, i, err, step.Code, DecodeEntry(0, step.Command).Command)
				}
				if (i+1)%200 == 0 {
					requireLosslessSplit(t, r)
				}
			}
		}
	}
}

func recordSequences(t *testing.T, file string) {
	var sequences [][]recordedStep
	for seed := range uint64(8) {
		g, r := newGenerator(t, seed), newReplica(t)
		var steps []recordedStep
		for i := range sequenceLength {
			_, raw := g.next(r)
			if i == int(seed/6)*sequenceLength/2 { // the last two sequences start at level 0
				raw = mustEncode(t, &FeatureLevelReached{Level: KnownLevel})
			}
			steps = append(steps, recordedStep{raw, fault.CodeOf(r.apply(raw)[0].Err), r.checksum()})
		}
		sequences = append(sequences, steps)
	}
	raw, err := store.Marshal(sequences)
	require.NoError(t, err)
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, encoder.EncodeAll(raw, nil), 0o644))
}
