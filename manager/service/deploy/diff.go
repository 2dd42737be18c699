package deploy

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/rogpeppe/go-internal/diff"

	"kiosc/cluster/bundle"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/textfile"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

// The limits of one file. The algorithm takes O(n log n) time for any content.
const (
	maxDiffFile      = 1 << 20 // bytes
	maxDiffFileLines = 50_000
	maxDiffLines     = 2000 // of the result
	maxDiffLine      = 1000 // bytes
)

// A request reads no further file once it has reached one of these limits.
const (
	maxRequestFiles = 50
	maxRequestBytes = 8 << 20
	maxRequestLines = 3000
)

// These limit the concurrent diffs of a manager.
const (
	maxDiffs     = 8
	maxUserDiffs = 2
)

// Diff is Compare with the diffs of text files, or only of the file at path if that is not empty. It shows the content
// of files, so it is recorded like a download of the code.
func (s *Service) Diff(ctx context.Context, a auth.Actor, id string, from, to uint64, path string) (Changes, error) {
	app, all, err := s.contentsOf(a, id)
	if err != nil {
		s.cfg.Apps.NoteDenial(a, id, apps.CodeDownload, err)
		return Changes{}, err
	}
	before, after, err := selectPair(all, from, to)
	if err != nil {
		return Changes{}, err
	}
	reading, cancel := context.WithTimeout(ctx, 2*compareTimeout)
	defer cancel()
	leave, err := s.diffs.Wait(reading, a.User.ID)
	if err != nil {
		return Changes{}, fault.New(fault.TooMany, "Too many comparisons are in progress. Try again in a minute.")
	}
	defer leave()
	c := s.compare(reading, before, after)
	if path != "" {
		c.Files = slices.DeleteFunc(c.Files, func(f FileChange) bool { return f.Path != path })
		if len(c.Files) == 0 && (c.FileCount > 0 || len(c.Warnings) == 0) {
			return Changes{}, fault.New(fault.NotFound, "This file does not differ between these revisions.")
		}
	}
	if len(c.Files) == 0 {
		return c.Changes, nil
	}
	if err := s.cfg.Apps.RecordCodeDiff(ctx, a, &app, c.From, c.To); err != nil {
		return Changes{}, err
	}
	var files, lines int
	var size int64
	for i := range c.Files {
		f := &c.Files[i]
		if f.Note = withoutDiff(f.Change); f.Note != "" {
			continue
		}
		f.Deferred = files >= maxRequestFiles || size >= maxRequestBytes || lines >= maxRequestLines ||
			files > 0 && reading.Err() != nil
		if f.Deferred {
			continue
		}
		was, wasErr := s.contentOf(reading, &before.code, c.before, f.Before)
		is, isErr := s.contentOf(reading, &after.code, c.after, f.After)
		if err := cmp.Or(wasErr, isErr); err != nil {
			f.Note = readError(err)
		} else {
			f.Diff, f.Note = diffOf(was, is)
		}
		files, size, lines = files+1, size+int64(len(was)+len(is)), lines+strings.Count(f.Diff, "\n")
	}
	return c.Changes, nil
}

// withoutDiff explains a change whose content need not or must not be read. It is empty for any other.
func withoutDiff(c bundle.Change) msg.Text {
	was, is := cmp.Or(c.Before, new(bundle.File)), cmp.Or(c.After, new(bundle.File))
	switch {
	case is.Link != "":
		return msg.New("This is a link to %s.", is.Link)
	case was.Link != "" && c.After == nil:
		return msg.New("This was a link to %s.", was.Link)
	case was.Digest == is.Digest:
		return "Only the executable bit has changed."
	case was.Size+is.Size == 0:
		return "The file is empty."
	case max(was.Size, is.Size) > maxDiffFile:
		return msg.New("Files of more than %s are not compared.", msg.Bytes(maxDiffFile))
	}
	return ""
}

func (s *Service) contentOf(ctx context.Context, b *state.Bundle, index bundle.Index, f *bundle.File) ([]byte, error) {
	if f == nil || !f.Regular() {
		return nil, nil
	}
	return s.cfg.Store.ReadFile(ctx, b, index, f.Path, maxDiffFile)
}

// diffOf returns hunks for people to read, and a note on what they omit.
func diffOf(before, after []byte) (hunks string, note msg.Text) {
	var texts [2][]byte
	for i, raw := range [][]byte{before, after} {
		text, err := textfile.Decode(raw)
		switch texts[i] = text; {
		case err != nil || bytes.IndexByte(text, 0) >= 0:
			return "", "Binary files are not compared."
		case bytes.Count(text, []byte("\n")) > maxDiffFileLines:
			return "", msg.New("Files of more than %d lines are not compared.", maxDiffFileLines)
		}
	}
	unified := diff.Diff("", texts[0], "", texts[1])
	start := bytes.Index(unified, []byte("@@")) // after the header
	if start < 0 {
		return "", "Only the line endings or the encoding have changed."
	}
	var out strings.Builder
	count := 0
	for line := range bytes.Lines(unified[start:]) {
		if count++; count > maxDiffLines {
			return out.String(), msg.Join(" ", msg.New("Only the first %d lines of the diff are shown.", maxDiffLines),
				note)
		}
		if !writeVisible(&out, bytes.TrimSuffix(line, []byte("\n"))) {
			note = "Long lines are shortened."
		}
	}
	return out.String(), note
}

// writeVisible writes a line with escapes for invalid bytes, and for characters that could hide or reorder code. It
// reports whether the line is complete.
func writeVisible(out *strings.Builder, line []byte) (complete bool) {
	for end := out.Len() + maxDiffLine; len(line) > 0 && out.Len() < end; {
		r, size := utf8.DecodeRune(line)
		switch {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(out, `\x%02x`, line[0])
		case r != '\t' && unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp):
			fmt.Fprintf(out, `\u%04x`, r)
		default:
			out.Write(line[:size])
		}
		line = line[size:]
	}
	if len(line) > 0 {
		out.WriteString("…")
	}
	out.WriteByte('\n')
	return len(line) == 0
}
