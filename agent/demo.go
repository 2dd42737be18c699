package agent

import (
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"slices"
)

// buildDemo makes the demo image if that is the one wanted and it isn't there or is of another binary. No registry has
// it.
func (a *Agent) buildDemo(ctx context.Context, image string) error {
	if a.cfg.DemoImage == "" || image != a.cfg.DemoImage {
		return nil
	}
	if err := CheckDemoBinary(a.cfg.Binary); err != nil {
		return err
	}
	if err := a.engine.BuildFromBinary(ctx, image, a.cfg.Binary, []string{"/kiosc", "demo"}, nil); err != nil {
		return fmt.Errorf("building the demo image: %w", err)
	}
	return nil
}

// CheckDemoBinary rejects a dynamically linked binary, because the demo image has no C library.
func CheckDemoBinary(path string) error {
	binary, err := elf.Open(path)
	if err != nil {
		return fmt.Errorf("reading the binary for the demo image: %w", err)
	}
	defer binary.Close()
	if slices.ContainsFunc(binary.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
		return errors.New(`the demo app cannot run because this kiosc binary is dynamically linked; ` +
			`rebuild it with "make build" or CGO_ENABLED=0`)
	}
	return nil
}
