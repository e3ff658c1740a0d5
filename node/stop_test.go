package node_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

const (
	rackCounters = 24
	rackFence    = 6 * time.Second
)

// A rack is a simulated cluster of counters with three movable disks. A slot determines a node's address and name.
type rack struct {
	*nodes

	cfg   node.Config
	disks [3]string
	all   []*testcluster.Node
}

func inRack(t *testing.T, name string, cfg node.Config, test func(t *testing.T, r *rack)) {
	t.Helper()

	t.Run(name, func(t *testing.T) {
		t.Parallel()

		synctest.Test(t, func(t *testing.T) {
			cfg.Shards = 6
			cfg.FenceAfter = rackFence
			cfg.DrainTimeout = 4 * time.Second
			cfg.Kinds = []node.Kind{counterKind()}
			test(t, &rack{nodes: newFaultyNodes(t), cfg: cfg, disks: [3]string{t.TempDir(), t.TempDir(), t.TempDir()}})
		})
	})
}

func (r *rack) boot(disk, slot int) *testcluster.Node {
	cfg := r.cfg
	cfg.Name, cfg.DataDir = fmt.Sprint("slot", slot), r.disks[disk]

	for other := range r.disks {
		if other != slot && (len(r.all) > 0 || cfg.Expect > 1) {
			cfg.Join = append(cfg.Join, r.Addr(fmt.Sprint("slot", other)))
		}
	}

	n := r.Launch(cfg)
	r.all = append(r.all, n)

	return n
}

// form starts nodes in their own slots and gives each counter its number as its value.
func (r *rack) form(count int) []*testcluster.Node {
	for i := range count {
		r.boot(i, i)
		if r.cfg.Expect == 0 {
			time.Sleep(3 * time.Second) // the first node gets all shards
		}
	}

	for i := range rackCounters {
		mustCall[sum](r.tb, r.all[0], counterOf(i), add{By: int64(i)})
	}

	time.Sleep(3 * time.Second)

	return slices.Clone(r.all)
}

// read returns the first error in reading back the counters.
func (r *rack) read(n *testcluster.Node, within time.Duration) error {
	ctx, cancel := context.WithTimeout(r.tb.Context(), within)
	defer cancel()

	for i := range rackCounters {
		got, err := node.Ask[sum](ctx, n.Node, counterOf(i), "get", nil)
		if err != nil {
			return err
		}

		if got.N != int64(i) {
			return fmt.Errorf("%s = %d, want %d", counterOf(i), got.N, i)
		}
	}

	return nil
}

func (r *rack) wantIntact(n *testcluster.Node) {
	r.tb.Helper()

	if err := r.read(n, time.Minute); err != nil {
		r.tb.Errorf("reading the counters: %v", err)
	}
}

// wantAwaited lets FenceAfter pass, checks that n reports an awaited node, and returns its ID.
func (r *rack) wantAwaited(n *testcluster.Node) string {
	r.tb.Helper()
	time.Sleep(4 * rackFence)

	ctx, operator := r.tb.Context(), n.Admin()
	members, err := operator.Members(ctx)

	i := slices.IndexFunc(members, func(m admin.Member) bool { return m.State == "awaited" })
	if i < 0 {
		r.tb.Fatalf("Members() = %+v, %v, want one that is awaited", members, err)
	}

	id := members[i].ID.String()
	words := []string{members[i].Node, "segue force-leave " + id}
	says(r.tb, r.read(n, time.Second), words...)

	if s, err := operator.Status(ctx); s.Leader == "" || s.Health != admin.Unavailable || lacks(strings.Join(s.Reasons, " "), words) {
		r.tb.Errorf("Status() = %+v, %v, want a leader and %q", s, err, words)
	}

	if losses, err := operator.Losses(ctx); len(losses) == 0 || !losses[0].Stranded {
		r.tb.Errorf("Losses() = %+v, %v, want only stranded shards", losses, err)
	}

	if _, err := operator.Undrain(ctx, id); !errors.Is(err, segue.ErrRefused) {
		r.tb.Errorf("Undrain() = %v, want %v", err, segue.ErrRefused)
	}

	return id
}

func TestShardsWaitForCheckpoint(t *testing.T) {
	t.Parallel()

	cfg := node.Config{Expect: 3, Checkpoint: true}

	for _, slots := range [][3]int{{0, 1, 2}, {1, 2, 0}} {
		inRack(t, fmt.Sprint("late boot ", slots), cfg, func(_ *testing.T, r *rack) {
			r.MustStop(r.form(3)...)
			r.boot(0, slots[0])
			r.wantAwaited(r.boot(1, slots[1]))
			r.wantIntact(r.boot(2, slots[2]))
		})
	}

	inRack(t, "given up", cfg, func(t *testing.T, r *rack) {
		t.Helper()
		r.MustStop(r.form(3)...)
		r.boot(0, 0)

		n := r.boot(1, 1)
		if _, err := n.Admin().ForceLeave(t.Context(), r.wantAwaited(n)); err != nil {
			t.Fatal(err)
		}

		says(t, r.read(n, time.Minute), "may have been lost")
		says(t, r.read(r.boot(2, 2), time.Minute), "may have been lost")
		time.Sleep(2 * time.Second)

		if files, err := filepath.Glob(filepath.Join(r.disks[2], "checkpoint-*.retained")); len(files) != 1 {
			t.Errorf("files set aside: %v, %v, want the checkpoint", files, err)
		}
	})
}

func TestRestartWithPermutedAddresses(t *testing.T) {
	t.Parallel()

	for _, slots := range [][3]int{{1, 0, 2}, {2, 0, 1}} {
		inRack(t, fmt.Sprint(slots), node.Config{Expect: 3, Checkpoint: true}, func(_ *testing.T, r *rack) {
			r.MustStop(r.form(3)...)

			for _, n := range []*testcluster.Node{r.boot(0, slots[0]), r.boot(1, slots[1]), r.boot(2, slots[2])} {
				r.wantIntact(n)
			}
		})
	}
}

func TestFailedDrain(t *testing.T) {
	t.Parallel()

	inRack(t, "only voter", node.Config{}, func(t *testing.T, r *rack) {
		t.Helper()
		r.block(transport.Handoff)

		list := r.form(2)
		says(t, r.Stop(list[0]), "24 processes could not be handed over", r.disks[0])
		r.wantAwaited(list[1])
		r.wantIntact(r.boot(0, 0))
	})

	inRack(t, "no data directory", node.Config{}, func(t *testing.T, r *rack) {
		t.Helper()
		r.block(transport.Handoff)
		r.disks[0] = ""

		list := r.form(2)
		says(t, r.Stop(list[0]), "24 processes lost", "--data-dir")
		time.Sleep(rackFence / 2)

		if s, err := list[1].Admin().Status(t.Context()); s.Leader == "" || s.Losses.Processes != rackCounters {
			t.Errorf("Status() = %+v, %v, want a leader and %d lost processes", s, err, rackCounters)
		}
	})

	inRack(t, "no leader", node.Config{Expect: 3}, func(t *testing.T, r *rack) {
		t.Helper()

		list := r.form(3)
		r.block(transport.Raft)
		says(t, r.Stop(list[0]), "could not be handed over")
		r.Network().CutWhere(nil)
		r.wantAwaited(list[1])
		r.wantIntact(r.boot(0, 0))
	})

	inRack(t, "isolated during a leaderless stop", node.Config{Expect: 3}, func(t *testing.T, r *rack) {
		t.Helper()

		list := r.form(3)
		r.block(transport.Raft)
		time.Sleep(3 * time.Second)
		list[0].Terminate()
		time.Sleep(2 * time.Second)
		r.Partition(list[0])
		says(t, r.Stop(list[0]), "could not be handed over")
		r.Heal()
		r.Network().CutWhere(nil)
		r.wantAwaited(list[1])
		r.wantIntact(r.boot(0, 0))
	})

	inRack(t, "quorum lost with a session open", node.Config{Expect: 3}, func(t *testing.T, r *rack) {
		t.Helper()

		r.cfg.Kinds = []node.Kind{counterWith(schema.MustDefine[counter]("counter", 1),
			node.On("wait", func(*node.Turn, *counter, lasting) (sum, error) { time.Sleep(time.Second); return sum{}, nil }))}
		list := r.form(3)

		for i := range rackCounters { // a process cannot move during its turn
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			_, err := node.Call[sum](ctx, list[0].Node, counterOf(i), lasting{})

			cancel()
			says(t, err, counterOf(i))
		}

		list[0].Terminate()
		time.Sleep(500 * time.Millisecond)

		if moving, err := list[1].Admin().Owners(t.Context(), admin.OwnerFilter{State: admin.ShardMoving}); len(moving) == 0 {
			t.Fatalf("Owners() = %v, %v, want an open session", moving, err)
		}

		r.Network().CutWhere(func(w memnet.Way) bool { return w.Port == 7947 && w.From != w.To })
		says(t, r.Stop(list[0]), "could not be handed over")
		r.Host("slot0").Crash() // drops the bytes that the cut held back
		r.Network().CutWhere(nil)
		r.wantAwaited(list[1])
		r.wantIntact(r.boot(0, 0))
	})

	inRack(t, "unannounced", node.Config{Expect: 3, Checkpoint: true}, func(t *testing.T, r *rack) {
		t.Helper()

		list := r.form(3)
		r.block(transport.Handoff)

		if _, err := list[1].Admin().Drain(t.Context(), list[0].Name().String()); err != nil {
			t.Fatal(err)
		}

		r.Partition(list[0])
		says(t, r.read(list[1], time.Minute), "lost")
	})
}

func TestCheckpointWithRunningHandlers(t *testing.T) {
	t.Parallel()

	inRack(t, "stuck and slow", node.Config{Checkpoint: true}, func(t *testing.T, r *rack) {
		t.Helper()

		r.cfg.Shards = 1
		r.cfg.Kinds = []node.Kind{counterWith(schema.MustDefine[counter]("counter", 1),
			node.On("wait", func(turn *node.Turn, _ *counter, _ lasting) (sum, error) {
				time.Sleep(6 * time.Second)
				if turn.Key() == "stuck" {
					time.Sleep(time.Minute)
				}

				return sum{}, nil
			}))}
		n := r.form(1)[0]

		for _, process := range []string{"counter/stuck", counterOf(5)} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, err := node.Call[sum](ctx, n.Node, process, lasting{})

			cancel()
			says(t, err, process)
		}

		says(t, r.Stop(n), "counter/stuck")
		n = r.boot(0, 0)
		r.wantIntact(n)

		if _, err := node.Ask[sum](t.Context(), n.Node, "counter/stuck", "get", nil); !errors.Is(err, segue.ErrProcessLost) {
			t.Errorf("the stuck process answers %v, want %v", err, segue.ErrProcessLost)
		}
	})
}

func TestCheckpointOutlivesOtherReleases(t *testing.T) {
	t.Parallel()

	type other struct{ Title string }

	for name, kinds := range map[string][]node.Kind{
		"no kinds":     nil,
		"unknown kind": {counterKind()},
		"other schema": {node.NewKind(schema.MustDefine[other]("album", 1),
			node.Query("get", func(*node.Turn, *other, struct{}) (sum, error) { return sum{}, nil }))},
	} {
		inRack(t, name, node.Config{Checkpoint: true}, func(t *testing.T, r *rack) {
			t.Helper()

			own := []node.Kind{counterKind(), albumKind()}
			r.cfg.Kinds = own
			n := r.form(1)[0]
			fillAlbum(t, n, "album/1", 600)
			want := contentsOf(t, n, "album/1")

			for _, r.cfg.Kinds = range [][]node.Kind{kinds, own} {
				r.MustStop(n)
				n = r.boot(0, 0)
				time.Sleep(2 * rackFence)
			}

			r.wantIntact(n)

			if got := contentsOf(t, n, "album/1"); got != want {
				t.Errorf("album/1 = %+v, want %+v", got, want)
			}
		})
	}
}
