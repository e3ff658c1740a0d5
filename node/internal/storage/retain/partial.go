package retain

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/shard/disposal"
)

// A file has this name until it is complete.
const partialName = "retained.partial"

func (s *Service) partialPath() string { return filepath.Join(s.DataDir, partialName) }

// recoverPartial handles the file that an earlier incarnation did not finish. If that was its memory, the intact
// processes become a retained copy.
func (s *Service) recoverPartial() error {
	f := file{Path: s.partialPath()}

	switch err := f.readHeader(); {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case errors.Is(err, backupfile.ErrDamaged): // the header is flushed before the first process
		s.removePartial(disposal.Evidence{Copy: disposal.Copy{Empty: true}})

		return nil
	case err != nil:
		return err
	case f.origin.Source != "" && Source(f.origin.Source) != Memory:
		s.removePartial(sourceRemains())

		return nil
	}

	out, err := os.OpenFile(f.Path, os.O_RDWR, 0)
	if err != nil {
		return err
	}

	count, err := backupfile.Salvage(out)
	err = errors.Join(err, out.Close())

	if err == nil && count == 0 {
		s.removePartial(disposal.Evidence{Copy: disposal.Copy{Empty: true}})

		return nil
	}

	// The file is published even if it could not be completed, because the next copy would overwrite it. One that Segue
	// 0.5.0 has left does not name its incarnation.
	_, published := s.publish(Memory, cmp.Or(f.origin.Incarnation, f.origin.Index), count)
	if err := errors.Join(err, published); err != nil {
		return fmt.Errorf("complete %s: %w", f.Path, err)
	}

	return nil
}

// sourceRemains is the evidence for a partial file whose source has not been deleted.
func sourceRemains() disposal.Evidence {
	return disposal.Evidence{Successor: disposal.Successor{Admitted: true}}
}

func (s *Service) removePartial(e disposal.Evidence) {
	if disposal.Judge(e).Valid() {
		_ = os.Remove(s.partialPath()) //nolint:forbidigo // the proof is valid
	}
}
