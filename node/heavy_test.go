//go:build scenarios

package node_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node"
)

// A plan names the processes that would pause for long or cannot move, because their
// states are large and in no containers. Without acceptance the rollout is refused;
// with it, it does what was foretold.
func TestHeavyProcesses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testHeavyProcesses)
}

func draftKind() node.Kind {
	type draft struct {
		Data []byte
		Seal brittle
	}

	return node.NewKind(schema.MustDefine[draft]("article", 1), node.On("print", func(t *node.Turn, d *draft, m sum) (sum, error) {
		d.Data = make([]byte, m.N)
		if t.Key() == "immovable" {
			d.Seal = failingSoon("encode")
		}

		return m, nil
	}))
}

func testHeavyProcesses(t *testing.T) {
	kind := draftKind()
	c := newNodes(t, // the measured pause is the network's latency
		node.Config{Expect: 1, Shards: 8, Kinds: []node.Kind{kind, albumKind()}},
		node.Config{Release: "1.0.1", Kinds: []node.Kind{kind, albumKind()}},
	)

	for process, size := range map[string]int64{
		"article/small": 10, "article/heavy": 3 << 20, "article/heavier": 5 << 20, "article/immovable": wire.MaxRecord + 1000,
	} {
		mustCall[sum](t, c.Node(0), process, sum{size})
	}

	fillAlbum(t, c.Node(0), "album/in-containers", 1024)
	c.Advance(2 * time.Second)

	operator := c.Node(1).Admin()
	stay, pause := 1, admin.MaxPause.Milliseconds()

	for _, tt := range []struct {
		pause    int64
		stay     *int
		refusals [][]string
	}{
		{0, nil, [][]string{{"article/heavier, article/heavy without", "--accept-pause"}, {"article/immovable cannot move", "--max-quarantined 1", "cannot encode"}}},
		{pause, nil, [][]string{{"article/immovable"}}},
		{0, &stay, [][]string{{"article/heavier"}}},
		{pause, &stay, nil},
	} {
		p, err := operator.Plan(c.ctx, admin.PlanRequest{To: "1.0.1", AcceptPauseMS: tt.pause, MaxQuarantined: tt.stay})
		if err != nil {
			t.Fatal(err)
		}

		if len(p.Refusals) != len(tt.refusals) || p.Ready != (tt.refusals == nil) {
			t.Fatalf("Plan(%d ms, %v) is ready: %v, refusals %q, want %d", tt.pause, tt.stay, p.Ready, p.Refusals, len(tt.refusals))
		}

		for i, words := range tt.refusals {
			says(t, errors.New(p.Refusals[i]), words...)
		}

		checkHeavy(t, c.Node(0), p.Heavy)

		if tt.refusals != nil {
			_, err = operator.StartRollout(c.ctx, admin.StartRequest{To: "1.0.1", AcceptPauseMS: tt.pause, MaxQuarantined: tt.stay})
			says(t, err, tt.refusals[0]...)

			if !errors.Is(err, segue.ErrRefused) {
				t.Errorf("StartRollout(%d ms, %v) = %v, want a refusal", tt.pause, tt.stay, err)
			}
		}
	}

	r := c.follow(c.Node(1), admin.StartRequest{To: "1.0.1", AcceptPauseMS: pause, MaxQuarantined: &stay})
	if r.Phase != admin.Completed || r.Ledger.Moved != 4 || r.Ledger.Quarantined != 1 || r.Ledger.QuarantinedProcesses[0].Process != "article/immovable" {
		t.Errorf("the rollout is %s with %+v, want 4 processes moved and article/immovable quarantined", r.Phase, r.Ledger)
	}
}

func checkHeavy(t *testing.T, owner *testcluster.Node, list []admin.HeavyProcess) {
	t.Helper()

	want := []struct {
		process string
		bytes   uint64
		stays   bool
	}{{"article/immovable", wire.MaxRecord, true}, {"article/heavier", 5 << 20, false}, {"article/heavy", 3 << 20, false}}

	if len(list) != len(want) {
		t.Fatalf("heavy processes = %+v, want %v", list, want)
	}

	for i, p := range list {
		w := want[i]
		if p.Process != w.process || p.Kind != "article" || p.Node != owner.Name().String() || p.Bytes < w.bytes || (!w.stays && p.Bytes > w.bytes*11/10) {
			t.Errorf("heavy process %+v, want %s with some %d bytes at %s", p, w.process, w.bytes, owner.Name())
		}

		if (p.Stays != "") != w.stays || (!w.stays && (p.PauseMS < 0.1 || p.PauseMS > float64(time.Minute.Milliseconds()))) {
			t.Errorf("heavy process %+v, want a pause or a reason to stay", p)
		}
	}
}
