package transfer

import (
	"io"
	"time"
)

// The jobs in this file work on single paths of a volume that apps may be using. A path is relative to the volume's top
// directory, for which it is empty. Paths and names are bytes, because CBOR text must be UTF-8. Failures never name a
// file, because agents log them.

const (
	// MaxFileEntries is the largest page of a listing.
	MaxFileEntries = 3000
	// UploadedPath is where UploadFiles puts the file or folder in its staging volume.
	UploadedPath = "upload"
	// WorkFolder is the name in a volume's top directory under which PlaceFiles prepares the new files.
	WorkFolder = ".kiosc-incomplete-write"
)

// FileType is the type of a directory entry.
type FileType string

// The types. FileSpecial is a FIFO, a socket or a device.
const (
	FileRegular FileType = "file"
	FileFolder  FileType = "folder"
	FileLink    FileType = "link"
	FileSpecial FileType = "special"
)

// FileInfo describes a directory entry.
type FileInfo struct {
	_    struct{} `cbor:",toarray"`
	Name []byte
	Type FileType
	// Size is 0 unless the file is regular.
	Size int64
	// Modified is in seconds since 1970.
	Modified int64
}

// ModTime returns Modified within the years that JSON can encode. Apps can set any time.
func (f *FileInfo) ModTime() time.Time {
	const endOf9999 = 253402300799
	return time.Unix(min(max(0, f.Modified), endOf9999), 0).UTC()
}

// FileProblem is why a job has refused a path.
type FileProblem string

// The problems.
const (
	FileNotFound FileProblem = "not found"
	// FileNotInFolder means that the path leads through a symbolic link or a file.
	FileNotInFolder FileProblem = "not in a folder"
	FileExists      FileProblem = "exists"
	// FileOtherType means that an upload would replace a folder with a file, or the reverse.
	FileOtherType FileProblem = "other type"
	FileOverLimit FileProblem = "over the limit"
)

func (p FileProblem) Error() string { return "path refused: " + string(p) }

// FileResponse begins the data stream of ReadFiles and PlaceFiles.
type FileResponse struct {
	Problem FileProblem `cbor:",omitempty"`
	// File is the entry at the path.
	File FileInfo
	// Entries are a page of a folder's Total entries, in the byte order of their names.
	Entries []FileInfo `cbor:",omitempty"`
	Total   int        `cbor:",omitempty"`
}

// Send writes the response.
func (r *FileResponse) Send(w io.Writer) error { return write(w, r) }

// Receive reads a response of limited size, and nothing that follows it.
func (r *FileResponse) Receive(from io.Reader) error { return read(from, r) }

// FileQuery selects a path and, if that is a folder, a page of its entries.
type FileQuery struct {
	Path []byte
	// A Limit of 0 selects no entries, and does not count them.
	Offset, Limit int
}

// ReadFiles writes a FileResponse to a data stream. It follows no symbolic links. The result is a VolumeResult.
type ReadFiles struct {
	Volume Volume
	Query  FileQuery
	// Content appends the bytes of a regular file, or a folder as a tar archive.
	Content bool `cbor:",omitempty"`
}

// UploadFiles creates a staging volume, and stores a data stream at UploadedPath. The result is a VolumeResult.
type UploadFiles struct {
	Volume Volume
	// Archive means that the stream is a tar archive with the content of a folder.
	Archive bool `cbor:",omitempty"`
	// MaxBytes limits the size; 0 for no limit.
	MaxBytes int64 `cbor:",omitempty"`
}

// RestoreSnapshotPath is RestoreSnapshot for one file or folder, which keeps its path in the staging volume.
type RestoreSnapshotPath struct {
	Restore RestoreSnapshot
	Path    []byte
}

// Placement says how a file or folder gets from a staging volume into a volume.
type Placement struct {
	From, To []byte
	// Replace allows that To exists.
	Replace bool `cbor:",omitempty"`
	// Uploaded files get the owner of their new folder, or of the file that they replace. Others keep their metadata.
	Uploaded bool `cbor:",omitempty"`
	// MaxBytes is the volume's size limit; 0 for none.
	MaxBytes int64 `cbor:",omitempty"`
}

// PlaceFiles copies from the staging volume that Volume selects into the volume itself, where the copy appears
// atomically. It writes a FileResponse to a data stream. The result is a VolumeResult.
type PlaceFiles struct {
	Volume    Volume
	Placement Placement
}

// JobName implements Job.
func (ReadFiles) JobName() string { return "files.read" }

// JobName implements Job.
func (UploadFiles) JobName() string { return "files.upload" }

// JobName implements Job.
func (RestoreSnapshotPath) JobName() string { return "snapshot.restore-path" }

// JobName implements Job.
func (PlaceFiles) JobName() string { return "files.place" }
