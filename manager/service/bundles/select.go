package bundles

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"

	"kiosc/cluster/bundle"
	"kiosc/cluster/fault"
	"kiosc/manager/auth"
)

// maxPathList limits the JSON that Select reads, in bytes.
const maxPathList = 24 << 20

// Selection is the result of the skip rules.
type Selection struct {
	// Keep has the positions of the files to upload.
	Keep    []int
	Skipped []bundle.Skip
}

// Select applies the skip rules to a JSON array of paths, for a client that cannot. ignore is the content of the
// topmost .kioscignore.
func (s *Service) Select(ctx context.Context, a auth.Actor, project string, paths io.Reader,
	ignore []byte) (*Selection, error) {
	leave, err := s.admit(a, project)
	if err != nil {
		return nil, err
	}
	defer leave()
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(ignore)), nil }
	var entries []bundle.Entry
	d := json.NewDecoder(io.LimitReader(paths, maxPathList))
	start, err := d.Token()
	for err == nil && start == json.Delim('[') && d.More() && len(entries) <= bundle.MaxEntries {
		entries = append(entries, bundle.Entry{ID: len(entries), Open: open})
		err = d.Decode(&entries[len(entries)-1].Name)
	}
	if len(entries) > bundle.MaxEntries || d.InputOffset() > maxPathList-4*bundle.MaxPath {
		return nil, inputError(bundle.ErrTooManyFiles)
	}
	if end, _ := d.Token(); err != nil || end != json.Delim(']') {
		return nil, fault.Field("file", "The list of files is incomplete or damaged. Try again.")
	}
	kept, skipped, err := bundle.Select(ctx, entries)
	if err == nil && len(kept) == 0 {
		err = bundle.ErrEmpty
	}
	if err = cmp.Or(err, bundle.CheckSizes(kept)); err != nil {
		return nil, inputError(err)
	}
	chosen := &Selection{Skipped: skipped}
	for _, e := range kept {
		chosen.Keep = append(chosen.Keep, e.ID)
	}
	return chosen, nil
}
