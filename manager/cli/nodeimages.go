package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
)

// awaitImages waits until a drain has copied the images that exist only on the node. An image that remains is only a
// warning, because the host may merely be drained for maintenance.
func awaitImages(ctx context.Context, admin *connection, node string, progress io.Writer) error {
	said := ""
	for pause := new(pauses); ; pause.wait(ctx) {
		n, err := admin.Node(ctx, node)
		switch {
		case ctx.Err() != nil:
			return errors.New("no longer waiting; the drain goes on")
		case err != nil:
			return fmt.Errorf("the drain has begun but can't be followed: %w", err)
		case n.ImageWarning != "":
			fmt.Fprintln(progress, "Warning:", plain(n.ImageWarning))
			return nil
		case n.ImageStep == "":
			return nil
		case n.ImageStep != said:
			said = n.ImageStep
			fmt.Fprintln(progress, plain(said))
		}
	}
}
