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
		if content.Dependencies, err = c.dependencies(ctx, spec.Project, spec.Dependencies); err != nil {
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
	if spaces, err := c.engine.Spaces(); err == nil && content.Size() > smallContent {
		if available := spaces[0].Free - spare(spaces[0].Total); content.Size() > available {
			return content, nil, noSpace(content.Size(), available)
		}
	}
	return content, open.close, nil
}

// smallContent may use the spare disk space, because only a running app can delete the files in its volumes.
const smallContent = 16 << 20
