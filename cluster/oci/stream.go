package oci

import (
	"crypto/sha256"
	"fmt"
	"io"
)

type counter int64

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}

// Measure describes what write writes.
func Measure(write func(io.Writer) error) (Blob, error) {
	sum, size := sha256.New(), counter(0)
	err := write(io.MultiWriter(sum, &size))
	return Blob{Digest: fmt.Sprintf("sha256:%x", sum.Sum(nil)), Size: int64(size)}, err
}

// pipeReader owns the goroutine that writes to it.
type pipeReader struct {
	*io.PipeReader
	done chan struct{}
}

// Pipe returns what write writes, followed by its error. Close waits for write to return.
func Pipe(write func(io.Writer) error) io.ReadCloser {
	r, w := io.Pipe()
	p := pipeReader{r, make(chan struct{})}
	go func() {
		defer close(p.done)
		w.CloseWithError(write(w))
	}()
	return p
}

func (p pipeReader) Close() error {
	p.PipeReader.Close()
	<-p.done
	return nil
}
