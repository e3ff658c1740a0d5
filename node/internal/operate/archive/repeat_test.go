//go:build scenarios

package archive_test

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/node"
)

// interruptRestore kills and restarts the node that runs a restore, once that has staged one of the accounts before end.
func (s *site) interruptRestore(r admin.KeptRestoreRequest, end int) {
	s.t.Helper()

	coordinator := s.nodes[0]
	slow := netip.MustParseAddrPort(coordinator.Addr()).Addr()

	memnet.Of(s.Cluster).Delay(func(from, to netip.Addr) time.Duration {
		if from != to && (from == slow || to == slow) {
			return 50 * time.Millisecond
		}

		return 0
	})

	ended := make(chan error, 1)

	go func() {
		_, err := coordinator.Admin().RestoreKept(s.t.Context(), r, nil)
		ended <- err
	}()

	for key := 0; !s.isStaged(key % end); key++ {
		if len(ended) > 0 {
			s.t.Fatalf("the restore ended before it was interrupted: %v", <-ended)
		}

		s.Advance(time.Millisecond)
	}

	s.Kill(coordinator)
	memnet.Of(s.Cluster).Delay(func(_, _ netip.Addr) time.Duration { return 0 })
	s.Advance(10 * time.Second)

	s.nodes[0] = s.Start(s.configs[coordinator])
	s.Advance(10 * time.Second)
}

// peek reads an account through the second node within a millisecond, which is too short for a delayed link.
func (s *site) peek(key int) (view, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Millisecond)
	defer cancel()

	return node.Call[view](ctx, s.nodes[1].Node, address(key), get{})
}

func (s *site) isStaged(key int) bool {
	_, err := s.peek(key)

	return err != nil && strings.Contains(err.Error(), "waits for a restore")
}

func TestInterruptedRestoreCanBeRepeatedAndUndone(t *testing.T) {
	simulate(t, on, func(s *site) {
		const damaged = 20

		s.change(0, damaged, change{Deposit: opened.Balance, Limit: opened.Limit, PIN: opened.PIN})
		s.deploy("1.1.0")
		s.change(0, damaged, change{Limit: -1})
		s.Advance(5 * time.Second) // for the mirrors

		request := admin.KeptRestoreRequest{BackupRef: beforeBad, Changed: []string{"account.Limit"}}
		s.interruptRestore(request, damaged)

		r := s.restore(request)
		s.want(0, damaged, opened)

		s.restore(admin.KeptRestoreRequest{Backup: r.Undo, All: true})
		s.want(0, damaged, view{opened.Balance, -1, opened.PIN})
	})
}

// interruptUndo damages some accounts, restores them, and interrupts the undo of that restore.
func (s *site) interruptUndo(damaged int) admin.KeptRestoreRequest {
	s.change(0, damaged, change{Deposit: opened.Balance, Limit: opened.Limit, PIN: opened.PIN})
	s.deploy("1.1.0")
	s.change(0, damaged, change{Limit: -1})

	r, err := s.nodes[0].Admin().RestoreKept(s.t.Context(), admin.KeptRestoreRequest{BackupRef: beforeBad, All: true}, nil)
	must(s.t, err)
	s.Advance(5 * time.Second) // for the mirrors

	undo := admin.KeptRestoreRequest{Backup: r.Partial.Undo, All: true}
	s.interruptRestore(undo, damaged)

	return undo
}

// A node forgets at its restart which backups operators have read, and the backup before an undo is of the same series as its source.
func TestInterruptedUndoKeepsItsBackup(t *testing.T) {
	simulate(t, node.BackupPolicy{Keep: 1}, func(s *site) {
		const damaged = 20

		undo := s.interruptUndo(damaged)
		s.Advance(12 * time.Minute) // until all pins have expired

		s.restore(undo)
		s.want(0, damaged, view{opened.Balance, -1, opened.PIN})
	})
}

func TestSmallRestoreKeepsTheBackupOfAnInterruptedOne(t *testing.T) {
	simulate(t, node.BackupPolicy{Keep: 1}, func(s *site) {
		const damaged = 20

		undo := s.interruptUndo(damaged)
		s.restore(admin.KeptRestoreRequest{BackupRef: undo.BackupRef, Keys: []string{address(0)}})
		s.Advance(12 * time.Minute) // until all pins have expired

		s.restore(undo)
		s.want(0, damaged, view{opened.Balance, -1, opened.PIN})
	})
}
