package engine

import (
	"context"
	"time"
)

// RemoveStaleStaging lets tests expire their own cluster's volumes without the helper images, which clusters share.
func (e *Engine) RemoveStaleStaging(ctx context.Context, before time.Time) error {
	return e.removeStaleStaging(ctx, before, nil)
}
