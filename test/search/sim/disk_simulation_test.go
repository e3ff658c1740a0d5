//go:build simulation

package sim_test

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
)

var errWorn = errors.New("simulated disk failure")

// breakDisks makes operations fail on the disks that are marked as worn, until mend is called.
func (w *world) breakDisks() (mend func()) {
	sabotage.BreakDisks(func(path string) error {
		if _, worn := w.worn.Load(filepath.Dir(path)); worn {
			return fmt.Errorf("%w: %w", consensus.ErrDisk, errWorn)
		}

		return nil
	})

	return func() { sabotage.BreakDisks(func(string) error { return nil }) }
}
