//go:build scenarios

package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// recoverTimeout bounds the test of a recovery. It is reached only when it fails.
const recoverTimeout = 2 * time.Minute

// A keeper is "segue keeper" as a process of its own.
type keeperProcess struct {
	*fleet.Process

	name, bind, dir string
}

// keepers holds a test's keepers and their shared settings.
type keepers struct {
	t      *testing.T
	ctx    context.Context
	fleet  *fleettest.Fleet
	cookie string
	list   []*keeperProcess
}

func (k *keepers) start(p *keeperProcess) {
	k.t.Helper()

	var seeds []string

	for _, other := range k.list {
		if other != p {
			seeds = append(seeds, other.bind)
		}
	}

	p.Process = k.fleet.Start(p.name, fleet.Command{Args: []string{
		"segue", "keeper", "--cluster", "test", "--cookie-file", k.cookie, "--expect", "3",
		"--name", p.name, "--bind", p.bind, "--data", "127.0.0.1:0", "--join", strings.Join(seeds, ","), "--data-dir", p.dir,
	}})
}

type tally struct {
	N int64 `msgpack:"n" json:"n"`
}

// Two of three keepers are lost with their disks. The service's node keeps its state in memory, and serves it
// again with higher tokens once the third keeper is recovered. A lost keeper that returns is told to start afresh.
func TestRecoverKeepers(t *testing.T) {
	t.Parallel()

	ctx, dir := fleettest.Context(t, recoverTimeout), t.TempDir()
	k := &keepers{t: t, ctx: ctx, fleet: fleettest.New(t), cookie: filepath.Join(dir, "cookie")}
	k.segue(exitOK, "cookie", "gen", k.cookie)

	for i := range 3 {
		k.list = append(k.list, &keeperProcess{name: fmt.Sprintf("k%d", i), bind: fleettest.Addr(t), dir: filepath.Join(dir, fmt.Sprint(i))})
	}

	for _, p := range k.list {
		k.start(p)
	}

	defer k.fleet.Close() // before the node of the service stops

	host := k.host()

	for i := range 20 {
		if _, err := node.Call[tally](ctx, host, fmt.Sprintf("tally/%d", i), tally{N: int64(i)}); err != nil {
			t.Fatal(err)
		}
	}

	fleettest.Must(t, fleet.Kill(k.list...))
	k.segue(exitRefused, "raft", "recover", "--data-dir", k.list[0].dir, "--lost", "keeper_"+segue.Version+"@k1") // k2 is a majority with k0

	survivor, plan := k.best()
	if plan.Generation != 1 || len(plan.Voters) != 3 || plan.Recovered {
		t.Errorf("before the recovery: %+v", plan)
	}

	k.segue(exitOK, "raft", "recover", "--data-dir", survivor.dir, "--lost", strings.Join(silentVoters(&plan), ","))
	k.start(survivor)

	c, err := admin.NewClient(admin.ClientConfig{Addr: "http://" + host.Addrs().Admin})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	var status admin.Status
	for status.Generation != 2 {
		status, err = c.Status(ctx)
		if err != nil {
			t.Fatalf("the node of the service does not follow: %v", err)
		}

		clock.Pause(ctx, 10*time.Millisecond)
	}

	for i := range 20 {
		got, err := node.Call[tally](ctx, host, fmt.Sprintf("tally/%d", i), tally{N: 1})
		if err != nil || got.N != int64(i)+1 {
			t.Errorf("tally/%d = %v, %v after the recovery, want %d", i, got, err, i+1)
		}
	}

	status, err = c.Status(ctx)
	if err != nil || status.Losses.Losses > 0 {
		t.Errorf("status after the recovery: %+v, %v, want no losses", status, err)
	}

	back := k.list[0]
	if back == survivor {
		back = k.list[1]
	}

	k.start(back)

	if err := back.Wait(ctx, 0); err == nil || back.Running() || !strings.Contains(back.Log(), "start it with an empty data directory") {
		t.Errorf("a lost keeper that comes back ends with %v, want a refusal", err)
	}
}

// A voter that responds is not suggested as lost, because that recovery would be refused.
func TestRecoveryLeavesOutWhoAnswers(t *testing.T) {
	t.Parallel()

	r := admin.Recovery{Node: "a", Voters: []admin.RecoveryVoter{{Node: "a"}, {Node: "b", Answers: true}, {Node: "c"}, {Node: "d"}, {Node: "e"}}}
	if got, want := strings.Join(silentVoters(&r), ","), "c,d,e"; got != want {
		t.Errorf("silentVoters() = %s, want %s", got, want)
	}
}

// best returns the keeper with the most recent log, as an operator would choose it: the others may lack entries
// that the service's node has.
func (k *keepers) best() (p *keeperProcess, plan admin.Recovery) {
	k.t.Helper()

	for _, other := range k.list {
		var r admin.Recovery
		if err := json.Unmarshal(k.segue(exitOK, "raft", "recover", "--data-dir", other.dir, "-o", "json"), &r); err != nil {
			k.t.Fatal(err)
		}

		if p == nil || r.Term > plan.Term || (r.Term == plan.Term && r.Index > plan.Index) {
			p, plan = other, r
		}
	}

	return p, plan
}

// host runs a node of the service until the end of the test.
func (k *keepers) host() *node.Node {
	k.t.Helper()

	add := func(_ *node.Turn, s *tally, m tally) (tally, error) {
		s.N += m.N

		return *s, nil
	}

	c := testcluster.NewLoopback(k.t)
	n := c.Launch(node.Config{
		CookieFile: k.cookie, Join: []string{k.list[0].bind},
		HandoffTimeout: time.Second, DrainTimeout: 2 * time.Second, // the keepers end first
		Kinds: []node.Kind{node.NewKind(schema.MustDefine[tally]("tally", 1), node.On("add", add))},
	})
	k.t.Cleanup(func() {
		if err := c.Stop(n); err == nil || !strings.Contains(err.Error(), "no quorum without it") {
			k.t.Errorf("the stop without the only voter returned %v, want an error about the vote", err)
		}
	})

	return n.Node
}

// segue runs a command in this process and returns what it prints.
func (k *keepers) segue(want int, args ...string) []byte {
	k.t.Helper()

	var out, errs bytes.Buffer

	a := newApp()
	a.Out = &out
	a.Err = &errs
	a.OutTTY = false
	a.ErrTTY = false

	if got := a.run(k.ctx, args); got != want {
		k.t.Fatalf("segue %v exits with %d, want %d: %s", args, got, want, &errs)
	}

	k.t.Logf("segue %s\n%s%s", strings.Join(args, " "), &out, &errs)

	return out.Bytes()
}
