package consensus

import (
	"errors"
	"runtime"

	"github.com/hashicorp/raft"
)

// raftLogs and raftStable return the stores for a running Raft, with a disk wrapped in [strict] or [ballots].
func (s *Store) raftLogs() raft.LogStore {
	if s.disk == nil {
		return s.logs
	}

	return strict{s.disk}
}

func (s *Store) raftStable() raft.StableStore {
	if s.disk == nil {
		return s.stable
	}

	return ballots{s.disk, address(s.Identity().Node)}
}

// strict exits the calling goroutine instead of returning an error on which Raft would panic, because the panic
// would prevent an orderly exit of the process. By then the store has failed and reported the cause. Only Raft's
// own goroutines may use it.
type strict struct{ *disk }

// GetLog does not return errors other than [raft.ErrLogNotFound].
func (s strict) GetLog(index uint64, l *raft.Log) error {
	err := s.disk.GetLog(index, l)
	if err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		runtime.Goexit()
	}

	return err
}
