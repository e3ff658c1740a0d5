package backup

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

const (
	maxStaged = 20_000 // processes that a node tracks
	maxProbes = 256    // processes that one call of Stalled queries
)

// A StagedSet holds the processes that this node has seen staged. A process may since have moved and finished its
// restore on another node, so [Service.Stalled] queries it before reporting it. The zero value is empty.
type StagedSet struct {
	count atomic.Int32
	since syncmap.Map // segue.Address -> time.Time
}

// Note records whether a process is staged. It does not block.
func (s *StagedSet) Note(addr segue.Address, staged bool) {
	switch count := s.count.Load(); {
	case staged && count < maxStaged:
		if _, known := s.since.LoadOrStore(addr, time.Now()); !known {
			s.count.Add(1)
		}
	case !staged && count > 0:
		if _, known := s.since.LoadAndDelete(addr); known {
			s.count.Add(-1)
		}
	}
}

// Stalled describes a restore that has kept processes from serving for at least the given time, or returns "".
func (s *Service) Stalled(ctx context.Context, least time.Duration) string {
	probes := 0

	for key, since := range s.Staged.since.Range {
		if time.Since(since.(time.Time)) < least {
			continue
		}

		addr := key.(segue.Address)

		switch a, err := s.query(ctx, addr, &operator.BackupQuery{Staging: true}); {
		case err == nil && a.Staging.Backup != "":
			return fmt.Sprintf(`processes such as %s serve no calls until a restore finishes; `+
				`if it was interrupted, run "segue restore" again`, addr)
		case err == nil, errors.Is(err, segue.ErrProcessLost):
			s.Staged.Note(addr, false)
		}

		probes++
		if probes == maxProbes || ctx.Err() != nil {
			break
		}
	}

	return ""
}
