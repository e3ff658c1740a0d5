//go:build peers

package bench

import (
	"strings"
	"testing"
)

func TestReplicatedWrites(t *testing.T) {
	t.Parallel()

	c := Default(Mirror)
	c.Duration = MinDuration
	b := &bench{Config: c, report: newReport(&c), dir: t.TempDir()}

	if w, err := b.replicatedWrites(t.Context(), protection{name: "writes"}, []byte("value")); err != nil || w.writes < uint64(c.Remote) {
		t.Errorf("replicatedWrites = %+v, %v, want a write by each client", w, err)
	}
}

// Peers move all states and report figures comparable to Segue's. Their programs must be installed.
func TestPeers(t *testing.T) {
	t.Parallel()

	c := Default(Handoff)
	c.Processes = 10_000
	c.Peers = Peers()
	b := &bench{Config: c, report: newReport(&c), dir: t.TempDir()}
	b.Note = func(line string) { t.Log(line) }

	if err := b.peers(t.Context()); err != nil {
		t.Fatal(err)
	}

	for _, name := range []string{"erlang.transformed", "erlang.peace", "redis.peace"} {
		if wall, all := b.report.Figure(name+".wall"), b.report.Figure(name+".with_first_calls"); wall == nil || all == nil || all.Median <= wall.Median {
			t.Errorf("%s: %+v with the first calls, want more than %+v", name, all, wall)
		}
	}

	for _, f := range b.report.Figures {
		if !strings.HasPrefix(f.Name, "machine.") && f.Least() <= 0 {
			t.Errorf("%s is %v, want more than 0", f.Name, f.Runs)
		}
	}
}
