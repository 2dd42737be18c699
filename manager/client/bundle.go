package client

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"
)

// BundleFile is a regular file, a directory or a symbolic link. It converts to and from bundle.File.
type BundleFile struct {
	Path       string `json:"path"`
	Size       int64  `json:"size,omitempty"`
	Digest     string `json:"digest,omitempty"` // sha256:HEX
	Executable bool   `json:"executable,omitempty"`
	Link       string `json:"link,omitempty"`
	Dir        bool   `json:"dir,omitempty"`
}

// Bundle is uploaded code.
type Bundle struct {
	ID         string `json:"id"`
	Files      int    `json:"files"`
	Size       int64  `json:"size"` // bytes
	UploadedBy string `json:"uploaded_by"`
	Created    Time   `json:"date_created"`
}

// BundleBase names an optional earlier bundle of the project, whose files need no upload.
type BundleBase struct {
	Base string `json:"base,omitempty"`
}

// BundleChange is a file or link that differs from the base bundle.
type BundleChange struct {
	Path   string `json:"path"`
	Change string `json:"change"` // added, changed or removed
}

// BundlePlan says what an upload would need.
type BundlePlan struct {
	ID string `json:"id"`
	// Exists means that the project has the bundle, so no upload is needed.
	Exists  bool           `json:"exists"`
	Missing []BundleFile   `json:"missing"`
	Changes []BundleChange `json:"changes"`
}

// SkippedFile is a file or folder that is not part of the bundle.
type SkippedFile struct {
	Path   string `json:"path"`
	Reason string `json:"reason"`
}

// UploadedBundle is a bundle that the manager has made from a zip file or other files.
type UploadedBundle struct {
	Bundle
	// Name is that of the uploaded file or folder, without an extension.
	Name    string        `json:"name"`
	Skipped []SkippedFile `json:"skipped"`
	// Config is the text of kiosc.yaml, which is not stored.
	Config   string   `json:"config"`
	Warnings []string `json:"warnings,omitempty"`
}

// storeTime lets the manager write a large bundle to the content store.
const storeTime = 10 * time.Minute

// PlanBundle compares files with an optional earlier bundle. It changes nothing.
func (c *Client) PlanBundle(ctx context.Context, project, base string, files []BundleFile) (BundlePlan, error) {
	index, err := json.Marshal(files)
	if err != nil {
		return BundlePlan{}, err
	}
	return upload[BundlePlan](ctx, c,
		post("/files/api/bundles/plan/{project}", project).form(BundleBase{base}, "index.json", bytes.NewReader(index)))
}

// UploadBundle stores a bundle of files, of which it sends those that PlanBundle has reported as missing.
func (c *Client) UploadBundle(ctx context.Context, project, base string, files, missing []BundleFile,
	open func(path string) (io.ReadCloser, error)) (Bundle, error) {
	body, w := io.Pipe()
	written := make(chan struct{})
	go func() {
		defer close(written)
		w.CloseWithError(writeChanges(w, files, missing, open))
	}()
	defer func() {
		body.Close()
		<-written
	}()
	r := post("/files/api/bundles/changes/{project}", project).form(BundleBase{base}, "changes.tar.gz", body)
	r.extraTime = storeTime
	return upload[Bundle](ctx, c, r)
}

func writeChanges(w io.Writer, files, missing []BundleFile, open func(string) (io.ReadCloser, error)) error {
	compressed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
	out := tar.NewWriter(compressed)
	add := func(name string, size int64, content io.Reader) error {
		if err := out.WriteHeader(&tar.Header{Name: name, Size: size, Mode: 0o644}); err != nil {
			return err
		}
		_, err := io.CopyN(out, content, size)
		if err == io.EOF {
			return fmt.Errorf("%s has changed during the upload", name)
		}
		return err
	}
	index, err := json.Marshal(files)
	if err == nil {
		err = add("index.json", int64(len(index)), bytes.NewReader(index))
	}
	for i := 0; i < len(missing) && err == nil; i++ {
		var content io.ReadCloser
		if content, err = open(missing[i].Path); err == nil {
			err = add(missing[i].Path, missing[i].Size, content)
			content.Close()
		}
	}
	if err == nil {
		err = out.Close()
	}
	if err != nil {
		return err
	}
	return compressed.Close()
}

// UploadBundleArchive makes a bundle of a zip file or of a single other file, depending on the name.
func (c *Client) UploadBundleArchive(ctx context.Context, project, name string,
	content io.Reader) (UploadedBundle, error) {
	r := post("/files/api/bundles/upload/{project}", project).form(struct{}{}, name, content)
	r.extraTime = storeTime
	return upload[UploadedBundle](ctx, c, r)
}

// BundleFiles lists the entries of a bundle.
func (c *Client) BundleFiles(ctx context.Context, project, bundle string) ([]BundleFile, error) {
	return call[[]BundleFile](ctx, c, get("/containers/api/bundles/files/{project}/{bundle}", project, bundle))
}

// DownloadBundle returns a bundle as a zip file.
func (c *Client) DownloadBundle(ctx context.Context, project, bundle string) (io.ReadCloser, error) {
	return c.download(ctx, get("/containers/api/bundles/download/{project}/{bundle}", project, bundle))
}
