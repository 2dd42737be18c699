package snapshots

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"slices"
	"time"
	"unicode/utf8"

	"kiosc/cluster/transfer"
)

// maxListingLine allows for a path of 4096 bytes that JSON escapes completely.
const maxListingLine = 64 << 10

// listedNode is a line of "restic ls --json". The first line describes the snapshot, and has no type.
type listedNode struct {
	Name, Type, Path string
	Size             int64
	Mtime            time.Time
}

func (n *listedNode) info() transfer.FileInfo {
	info := transfer.FileInfo{Name: []byte(n.Name), Type: transfer.FileSpecial, Modified: n.Mtime.Unix()}
	switch n.Type {
	case "file":
		info.Type, info.Size = transfer.FileRegular, n.Size
	case "dir":
		info.Type = transfer.FileFolder
	case "symlink":
		info.Type = transfer.FileLink
	}
	return info
}

// list reads restic's listing, which has the path itself and then its entries. It keeps only one page in memory.
func (p snapshotPath) list(ctx context.Context, query transfer.FileQuery) (r transfer.FileResponse, err error) {
	output, stop := p.start(ctx, "ls", "--json")
	defer stop()
	lines := bufio.NewScanner(output)
	lines.Buffer(nil, maxListingLine)
	want := string([]rune(p.path)) // as in JSON, which replaces each invalid byte
	for lines.Scan() {
		found := r.File.Type != ""
		if found {
			if r.Total++; r.Total <= query.Offset || len(r.Entries) >= query.Limit {
				continue
			}
		}
		var n listedNode
		if json.Unmarshal(lines.Bytes(), &n) != nil {
			return r, errUnreadable
		}
		if found {
			r.Entries = append(r.Entries, n.info())
		} else if n.Path == want {
			if r.File = n.info(); r.File.Type != transfer.FileFolder || query.Limit == 0 {
				return r, nil
			}
		}
	}
	if err := lines.Err(); err != nil {
		return r, err
	}
	if r.File.Type == "" {
		r.Problem = transfer.FileNotFound
	}
	replaced := func(e transfer.FileInfo) bool { return bytes.ContainsRune(e.Name, utf8.RuneError) }
	if slices.ContainsFunc(r.Entries, replaced) {
		err = p.correctNames(ctx, query.Offset, r.Entries)
	}
	return r, err
}

// correctNames replaces the names of a page with those of restic's plain listing, which keeps bytes that are not UTF-8.
// A name can contain line breaks but no slash, so it ends before the slash that begins the next path.
func (p snapshotPath) correctNames(ctx context.Context, offset int, page []transfer.FileInfo) error {
	output, stop := p.start(ctx, "ls")
	defer stop()
	if _, err := output.Discard(len(p.path + "\n/")); err != nil {
		return err
	}
	for i := -offset; i < len(page); i++ {
		if _, err := output.Discard(len(p.path)); err != nil { // the rest of the folder's path, and a slash
			return err
		}
		line, err := output.ReadSlice('/')
		if err != nil && err != io.EOF {
			return err
		}
		name := bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("/")), []byte("\n"))
		if i >= 0 && string(bytes.Runes(name)) == string(page[i].Name) {
			page[i].Name = bytes.Clone(name)
		}
	}
	return nil
}
