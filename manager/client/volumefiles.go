package client

import (
	"context"
	"io"
	"time"
)

// VolumeFileType is the media type of every downloaded file.
const VolumeFileType = "application/octet-stream"

// The values of VolumeFile.Type.
const (
	FileRegular = "file"
	FileFolder  = "folder"
	FileLink    = "link"
	FileSpecial = "special"
)

// VolumeFile is a file or folder in a volume or a snapshot. In all names and paths, \xHH stands for a byte, so that
// they need not be UTF-8. Paths are relative to the top of the volume.
type VolumeFile struct {
	Name     string    `json:"name"`
	Path     string    `json:"path"`
	Type     string    `json:"type"`       // file, folder, link or special
	Size     int64     `json:"size_bytes"` // 0 unless it is a file
	Modified time.Time `json:"modified"`
}

// VolumeFiles describes a path. For a folder, it has a page of the entries, sorted by name.
type VolumeFiles struct {
	VolumeFile
	Snapshot   string       `json:"snapshot"` // empty for the current files
	Entries    []VolumeFile `json:"entries"`
	Total      int          `json:"total"`       // on all pages
	NextOffset *int         `json:"next_offset"` // nil on the last page
}

// VolumeFilesInput selects a path and a page. The zero value selects the top of the volume's current files.
type VolumeFilesInput struct {
	Path     string `json:"path,omitempty"`
	Snapshot string `json:"snapshot,omitempty"`
	Offset   int    `json:"offset,omitempty"`
	Limit    int    `json:"limit,omitempty"` // 1000 by default, and at most 3000
}

// VolumeDownloadInput selects a file or folder of the current files or of a snapshot.
type VolumeDownloadInput struct {
	Path     string `json:"path,omitempty"`
	Snapshot string `json:"snapshot,omitempty"`
}

// VolumeUploadInput holds the options of an upload into a volume.
type VolumeUploadInput struct {
	Path    string `json:"path"`    // of the new file or folder; missing folders are created
	Archive bool   `json:"archive"` // the upload is a tar archive with the content of a folder
	Replace bool   `json:"replace"` // required if the path exists
}

// RestorePathInput selects a file or folder of a snapshot, by default the recovery point.
type RestorePathInput struct {
	Path     string `json:"path"`
	Snapshot string `json:"snapshot,omitempty"`
	Beside   bool   `json:"beside"`  // restore it under a new name in the same folder
	Replace  bool   `json:"replace"` // required if the destination exists
}

// VolumeWrite is the result of an upload, or of the restore of a path.
type VolumeWrite struct {
	Path     string `json:"path"`
	Replaced bool   `json:"replaced"`
	// SafetySnapshot has the replaced files. It is empty if there were none, or if snapshots are off.
	SafetySnapshot string `json:"safety_snapshot"`
	// Snapshot is the ID of the restored snapshot, and empty for an upload.
	Snapshot string `json:"snapshot,omitempty"`
	// Warning is about uploaded names that apps may not find.
	Warning string `json:"warning,omitempty"`
}

// listingTime is how long a manager may take to read a folder.
const listingTime = 5 * time.Minute

// VolumeFiles lists a folder, or describes a file.
func (c *Client) VolumeFiles(ctx context.Context, project, volume string, in VolumeFilesInput) (VolumeFiles, error) {
	r := post("/volumes/api/files/{project}/{volume}", project, volume).json(in)
	r.extraTime = listingTime
	return call[VolumeFiles](ctx, c, r)
}

// DownloadFromVolume streams a file, or a folder as a tar archive. The download is complete only if reading ends with
// io.EOF. The caller must close the stream.
func (c *Client) DownloadFromVolume(ctx context.Context, project, volume string,
	in VolumeDownloadInput) (content io.ReadCloser, isFolder bool, err error) {
	r := post("/volumes/api/download/{project}/{volume}", project, volume).json(in)
	r.extraTime = listingTime
	content, header, err := c.downloadWithHeader(ctx, r)
	return content, header.Get("Content-Type") != VolumeFileType, err
}

// UploadToVolume writes a file or a folder into a volume, without stopping its apps.
func (c *Client) UploadToVolume(ctx context.Context, project, volume string, in VolumeUploadInput,
	content io.Reader) (VolumeWrite, error) {
	r := post("/volumes/api/upload/{project}/{volume}", project, volume).form(in, "upload", content)
	r.extraTime = snapshotTime
	return upload[VolumeWrite](ctx, c, r)
}

// RestoreVolumePath restores a file or folder from a snapshot, without stopping the volume's apps, and waits for that.
func (c *Client) RestoreVolumePath(ctx context.Context, project, volume string,
	in RestorePathInput) (VolumeWrite, error) {
	r := post("/volumes/api/restore-path/{project}/{volume}", project, volume).json(in)
	r.extraTime = snapshotTime
	return call[VolumeWrite](ctx, c, r)
}
