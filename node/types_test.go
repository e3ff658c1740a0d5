package node_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// brittle has a marshaler that panics on request, from some time on.
type brittle struct {
	fault string
	from  int64 // Unix time
}

// failingSoon returns a value that passes the check of the turn that stores it, and has its fault two seconds later.
func failingSoon(fault string) brittle { return brittle{fault, time.Now().Unix() + 2} }

func (b *brittle) fail(fault string) {
	if b.fault == fault && time.Now().Unix() >= b.from {
		panic("cannot " + fault)
	}
}

func (b *brittle) MarshalText() ([]byte, error) {
	b.fail("encode")

	return fmt.Appendf(nil, "%q %d", b.fault, b.from), nil
}

func (b *brittle) UnmarshalText(text []byte) error {
	_, err := fmt.Sscanf(string(text), "%q %d", &b.fault, &b.from)
	b.fail("decode")

	return err
}

type agenda struct {
	Note  brittle
	Due   time.Time
	Slots section.Map[int, time.Time]
	count int `msgpack:"-"`
}

func agendaConfig(release string) node.Config {
	state := schema.MustDefine[agenda]("agenda", 1, schema.AfterLoad(func(a *agenda) error { a.count = a.Slots.Len(); return nil }))

	return node.Config{Release: release, Shards: 1, Kinds: []node.Kind{node.NewKind(state,
		node.On("fill", func(t *node.Turn, a *agenda, slots *wrapperspb.Int64Value) (struct{}, error) {
			a.Note, a.Due = failingSoon(t.Key()), time.Date(2026, 3, 6, 21, 0, 0, 0, time.FixedZone("EST", -5*3600))

			for ; a.count < int(slots.GetValue()); a.count++ {
				a.Slots.Set(a.count, a.Due)
			}

			return struct{}{}, nil
		}),
		node.On("panic", func(*node.Turn, *agenda, bool) (struct{}, error) { panic("on request") }),
		node.Query("read", func(_ *node.Turn, a *agenda, _ struct{}) (*wrapperspb.StringValue, error) {
			first, _ := a.Slots.Get(0)

			return wrapperspb.String(fmt.Sprint(a.count, a.Due.Format(" 15 MST"), first.Format(" 15 MST"))), nil
		}))}}
}

func (c *nodes) checkAgenda(n *testcluster.Node, key string, slots int) {
	c.tb.Helper()

	got, err := node.Ask[*wrapperspb.StringValue](c.tb.Context(), n.Node, "agenda/"+key, "read", nil)
	if want := fmt.Sprint(slots, " 21 EST 21 EST"); err != nil || got.GetValue() != want {
		c.tb.Errorf("agenda/%s = %v, %v, want %s", key, got, err, want)
	}
}

func TestCodecFaultQuarantinesOneProcess(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		old, next := c.Start(agendaConfig("1.0.0")), c.Start(agendaConfig("1.0.1"))
		keys := []string{"decode", "encode", "good"}

		for _, key := range keys {
			mustCall[struct{}](t, next, "agenda/"+key, wrapperspb.Int64(1))
		}

		c.Advance(2 * time.Second)

		re, err := old.Admin().Rehearse(t.Context(), admin.RehearsalRequest{To: "1.0.1"}, func(admin.Rehearsal) {})
		if err != nil || len(re.Failures) != 2 || lacks(fmt.Sprint(re.Failures), []string{"cannot decode", "cannot encode"}) {
			t.Errorf("Rehearse() = %+v, %v", re, err)
		}

		c.rollOut(old, "1.0.1")

		if list, err := old.Admin().Quarantined(t.Context()); err != nil || len(list) != 2 {
			t.Errorf("Quarantined() = %v, %v, want the two with a failing codec", list, err)
		}

		for _, key := range keys {
			c.checkAgenda(next, key, 1)
		}

		if err := c.Stop(old); err == nil || !strings.Contains(err.Error(), "agenda/encode") {
			t.Errorf("Stop() = %v, want the process that cannot be encoded named", err)
		}

		c.checkAgenda(next, "good", 1)
	})
}

func TestZonesAndAfterLoadOnEveryPath(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		cfg := agendaConfig("1.0.0")
		cfg.Name = "first"
		cfg.DataDir = t.TempDir()
		cfg.Checkpoint = true
		n, sizes := c.Start(cfg), map[string]int{"small": 1, "large": 40_000}

		check := func() {
			t.Helper()

			for key, slots := range sizes {
				c.checkAgenda(n, key, slots)
			}
		}

		for key, slots := range sizes {
			mustCall[struct{}](t, n, "agenda/"+key, wrapperspb.Int64(int64(slots)))

			if _, err := node.Call[struct{}](t.Context(), n.Node, "agenda/"+key, true); err == nil {
				t.Error("the handler did not panic")
			}
		}

		check() // from the snapshot

		c.MustStop(n)
		n = c.Start(cfg)

		check() // from the checkpoint

		c.Start(agendaConfig("1.0.1"))
		c.moveAll(n, "1.0.1")
		check()
	})
}
