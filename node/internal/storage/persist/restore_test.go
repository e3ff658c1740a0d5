package persist_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

const slowReadTime = time.Minute // twice the default of Config.FenceAfter

// A slowRead is a log handler that delays the read of an earlier checkpoint.
type slowRead struct{ slog.Handler }

func (h slowRead) Handle(ctx context.Context, r slog.Record) error {
	if r.Message == "reading an earlier checkpoint" {
		time.Sleep(slowReadTime) // in simulated time
	}

	return h.Handler.Handle(ctx, r)
}

func (h slowRead) WithAttrs(attrs []slog.Attr) slog.Handler {
	return slowRead{h.Handler.WithAttrs(attrs)}
}

// stopWithEarlierCheckpoint stops the hosts, and hides the state of "old" behind a later checkpoint that lacks it.
func (s *site) stopWithEarlierCheckpoint(hosts ...*testcluster.Node) {
	members, err := s.admin().Members(s.t.Context())
	fleettest.Must(s.t, err)

	old := slices.IndexFunc(members, func(m admin.Member) bool { return m.Node == s.nodes["old"].Name().String() })
	id, path := members[old].ID, filepath.Join(s.dir, "old", "checkpoint")

	s.MustStop(hosts...)

	inc, _, err := checkpoint.Read(path, id)
	fleettest.Must(s.t, err)
	fleettest.Must(s.t, os.Rename(path, fmt.Sprint(path, ".", inc)))
	fleettest.Must(s.t, checkpoint.Write(path, checkpoint.Owner{Node: id, Inc: inc + 1}, func(yield func(checkpoint.Shard, error) bool) {
		yield(checkpoint.Shard{}, nil)
	}))
}

// launchSlow starts a host that is slow to read an earlier checkpoint, if it has one.
func (s *site) launchSlow(name string, shards uint32, log *testcluster.Log) *testcluster.Node {
	s.nodes[name] = s.Launch(node.Config{
		Name: name, DataDir: filepath.Join(s.dir, name), Shards: shards, Voters: 1, Checkpoint: true, BalanceAfter: time.Second,
		Release: "1.0.0", Kinds: totals(s, schema.MustDefine[total[int32]]("total", 1)),
		Logger: slog.New(sabotage.Breakpoint{Handler: slowRead{slog.NewTextHandler(log, nil)}}),
	})

	return s.nodes[name]
}

func TestSlowReadOfAnEarlierCheckpoint(t *testing.T) {
	t.Parallel()

	for name, meanwhile := range map[string]func(s *site){
		"undisturbed":  func(*site) {},
		"a host joins": func(s *site) { s.launch("new") },
		"the node restarts": func(s *site) {
			s.t.Log("the node exits with", s.Stop(s.nodes["old"]))
			s.launch("old")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s, log := newSite(t, 0), new(testcluster.Log)
				s.MustStop(s.nodes["new"])
				s.stopWithEarlierCheckpoint(s.nodes["old"])
				s.launchSlow("old", 1, log)

				s.Advance(slowReadTime / 4)
				meanwhile(s)
				s.Advance(slowReadTime)

				if !log.Has("reading an earlier checkpoint") {
					t.Error("the node read no earlier checkpoint")
				}

				s.WaitReady(s.nodes["old"])
				s.audit()
			})
		})
	}
}

func TestDrainAvoidsANodeThatReadsACheckpoint(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const shards = 12

		s := &site{
			t: t, dir: t.TempDir(), Cluster: testcluster.New(t, testcluster.Config{}),
			nodes: map[string]*testcluster.Node{}, want: map[string]int64{},
		}
		t.Cleanup(func() { s.Kill(s.Nodes()...) })

		names, log := []string{"keeper", "old", "leaver"}, new(testcluster.Log)
		for _, name := range names {
			s.WaitReady(s.launchSlow(name, shards, log))
		}

		s.Advance(10 * time.Second) // each node gets shards

		for i := range 4 * shards {
			s.raise(fmt.Sprint("total/", i), raise{By: 1})
		}

		s.stopWithEarlierCheckpoint(s.Nodes()...)

		for _, name := range names {
			s.launchSlow(name, shards, log)
		}

		s.Advance(slowReadTime / 4)
		s.MustStop(s.nodes["leaver"])
		s.Advance(slowReadTime)

		if !log.Has("reading an earlier checkpoint") {
			t.Error("the node read no earlier checkpoint")
		}

		s.audit()
	})
}
