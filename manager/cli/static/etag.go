package static

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"

	"golang.org/x/text/encoding"
	"golang.org/x/text/transform"

	"kiosc/cluster/bundle"
)

// tagCache hashes each version of a file once.
type tagCache struct {
	mu    sync.Mutex
	files map[string]*fileTag
}

type fileTag struct {
	mu     sync.Mutex // held while the file is hashed
	of     fs.FileInfo
	tag    string
	isUTF8 bool
}

// of returns the strong ETag of an open file, and whether it is valid UTF-8.
func (c *tagCache) of(name string, f *os.File) (tag string, isUTF8 bool, err error) {
	info, err := f.Stat()
	if err != nil {
		return "", false, err
	}
	if info.Size() > bundle.MaxSize { // from a volume or a data mount, with a real time, and too large to hash
		return fmt.Sprintf(`"%x-%x"`, info.Size(), info.ModTime().UnixNano()), true, nil
	}
	t := c.entry(name)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.of == nil || !os.SameFile(t.of, info) || t.of.Size() != info.Size() || !t.of.ModTime().Equal(info.ModTime()) ||
		changeTime(t.of) != changeTime(info) {
		sum := sha256.New()
		content := io.NewSectionReader(f, 0, info.Size())
		_, err := io.Copy(io.Discard, transform.NewReader(io.TeeReader(content, sum), encoding.UTF8Validator))
		invalid := errors.Is(err, encoding.ErrInvalidUTF8)
		if invalid {
			_, err = io.Copy(sum, content)
		}
		if err != nil {
			return "", false, err
		}
		t.isUTF8 = !invalid
		t.of, t.tag = info, fmt.Sprintf(`"%x"`, sum.Sum(nil)[:16])
	}
	return t.tag, t.isUTF8, nil
}

func (c *tagCache) entry(name string) *fileTag {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.files[name] == nil {
		if c.files == nil || len(c.files) >= bundle.MaxFiles {
			c.files = make(map[string]*fileTag)
		}
		c.files[name] = new(fileTag)
	}
	return c.files[name]
}
