package persist_test

import (
	"fmt"
	"io"
	"net/netip"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

type (
	total[N int32 | int64] struct{ N N }
	raise                  struct {
		By   int64
		Wait bool // the handler blocks until site.gate is closed
	}
)

// A site has one shard, a keeper with the only vote, and the hosts "old" and "new", whose release has wider totals.
type site struct {
	*testcluster.Cluster

	t       *testing.T
	dir     string
	mirrors int
	gate    chan struct{}
	log     *testcluster.Log // of the node that was launched last
	nodes   map[string]*testcluster.Node
	want    map[string]int64
}

func newSite(t *testing.T, mirrors int) *site {
	t.Helper()

	s := &site{
		t: t, dir: t.TempDir(), Cluster: testcluster.New(t, testcluster.Config{}), mirrors: mirrors,
		gate: make(chan struct{}), nodes: map[string]*testcluster.Node{}, want: map[string]int64{},
	}
	t.Cleanup(func() { s.Kill(s.Nodes()...) })

	s.launch("keeper")
	s.WaitReady(s.launch("old"))

	for i := range int64(4) {
		s.raise(fmt.Sprint("total/", i), raise{By: i + 1})
	}

	s.WaitReady(s.launch("new"))

	return s
}

func totals[N int32 | int64](s *site, state *schema.Kind[total[N]]) []node.Kind {
	return []node.Kind{node.NewKind(state, node.Mirrors(s.mirrors), node.On("raise", func(_ *node.Turn, sum *total[N], m raise) (int64, error) {
		if m.Wait {
			select {
			case <-s.gate:
			case <-s.t.Context().Done():
			}
		}

		sum.N += N(m.By)

		return int64(sum.N), nil
	}))}
}

func (s *site) launch(name string) *testcluster.Node {
	cfg := node.Config{Name: name, DataDir: filepath.Join(s.dir, name), Shards: 1, Voters: 1, Checkpoint: true}

	switch name {
	case "old":
		cfg.Release, cfg.Kinds = "1.0.0", totals(s, schema.MustDefine[total[int32]]("total", 1))
	case "new":
		widen := schema.Lens(1, "Totals have grown.", schema.Widen[int32, int64]("N"))
		cfg.Release, cfg.Kinds = "2.0.0", totals(s, schema.MustDefine[total[int64]]("total", 2, widen))
		cfg.DrainTimeout = time.Second
	}

	s.log = new(testcluster.Log)
	s.nodes[name] = s.LaunchWith(cfg, testcluster.NodeOptions{Output: io.MultiWriter(s.log, s.t.Output())})

	return s.nodes[name]
}

// raise changes a total, and requires all its earlier changes.
func (s *site) raise(address string, m raise) {
	s.t.Helper()

	s.want[address] += m.By

	if got, err := node.Call[int64](s.t.Context(), s.nodes["old"].Node, address, m); err != nil || got != s.want[address] {
		s.t.Errorf("%s = %d, %v; want %d", address, got, err, s.want[address])
	}
}

func (s *site) admin() *admin.Client { return s.nodes["keeper"].Admin() }

func (s *site) rollOut() {
	_, err := s.admin().StartRollout(s.t.Context(), admin.StartRequest{To: "2.0.0", Stages: []int{100}})
	fleettest.Must(s.t, err)
	s.Advance(50 * time.Millisecond)
}

// delayNew delays what the host "new" sends to the leader.
func (s *site) delayNew(d time.Duration) {
	slow := [2]string{s.Host("new").IP(), s.Host("keeper").IP()}

	s.Network().Delay(func(from, to netip.Addr) time.Duration {
		if slow == [2]string{from.String(), to.String()} {
			return d
		}

		return 0
	})
}

// audit requires every total, and no recorded loss.
func (s *site) audit() {
	s.t.Helper()
	s.Advance(10 * time.Second)

	for address := range s.want {
		s.raise(address, raise{})
	}

	if losses, err := s.admin().Losses(s.t.Context()); err != nil || len(losses) > 0 {
		s.t.Errorf("losses = %+v, %v; want none", losses, err)
	}
}

// The last process of a moving shard reaches the target between its checkpoint and its exit.
func TestTargetAcknowledgesNothingAfterItsCheckpoint(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var turn sync.WaitGroup

		s := newSite(t, 0)
		turn.Go(func() { s.raise("total/0", raise{By: 10, Wait: true}) })
		s.Advance(time.Millisecond)
		s.rollOut()

		s.delayNew(3 * time.Second) // so the leader does not cancel the move
		s.nodes["new"].Terminate()
		s.AwaitWithin(2*time.Second, "the target has a checkpoint", func() bool { return s.log.Has("wrote checkpoint", "processes=3") })
		close(s.gate)
		turn.Wait()

		t.Log("the target exits with", s.WaitExit(s.nodes["new"]))
		s.delayNew(0)
		s.launch("new")
		s.audit()
	})
}

// All nodes restart. A mirror's new incarnation ends a quarantine before the owner has restored its checkpoint.
func TestQuarantineEndsBeforeTheCheckpointIsRestored(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, 1)
		s.rollOut()
		s.Advance(3 * time.Second)
		s.raise("total/0", raise{By: 1 << 40}) // too large for the mirror's release
		s.Await("all but one process are mirrored", func() bool {
			status, err := s.admin().Status(t.Context())

			return err == nil && status.Shards.Mirrored == 1 && status.Unmirrored == 1
		})

		s.Kill(s.nodes["keeper"]) // so the stops leave the table as it is
		t.Log("the hosts exit with", s.Stop(s.nodes["old"], s.nodes["new"]))

		s.launch("keeper")
		s.Advance(3 * time.Second)
		s.delayNew(300 * time.Millisecond) // so the mirror joins before the leader has the offer of the checkpoint
		s.launch("new")
		s.Await("the owner has joined", func() bool { return s.log.Has("msg=joined") })
		s.launch("old")
		s.audit()
	})
}
