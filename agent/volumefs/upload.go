package volumefs

import (
	"io"
	"math"
	"path/filepath"

	"golang.org/x/sys/unix"

	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

// Upload does the work of transfer.UploadFiles on an empty directory that no app can reach.
func Upload(dir string, r io.Reader, archive bool, maxBytes int64, progress *Progress) (transfer.VolumeResult, error) {
	root, err := openRoot(dir)
	if err != nil {
		return transfer.VolumeResult{}, err
	}
	defer unix.Close(root.dir)
	if !archive {
		size, err := receiveUpload(root.dir, r, maxBytes, progress)
		return transfer.VolumeResult{Files: 1, Bytes: size}, withoutPath(at(nil, err))
	}
	folder := filepath.Join(dir, transfer.UploadedPath)
	if err := unix.Mkdir(folder, 0o755); err != nil {
		return transfer.VolumeResult{}, err
	}
	// Without an existing directory, Import would make the files writable for everyone.
	result, err := Import(folder, r, ImportOptions{MaxBytes: maxBytes, Existing: folder}, progress)
	return result, withoutPath(err)
}

func receiveUpload(root int, r io.Reader, maxBytes int64, progress *Progress) (size int64, err error) {
	fd, err := (&node{dir: root, name: transfer.UploadedPath}).open(unix.O_WRONLY | unix.O_CREAT | unix.O_EXCL)
	if err != nil {
		return 0, err
	}
	defer unix.Close(fd)
	if maxBytes == 0 {
		maxBytes = math.MaxInt64
	}
	disk := space{root: root}
	defer func() { _ = disk.wait() }() // Place writes its own copy to the disk
	for buffer := make([]byte, readSize); ; {
		n, readErr := r.Read(buffer)
		if int64(n) > maxBytes-size {
			return size, msg.Error(msg.New("the file is larger than the limit of %s", msg.Bytes(maxBytes)))
		}
		if err := writeAt(fd, buffer[:n], size); err != nil {
			return size, err
		}
		size += int64(n)
		progress.Done.Store(size)
		if err := disk.use(int64(n)); err != nil {
			return size, err
		}
		if readErr == io.EOF {
			return size, unix.Fchmod(fd, 0o644)
		} else if readErr != nil {
			return size, interrupted(readErr)
		}
	}
}
