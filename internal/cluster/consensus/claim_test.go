package consensus_test

import (
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// A claim stays the same across restarts until the node has joined.
func TestClaim(t *testing.T) {
	claim := func(s *consensus.Store) uint32 {
		t.Helper()

		n, err := s.Claim()
		must(t, err)

		return n
	}

	dir := t.TempDir()
	s := open(t, dir)
	first := claim(s)

	s = reopen(t, dir, s)
	if again := claim(s); again != first {
		t.Errorf("Claim() = %d after a start that was in vain, want %d", again, first)
	}

	must(t, s.SetIncarnation(7))

	s = reopen(t, dir, s)
	if next := claim(s); next == first {
		t.Errorf("Claim() = %d after the node was a member, want another one", next)
	}
}
