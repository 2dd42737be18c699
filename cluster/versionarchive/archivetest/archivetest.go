// Package archivetest builds and repacks version archives for tests.
package archivetest

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/bundle"
	"kiosc/cluster/oci"
	"kiosc/cluster/oci/ocitest"
	"kiosc/cluster/spec"
	"kiosc/cluster/versionarchive"
)

// The IDs of the sample version and of its small file.
const (
	ID     = "0b0e6f0a-5a53-4f0e-9c59-3a1d6f6d7c01"
	FileID = "7c9d1f3e-2b4a-4c6d-8e0f-1a2b3c4d5e6f"
)

// Entry is an entry of a tar stream. It is a regular file unless Typeflag is set.
type Entry struct {
	tar.Header
	Content string
}

// File returns a regular file.
func File(name, content string) Entry { return Entry{tar.Header{Name: name, Mode: 0o644}, content} }

// Dir returns a directory with an owner.
func Dir(name string, uid int) Entry {
	return Entry{Header: tar.Header{Typeflag: tar.TypeDir, Name: name, Mode: 0o750, Uid: uid}}
}

// Link returns a symbolic or a hard link.
func Link(kind byte, name, target string) Entry {
	return Entry{Header: tar.Header{Typeflag: kind, Name: name, Linkname: target, Mode: 0o777}}
}

// Tar packs entries.
func Tar(t testing.TB, entries ...Entry) []byte {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, e := range entries {
		e.Size = int64(len(e.Content))
		require.NoError(t, w.WriteHeader(&e.Header))
		_, _ = io.WriteString(w, e.Content) // Close reports an error
	}
	require.NoError(t, w.Close())
	return out.Bytes()
}

// Entries unpacks a tar stream.
func Entries(t testing.TB, r io.Reader) (list []Entry) {
	for entries := tar.NewReader(r); ; {
		h, err := entries.Next()
		if err == io.EOF {
			return list
		}
		require.NoError(t, err)
		content, err := io.ReadAll(entries)
		require.NoError(t, err)
		list = append(list, Entry{*h, string(content)})
	}
}

// Source returns content that is in memory.
func Source(content []byte) versionarchive.Source {
	return func() io.ReadCloser { return io.NopCloser(bytes.NewReader(content)) }
}

// Base returns an image with one layer, which runs as the user app.
func Base(layer []byte) versionarchive.Base {
	var config map[string]any
	_ = json.Unmarshal(ocitest.Image{Layers: []string{string(layer)}}.Config(), &config) // it is valid
	config["config"] = map[string]any{"User": "app", "Cmd": []string{"sh"}, "Env": []string{"PATH=/bin", "LEVEL=0"}}
	content, _ := json.Marshal(config)
	return versionarchive.Base{Config: content, Layers: []oci.Blob{oci.BlobOf(layer)},
		Open: func(oci.Blob) io.ReadCloser { return Source(layer)() }}
}

// Content returns the version v1 of Atlas, with code, dependencies, a volume and a small file. Each change can edit it.
func Content(t testing.TB, changes ...func(*versionarchive.Content, *spec.Spec)) versionarchive.Content {
	const app, table = "print('atlas')\n", "gene,count\n"
	index, err := bundle.NewIndex([]bundle.File{
		{Path: "bin/app.py", Size: int64(len(app)), Digest: oci.BlobOf([]byte(app)).Digest, Executable: true},
		{Path: "app.py", Link: "bin/app.py"},
	})
	require.NoError(t, err)
	var code bytes.Buffer
	for _, part := range index.Parts() {
		require.NoError(t, bundle.WritePart(&code, part,
			func(bundle.File) (io.Reader, error) { return strings.NewReader(app), nil }))
	}
	s := spec.Spec{Title: "Atlas", Repository: "registry.example.org/python", Tag: "3", Port: 8000, Timeout: 60,
		InactivityDays: 7, PullPolicy: spec.PullMissing, Command: "python __KIOSC_MAIN_FILE__", MainFile: "app.py",
		Bundle: index.Blob().Digest, BundlePath: "/home/app/code",
		Environment: []byte(`{"TABLE":"http://kiosc-web:8080/containers/file/serve/` + FileID + `/old%20name.csv"}`)}
	c := versionarchive.Content{
		Metadata: versionarchive.Metadata{ID: ID, Version: "v1", Published: time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC),
			Volumes:  []versionarchive.Volume{{Name: "data", Path: "/data/atlas"}},
			FileHost: "kiosc-web",
			Files: []versionarchive.File{{ID: FileID, Name: "genes.csv", ContentType: "text/csv",
				Size: int64(len(table)), Digest: oci.BlobOf([]byte(table)).Digest}}},
		Runtime: Base(Tar(t, Dir("etc/", 0), File("etc/passwd", "app:x:1000:100::/home/app:/bin/sh\n"), Dir("home/", 0),
			Dir("home/app/", 1000), Dir("mnt/", 7), Link(tar.TypeSymlink, "data", "mnt"))),
		Process: versionarchive.Process{Command: []string{"python", "app.py"}, Env: []string{"LEVEL=1"},
			WorkingDir: s.BundlePath, Port: s.Port},
		Code: Source(code.Bytes()),
		Dependencies: Source(Tar(t, Dir("lib/", 0), File("lib/a.py", "a = 1\n"),
			Link(tar.TypeSymlink, "python", "/usr/bin/python3"))),
		Volumes: []versionarchive.Source{Source(Tar(t, Dir("./", 1000), File("./cells.h5", "cells"),
			Link(tar.TypeLink, "./latest.h5", "./cells.h5")))},
		Files:      []versionarchive.Source{Source([]byte(table))},
		FileServer: Base(Tar(t, File("kiosc", "server"))),
	}
	for _, change := range changes {
		change(&c, &s)
	}
	require.NoError(t, c.Metadata.SetSpec(s))
	return c
}

// Archive packs Content.
func Archive(t testing.TB, changes ...func(*versionarchive.Content, *spec.Spec)) []byte {
	var out bytes.Buffer
	require.NoError(t, versionarchive.Write(&out, Content(t, changes...)))
	return out.Bytes()
}

// Forge edits the entries of an archive, and then corrects every digest, as somebody who crafts one would.
func Forge(t testing.TB, archive []byte, edit func(e *Entry)) []byte {
	entries := Entries(t, bytes.NewReader(archive))
	var renamed []string // an entry refers only to earlier ones
	for i := range entries {
		e := &entries[i]
		hex := func() string { return strings.TrimPrefix(oci.BlobOf([]byte(e.Content)).Digest, "sha256:") }
		before := hex()
		edit(e)
		e.Content = strings.NewReplacer(renamed...).Replace(e.Content)
		e.Name, renamed = strings.Replace(e.Name, before, hex(), 1), append(renamed, before, hex())
	}
	return Tar(t, entries...)
}
