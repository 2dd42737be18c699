package bundles

import (
	"context"
	"io"

	"kiosc/agent/engine"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

// Open verifies and measures the bundles of a start. The caller must call done when it has created the Docker
// container. If the error is ErrMissing, transfer.LoadBundles repairs the cache.
func (c *Cache) Open(ctx context.Context, spec *wire.Spec) (content engine.Content, done func(), err error) {
	var open parts
	defer func() {
		if err != nil {
			open.close()
		}
	}()
	if spec.Dependencies != nil {
		if content.Dependencies, err = c.dependencies(ctx, spec.Project, spec.Dependencies.ID); err != nil {
			return content, nil, err
		}
	}
	for _, b := range spec.Bundles {
		stream, err := c.openParts(ctx, spec.Project, &b)
		if err != nil {
			return content, nil, err
		}
		open = append(open, stream...)
		size, err := measure(io.NewSectionReader(stream, 0, b.Size()))
		if err != nil {
			return content, nil, msg.Error(msg.New("the stored files for %s are not valid: %s", b.Path, err))
		}
		content.Copies = append(content.Copies, engine.Copy{Path: b.Path, Size: size,
			Write: func(w io.Writer, to engine.Destination) error {
				return rewrite(w, io.NewSectionReader(stream, 0, b.Size()), &b, to)
			}})
	}
	release, err := c.reserveCopy(content.Size())
	if err != nil {
		return content, nil, err
	}
	return content, func() {
		release()
		open.close()
	}, nil
}

// reserveCopy keeps concurrent starts from counting on the same free space in Docker's data root.
func (c *Cache) reserveCopy(size int64) (release func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if spaces, err := c.engine.Spaces(); err == nil && size > smallContent {
		if available := spaces[0].Free - spare(spaces[0].Total) - c.copying; size > available {
			return nil, noSpace(size, available)
		}
	}
	c.copying += size
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.copying -= size
	}, nil
}

// smallContent may use the spare disk space, because only a running app can delete the files in its volumes.
const smallContent = 16 << 20
