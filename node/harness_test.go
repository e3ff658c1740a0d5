package node_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// soon bounds every wait of the tests. It is reached only when one fails.
const soon = testcluster.WaitTimeout

// latency lets handoffs take simulated time, so that calls overlap with them.
const latency = 5 * time.Millisecond

// thinkTime is the pause between the calls of a loop. Without it simulated time would stand still.
const thinkTime = latency

// nodes adds assertions to a cluster. All its nodes must stop cleanly when the test ends.
type nodes struct {
	*testcluster.Cluster

	tb  testing.TB
	ctx context.Context
}

// newNodes starts nodes one after the other, in simulated time.
func newNodes(tb testing.TB, configs ...node.Config) *nodes {
	tb.Helper()

	return startNodes(tb, testcluster.New(tb, testcluster.Config{Latency: latency}), configs)
}

// newLoopbackNodes is newNodes for real sockets and real time. Nodes from [node.LoadConfig] need
// it too, because they wait for signals.
func newLoopbackNodes(tb testing.TB, configs ...node.Config) *nodes {
	tb.Helper()

	return startNodes(tb, testcluster.NewLoopback(tb), configs)
}

// newFaultyNodes returns an empty simulated cluster whose nodes need not stop cleanly.
func newFaultyNodes(tb testing.TB) *nodes {
	tb.Helper()

	return &nodes{Cluster: testcluster.New(tb, testcluster.Config{PollInterval: 100 * time.Millisecond}), tb: tb, ctx: tb.Context()}
}

func startNodes(tb testing.TB, cluster *testcluster.Cluster, configs []node.Config) *nodes {
	tb.Helper()

	ctx, cancel := context.WithTimeout(tb.Context(), 2*soon)
	c := &nodes{Cluster: cluster, tb: tb, ctx: ctx}

	tb.Cleanup(cancel)
	tb.Cleanup(c.stopAll)

	for _, cfg := range configs {
		c.Start(cfg)
	}

	return c
}

// stopAll stops all nodes at once.
func (c *nodes) stopAll() {
	c.tb.Helper()

	if err := c.Stop(c.Nodes()...); err != nil {
		c.tb.Errorf("Stop() = %v", err)
	}
}

// restart stops all nodes at once, starts others together, and returns the first of these.
func (c *nodes) restart(configs ...node.Config) *testcluster.Node {
	c.tb.Helper()
	c.stopAll()

	for _, cfg := range configs {
		c.Launch(cfg)
	}

	c.WaitReady(c.Nodes()...)

	return c.Node(0)
}

// block cuts all connections of a protocol.
func (c *nodes) block(protocol string) {
	c.Network().CutWhere(func(w memnet.Way) bool { return strings.Contains(string(w.First), protocol) })
}

// local completes the configuration of a node that a test creates without a cluster.
func local(cfg node.Config) node.Config {
	cfg.App, cfg.Release = cmp.Or(cfg.App, "test"), cmp.Or(cfg.Release, "1.0.0")
	cfg.Bind, cfg.Data = cmp.Or(cfg.Bind, "127.0.0.1:0"), cmp.Or(cfg.Data, "127.0.0.1:0")
	cfg.Volatile = true

	return cfg
}

func lacks(text string, words []string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
}

// says fails the test if an error does not have all of the words in its text.
func says(tb testing.TB, err error, words ...string) {
	tb.Helper()

	if err == nil || lacks(err.Error(), words) {
		tb.Errorf("the error is %v, want one with %q", err, words)
	}
}

// fails is says for an error that must also match a condition.
func fails(tb testing.TB, err, condition error, words ...string) {
	tb.Helper()

	if !errors.Is(err, condition) || lacks(err.Error(), words) {
		tb.Errorf("the error is %v, want %v with %q", err, condition, words)
	}
}

// mustCall sends a message that must succeed, and returns the reply.
func mustCall[R any](tb testing.TB, n *testcluster.Node, process string, message any) R {
	tb.Helper()

	reply, err := node.Call[R](tb.Context(), n.Node, process, message)
	if err != nil {
		tb.Fatalf("%T to %s: %v", message, process, err)
	}

	return reply
}

// wantAdd adds to a process and checks the sum in its reply.
func wantAdd(tb testing.TB, n *testcluster.Node, process string, by, want int64) {
	tb.Helper()

	if got, err := node.Call[sum](tb.Context(), n.Node, process, add{By: by}); err != nil || got.N != want {
		tb.Errorf("adding %d to %s through %s = %d, %v, want %d", by, process, n.Name(), got.N, err, want)
	}
}

// wantSum checks the reply of a process to the query "get".
func wantSum(tb testing.TB, n *testcluster.Node, process string, want int64) {
	tb.Helper()

	if got, err := node.Ask[sum](tb.Context(), n.Node, process, "get", nil); err != nil || got.N != want {
		tb.Errorf("%s through %s = %d, %v, want %d", process, n.Name(), got.N, err, want)
	}
}

// goesOn checks that every node, or each of the given ones, still routes calls.
func (c *nodes) goesOn(through ...*testcluster.Node) {
	c.tb.Helper()

	if through == nil {
		through = c.Nodes()
	}

	for _, n := range through {
		for i := range 8 {
			key := fmt.Sprint("counter/alive-", i)
			wantSum(c.tb, n, key, mustCall[sum](c.tb, n, key, add{By: 1}).N)
		}
	}
}

// awaitPage waits until a path of the ops port has the status and contains the words.
func (c *nodes) awaitPage(n *testcluster.Node, path string, status int, words ...string) {
	c.tb.Helper()

	c.Await(fmt.Sprintf("%s of %s answers %d with %q", path, n.Name(), status, words), func() bool {
		got, text := n.Probe(c.ctx, path)

		return got == status && !lacks(text, words)
	})
}

// awaitHealth waits until every node reports the health, with the words among the reasons.
func (c *nodes) awaitHealth(want admin.HealthWord, words ...string) {
	c.tb.Helper()

	for _, n := range c.Nodes() {
		c.awaitHealthOf(n, want, words...)
	}
}

// awaitHealthOf is awaitHealth for one node, and returns its status.
func (c *nodes) awaitHealthOf(n *testcluster.Node, want admin.HealthWord, words ...string) (s admin.Status) {
	c.tb.Helper()

	c.Eventually(func() (err error) {
		s, err = n.Admin().Status(c.tb.Context())
		if err == nil && (s.Health != want || lacks(strings.Join(s.Reasons, "\n"), words)) {
			return fmt.Errorf("%s is %s %q, want %s %q", n.Name(), s.Health, s.Reasons, want, words)
		}

		return err
	})

	return s
}

func (c *nodes) memberOf(n *testcluster.Node) admin.Member {
	c.tb.Helper()

	list, err := c.Node(0).Admin().Members(c.ctx)

	i := slices.IndexFunc(list, func(m admin.Member) bool { return m.Node == n.Name().String() })
	if i < 0 {
		c.tb.Fatalf("Members() = %v, %v, want %s among them", list, err, n.Name())
	}

	return list[i]
}

// awaitOwner waits until the row of a shard in the ownership table satisfies ok, and returns it.
func (c *nodes) awaitOwner(shard segue.ShardID, condition string, ok func(admin.Owner) bool) admin.Owner {
	c.tb.Helper()

	var rows []admin.Owner

	c.Await(condition, func() bool {
		var err error

		rows, err = c.Node(0).Admin().Owners(c.ctx, admin.OwnerFilter{Shards: []segue.ShardID{shard}})

		return err == nil && len(rows) == 1 && ok(rows[0])
	})

	return rows[0]
}

func (c *nodes) drain(operator *admin.Client, name string) {
	c.tb.Helper()

	if _, err := operator.Drain(c.ctx, name); err != nil {
		c.tb.Fatalf("Drain(%s) = %v", name, err)
	}
}

// begin starts a rollout.
func (c *nodes) begin(operator *admin.Client, req admin.StartRequest) admin.Rollout {
	c.tb.Helper()

	r, err := operator.StartRollout(c.ctx, req)
	if err != nil {
		c.tb.Fatalf("StartRollout(%s) = %v", req.To, err)
	}

	return r
}

// awaitRollout waits until the latest state of r satisfies ok, and returns that state.
func (c *nodes) awaitRollout(operator *admin.Client, r admin.Rollout, ok func(admin.Rollout) bool) (now admin.Rollout) {
	c.tb.Helper()

	c.Eventually(func() (err error) {
		now, err = operator.Rollout(c.ctx, r.Revision)
		if err == nil && !ok(now) {
			return fmt.Errorf("the rollout is still %+v", now)
		}

		return err
	})

	return now
}

func (c *nodes) awaitPhase(operator *admin.Client, r admin.Rollout, phase admin.Phase) admin.Rollout {
	c.tb.Helper()

	return c.awaitRollout(operator, r, func(r admin.Rollout) bool { return r.Phase == phase })
}

func ended(r admin.Rollout) bool { return r.Phase.Ended() }

// follow starts a rollout through a node and waits for its end.
func (c *nodes) follow(n *testcluster.Node, req admin.StartRequest) admin.Rollout {
	c.tb.Helper()

	return c.awaitRollout(n.Admin(), c.begin(n.Admin(), req), ended)
}

// rollOut is follow for a rollout with default settings.
func (c *nodes) rollOut(n *testcluster.Node, to string) admin.Rollout {
	c.tb.Helper()

	return c.follow(n, admin.StartRequest{To: to})
}

// moveAll is rollOut for a rollout that must move every process.
func (c *nodes) moveAll(n *testcluster.Node, to string) {
	c.tb.Helper()

	r := c.rollOut(n, to)
	if r.Phase != admin.Completed || len(r.Ledger.Held) != 0 || r.Ledger.Lost != 0 || r.Ledger.Quarantined != 0 {
		c.tb.Fatalf("the rollout to %s is %+v, want every process moved", to, r)
	}
}

// bake starts a rollout with a bake period of an hour, and waits until that has begun.
func (c *nodes) bake(operator *admin.Client, to string) admin.Rollout {
	c.tb.Helper()

	return c.awaitPhase(operator, c.begin(operator, admin.StartRequest{To: to, BakeMS: time.Hour.Milliseconds()}), admin.Baking)
}

// undo reverts the latest rollout and waits until that has completed.
func (c *nodes) undo(operator *admin.Client) admin.Rollout {
	c.tb.Helper()

	r, err := operator.UndoRollout(c.ctx, admin.UndoRequest{})
	if err != nil {
		c.tb.Fatalf("UndoRollout() = %v", err)
	}

	return c.awaitPhase(operator, r, admin.Completed)
}

// abort starts the rollback of a rollout.
func (c *nodes) abort(operator *admin.Client, r admin.Rollout) {
	c.tb.Helper()

	if _, err := operator.AbortRollout(c.ctx, r.Revision, admin.AbortRequest{}); err != nil {
		c.tb.Fatalf("AbortRollout(%d) = %v", r.Revision, err)
	}
}

// finalize ends the bake period of a rollout and waits until it has completed.
func (c *nodes) finalize(operator *admin.Client, r admin.Rollout) admin.Rollout {
	c.tb.Helper()

	if _, err := operator.FinalizeRollout(c.ctx, r.Revision); err != nil {
		c.tb.Fatalf("FinalizeRollout(%d) = %v", r.Revision, err)
	}

	return c.awaitPhase(operator, r, admin.Completed)
}
