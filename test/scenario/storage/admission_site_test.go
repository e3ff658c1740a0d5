//go:build scenarios

package storage_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/memstore"
)

const (
	accountShards = 2
	accounts      = 12
	special       = "account/0" // the process that is quarantined, slow or missing
	tooLarge      = 1 << 33     // a balance that only release 2.0.0 can hold
)

type account[T int32 | int64] struct{ Balance T }

type audit struct{ Takes time.Duration }

type deposit struct {
	Amount int64
	Takes  time.Duration
	Closes bool
}

func accountKind[T int32 | int64](mirrored bool, steps ...schema.Part) node.Kind {
	options := []node.KindOption{node.On("deposit", func(turn *node.Turn, a *account[T], m deposit) (int64, error) {
		time.Sleep(m.Takes)
		a.Balance += T(m.Amount)

		if m.Closes {
			turn.End()
		}

		return int64(a.Balance), nil
	})}
	options = append(options, node.Query("audit", func(_ *node.Turn, a *account[T], m audit) (int64, error) {
		time.Sleep(m.Takes)

		return int64(a.Balance), nil
	}))

	if mirrored {
		options = append(options, node.Mirrors(1))
	}

	return node.NewKind(schema.MustDefine[account[T]]("account", schema.Version(1+len(steps)), steps...), options...)
}

// A admissionSite is a cluster whose only voter is a keeper, with the balances that it has acknowledged.
type admissionSite struct {
	*testcluster.Cluster

	t        *testing.T
	root     string
	hosts    node.Config
	mirrored bool
	disk     *memstore.Disk
	older    bool // new hosts write to disk as Segue 0.4.0 does
	keeper   *testcluster.Node
	balances map[string]int64
}

func simulateAdmission(t *testing.T, hosts node.Config, test func(s *admissionSite)) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) {
		s := &admissionSite{t: t, root: t.TempDir(), hosts: hosts, balances: map[string]int64{}}
		s.Cluster = testcluster.New(t, testcluster.Config{Latency: time.Millisecond, PollInterval: 50 * time.Millisecond})
		s.startKeeper()
		test(s)
	})
}

func (s *admissionSite) startKeeper() {
	s.keeper = s.Launch(node.Config{Name: "keeper", DataDir: s.root + "/keeper", Shards: accountShards})
	s.Advance(5 * time.Second)
}

func (s *admissionSite) start(name, release string) *testcluster.Node {
	n := s.launch(name, release)
	s.Advance(10 * time.Second)

	return n
}

func (s *admissionSite) launch(name, release string) *testcluster.Node {
	wider := schema.Lens(1, "Balances may be large.", schema.Widen[int32, int64]("Balance"))
	narrower := schema.Lens(2, "Balances are small again.", schema.Narrow[int64, int32]("Balance"))

	cfg := s.hosts
	cfg.Name, cfg.Release = name, release
	cfg.DataDir, cfg.Shards = s.root+"/"+name, accountShards
	cfg.Kinds = map[string][]node.Kind{
		"1.0.0": {accountKind[int32](s.mirrored)},
		"2.0.0": {accountKind[int64](s.mirrored, wider)},
		"3.0.0": {accountKind[int32](s.mirrored, wider, narrower)},
	}[release]

	if s.older {
		cfg.Store = olderStore{s.disk.Open()}
	} else if s.disk != nil {
		cfg.Store = s.disk.Open()
	}

	return s.Launch(cfg)
}

func (s *admissionSite) check(err error) {
	s.t.Helper()

	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *admissionSite) call(n *testcluster.Node, process string, m deposit) (int64, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second+m.Takes)
	defer cancel()

	return node.Call[int64](ctx, n.Node, process, m)
}

func (s *admissionSite) deposit(n *testcluster.Node, process string, amount int64) {
	s.t.Helper()

	balance, err := s.call(n, process, deposit{Amount: amount})
	s.check(err)
	s.balances[process] = balance
}

// populate opens all accounts on n, and returns it.
func (s *admissionSite) populate(n *testcluster.Node) *testcluster.Node {
	for i := range accounts {
		s.deposit(n, fmt.Sprint("account/", i), int64(1+i))
	}

	s.Advance(2 * time.Second)

	return n
}

// occupy keeps the special process busy with a turn that lasts for d.
func (s *admissionSite) occupy(n *testcluster.Node, d time.Duration) {
	go s.call(n, special, deposit{Takes: d})

	s.Advance(20 * time.Millisecond)
}

func (s *admissionSite) rollOut(release string) {
	_, err := s.keeper.Admin().StartRollout(s.t.Context(), admin.StartRequest{To: release})
	s.check(err)
	s.Advance(10 * time.Second)
}

func (s *admissionSite) status() admin.Status {
	status, err := s.keeper.Admin().Status(s.t.Context())
	s.check(err)

	return status
}

func (s *admissionSite) awaitQuarantine() {
	s.Await("the special process is quarantined", func() bool {
		list, err := s.keeper.Admin().Quarantined(s.t.Context())

		return err == nil && len(list) == 1
	})
}

func (s *admissionSite) losses() []admin.Loss {
	losses, err := s.keeper.Admin().Losses(s.t.Context())
	s.check(err)

	return losses
}

// refused returns the accounts that are refused as lost, which requires a loss record of their shard and a degraded
// status. All other accounts must have their balances.
func (s *admissionSite) refused(n *testcluster.Node) (lost []string) {
	s.t.Helper()
	s.Advance(10 * time.Second)

	for _, process := range slices.Sorted(maps.Keys(s.balances)) {
		got, err := s.call(n, process, deposit{})
		recorded := slices.ContainsFunc(s.losses(), func(l admin.Loss) bool { return l.Shard == shardOf(process) })

		if errors.Is(err, segue.ErrProcessLost) && recorded && s.status().Health != admin.Healthy {
			lost = append(lost, process)
		} else if err != nil || got != s.balances[process] {
			s.t.Errorf("%s = %d, %v, with a loss record: %t; want %d", process, got, err, recorded, s.balances[process])
		}
	}

	return lost
}

func (s *admissionSite) wantLost(n *testcluster.Node, want ...string) {
	s.t.Helper()

	if got := s.refused(n); !slices.Equal(got, want) || (want == nil && len(s.losses()) > 0) {
		s.t.Errorf("%q are refused with the records %+v, want %q", got, s.losses(), want)
	}
}

// accept accepts all losses, after which the given accounts start empty.
func (s *admissionSite) accept(n *testcluster.Node, lost ...string) {
	s.t.Helper()

	_, err := s.keeper.Admin().AcceptLosses(s.t.Context(), admin.AcceptRequest{All: true, Seen: s.status().Index})
	s.check(err)

	for _, process := range lost {
		s.balances[process] = 0
	}

	if got := s.refused(n); got != nil {
		s.t.Errorf("%q are refused after the acceptance", got)
	}
}

func shardOf(process string) segue.ShardID {
	addr, _ := segue.ParseAddress(process)

	return segue.ShardOf(addr, accountShards)
}
