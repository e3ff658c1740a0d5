package placement_test

import (
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
)

func everyShard(segue.ShardID) (should, known bool) { return true, true }

// threeOwners returns a cluster whose 256 shards have no mirrors yet.
func threeOwners(t *testing.T) *fixture {
	t.Helper()

	f := formed(t, 256)
	profiles := map[segue.NodeID]ownership.Profile{}

	for n := range byte(3) {
		f.join(n+1, "1.0.0")
		profiles[node(n+1)] = ownership.Profile{ReplacesMirrors: true}
	}

	f.do(ownership.SetLevel{Level: ownership.LevelMirrors})
	f.do(placement.Place(f.table, placement.Hosts(f.table, placement.Any))...)
	f.table.Profiles = profiles

	return f
}

func (f *fixture) profile(n byte, p ownership.Profile) {
	p.ReplacesMirrors = true
	f.table.Profiles[node(n)] = p
}

// assignedMirrors counts the mirrors that are assigned to each of three nodes.
func (f *fixture) assignedMirrors() (counts [3]int) {
	for _, s := range f.table.Shards {
		counts[s.AssignedMirror[0]-1]++
	}

	return counts
}

func TestMirrorsAreEvenIfOwnersAskInTurn(t *testing.T) {
	f := threeOwners(t)
	f.mirrors(func(id segue.ShardID) (bool, bool) { return true, f.table.At(id).Owner != node(3) })
	f.mirrors(everyShard)

	if got := f.assignedMirrors(); slices.Min(got[:]) < 85 {
		t.Errorf("the nodes have %v mirrors, want at least 85 each", got)
	}
}

// balancing is a leader's use of a balancer, in a cluster whose third node was sick when the mirrors were placed.
type balancing struct {
	*fixture

	balancer placement.MirrorBalancer
	now      time.Time
	stuck    bool // owners complete no replacement
	replaced int
}

func afterSickness(t *testing.T) *balancing {
	t.Helper()

	f := threeOwners(t)
	f.profile(3, ownership.Profile{StorageFault: "full"})
	f.mirrors(everyShard)
	f.pairs()
	f.profile(3, ownership.Profile{})

	return &balancing{fixture: f, now: time.Unix(1, 0)}
}

// run makes a pass every five seconds. Owners complete a replacement after the leader has seen it once.
func (b *balancing) run(d time.Duration) {
	b.t.Helper()

	for end := b.now.Add(d); b.now.Before(end); b.now = b.now.Add(5 * time.Second) {
		for _, cmd := range placement.Mirrors(b.table, b.balancer.Keep(b.table, b.now, time.Minute, everyShard)) {
			if cmd.Type() != ownership.TypeAssignMirror {
				b.t.Fatalf("the leader ends a mirror: %+v", cmd)
			}

			b.do(cmd)
		}

		for i, s := range b.table.Shards {
			if s.AssignedMirror != s.Mirror.Node && !b.stuck {
				b.replaced++
				b.do(ownership.OutOfSync{Session: s.Mirror.Session, Shards: []segue.ShardID{segue.ShardID(i)}})
			}
		}

		b.pairs()
		b.do(b.balancer.Round(b.table, b.now)...)
	}
}

func (b *balancing) want(when string, want [3]int) {
	b.t.Helper()

	if got := b.assignedMirrors(); got != want {
		b.t.Errorf("%s, the nodes have %v mirrors, want %v", when, got, want)
	}
}

func TestMirrorsEvenOutInRounds(t *testing.T) {
	b := afterSickness(t)
	b.run(time.Minute)
	b.want("before the hosts have settled", [3]int{128, 128, 0})
	b.run(10 * time.Second)
	b.want("after one round", [3]int{120, 120, 16})
	b.run(10 * time.Minute)

	if got := b.assignedMirrors(); slices.Min(got[:]) != 85 || b.replaced != 85 {
		t.Errorf("the nodes have %v mirrors after %d replacements, want at least 85 each after 85", got, b.replaced)
	}
}

func TestUnevenMirrorsStay(t *testing.T) {
	for name, setup := range map[string]func(b *balancing){
		"in a rollout": func(b *balancing) {
			b.do(ownership.RolloutStart{Request: "r", From: "1.0.0", To: "1.0.1", Stages: []uint8{100}, At: 1})
		},
		"beside another release": func(b *balancing) { b.join(4, "1.0.1"); b.profile(4, ownership.Profile{}) },
		"while a shard moves":    func(b *balancing) { b.assign(0, 2, ownership.CauseOperator) },
		"while a node is sick":   func(b *balancing) { b.profile(3, ownership.Profile{StorageFault: "full"}) },
		"without memory":         func(b *balancing) { b.profile(3, ownership.Profile{MemoryPercent: 50}) },
		"without a profile":      func(b *balancing) { delete(b.table.Profiles, node(3)) },
		"if owners would end them first": func(b *balancing) {
			b.table.Profiles[node(1)], b.table.Profiles[node(2)] = ownership.Profile{}, ownership.Profile{}
		},
		"while a node recovers again and again": func(b *balancing) {
			for range 5 {
				b.profile(3, ownership.Profile{})
				b.run(50 * time.Second)
				b.profile(3, ownership.Profile{LowMemory: true})
				b.run(5 * time.Second)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := afterSickness(t)
			setup(b)
			b.run(3 * time.Minute)
			b.want("in the end", [3]int{128, 128, 0})
		})
	}
}

func TestEvenMirrorsKeepTheirFailureDomains(t *testing.T) {
	b := afterSickness(t)
	b.profile(1, ownership.Profile{Zone: "a"})
	b.profile(2, ownership.Profile{Zone: "b"})
	b.profile(3, ownership.Profile{Zone: "a"})
	b.run(10 * time.Minute)
	b.want("with two nodes in one zone", [3]int{43, 171, 42})
}

func TestSmallDifferencesOfMirrorsStay(t *testing.T) {
	b := afterSickness(t)
	b.run(100 * time.Second)
	b.want("after four rounds", [3]int{96, 96, 64})
	b.run(10 * time.Second)

	b.balancer = placement.MirrorBalancer{} // another leader
	b.run(10 * time.Minute)
	b.want("under a leader that has not begun", [3]int{88, 88, 80})
}

func TestUnfinishedReplacementsAreCanceled(t *testing.T) {
	for name, event := range map[string]func(b *balancing){
		"after a timeout":       func(b *balancing) { b.run(20 * time.Minute) },
		"if a target falls ill": func(b *balancing) { b.profile(3, ownership.Profile{LowMemory: true}) },
		"by another leader":     func(b *balancing) { b.balancer, b.table.Profiles = placement.MirrorBalancer{}, nil },
	} {
		t.Run(name, func(t *testing.T) {
			b := afterSickness(t)
			b.stuck = true
			b.run(3 * time.Minute)
			b.want("during the first round", [3]int{120, 120, 16})
			event(b)
			b.run(5 * time.Second)
			b.want("in the end", [3]int{128, 128, 0})
		})
	}
}
