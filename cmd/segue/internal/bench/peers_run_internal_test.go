//go:build peers

package bench

import (
	"testing"
	"time"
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
	c.Large = 10
	c.Peers = Peers()
	b := &bench{Config: c, report: newReport(&c), dir: t.TempDir(), floorSmallCost: spent{time.Second, time.Second, 0}}
	b.Note, b.floorLargeCost = func(line string) { t.Log(line) }, b.floorSmallCost

	if err := b.peers(t.Context()); err != nil {
		t.Fatal(err)
	}

	for _, name := range []string{"erlang.transformed", "erlang.peace", "redis.peace"} {
		if wall, all := b.report.Figure(name+".wall"), b.report.Figure(name+".with_first_calls"); wall == nil || all == nil || all.Median <= wall.Median {
			t.Errorf("%s: %+v with the first calls, want more than %+v", name, all, wall)
		}
	}

	for _, g := range b.report.judge() {
		for _, p := range Peers() {
			if v, ok := g.Peers[p]; ok && v <= 0 {
				t.Errorf("%s of %s is %v, want more than 0", g.Figure, p, v)
			}
		}

		if g.Figure == "handoff.peace.cpu.to_floor" && len(g.Peers) != len(Peers()) {
			t.Errorf("%s is there of %v only", g.Figure, g.Peers)
		}
	}
}
