package forecast_test

import (
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/operate/forecast"
)

type cluster = forecast.Cluster

// threeMachines returns a cluster with one shard, whose owner is the first node and whose mirror the second.
func threeMachines(k forecast.Kind) *cluster {
	c := &cluster{}

	for _, name := range []string{"a", "b", "c"} {
		c.Nodes = append(c.Nodes, &forecast.Node{
			Name: name, Location: ownership.Location{Machine: name}, Voter: true, TakesMirrors: true,
			Protection: &forecast.Protection{Kinds: map[string]forecast.Kind{"cart": k}, DataDir: true, AutoRollout: true, Bakes: true},
		})
	}

	c.Shards = []forecast.Shard{{Owner: c.Nodes[0]}}
	if k.Mirrored {
		c.Shards[0].Mirror, c.Nodes[0].Protection.NeedMirror = c.Nodes[1], []segue.ShardID{0}
	}

	return c
}

// TestPredict covers remedies and irregular clusters. Package test/scenario/storage compares predictions with real failures.
func TestPredict(t *testing.T) {
	t.Parallel()

	mirrored, both := forecast.Kind{Mirrored: true}, forecast.Kind{Mirrored: true, Durability: handoff.Sync}
	async := forecast.Kind{Mirrored: true, Durability: handoff.Async}
	unchanged := func(*cluster) {}
	soleNode := func(c *cluster) { c.Nodes, c.Shards[0].Mirror = c.Nodes[:1], nil }
	ephemeral := func(c *cluster) {
		for _, n := range c.Nodes {
			n.Ephemeral = true
		}
	}
	quarantine := func(kind string) func(*cluster) {
		return func(c *cluster) {
			c.Shards = append(c.Shards, forecast.Shard{ID: 1, Owner: c.Nodes[2], Quarantined: kind})
		}
	}

	for name, tt := range map[string]struct {
		kind   forecast.Kind
		change func(*cluster)
		want   string // the initial of the exposure in each scenario
		remedy string // part of the remedies
	}{
		"safe":              {both, unchanged, "nnnnn", ";;;;segue backup"},
		"async":             {async, unchanged, "nnrrn", ";;--durability sync;--durability sync;"},
		"sole async":        {async, soleNode, "npnnn", "start a node"},
		"unprotected":       {forecast.Kind{}, unchanged, "ppppn", "--mirrors 1;--mirrors 1;--durability sync;--durability async;"},
		"set in code":       {forecast.Kind{MirrorsSet: true, DurabilitySet: true}, unchanged, "ppppn", "node.Mirrors(1);node.Durable("},
		"sole node":         {forecast.Kind{}, soleNode, "ppppn", "--durability sync;start a node"},
		"manual":            {mirrored, func(c *cluster) { c.Nodes[0].Protection.AutoRollout = false }, "nnppp", "--auto-rollout"},
		"no bake":           {mirrored, func(c *cluster) { c.Nodes[0].Protection.Bakes = false }, "nnppp", "--rollout-bake"},
		"empty":             {mirrored, func(c *cluster) { c.Shards[0].Mirror, c.Nodes[0].Protection.NeedMirror = nil, nil }, "nnppn", ""},
		"mirror behind":     {mirrored, func(c *cluster) { c.Shards[0].Mirror = nil }, "ppppn", "segue owners"},
		"mirror down":       {mirrored, func(c *cluster) { c.Nodes[1].Down = true }, "ppppn", "segue owners"},
		"quarantine":        {mirrored, quarantine("cart"), "ppppn", "--quarantined"},
		"other quarantine":  {mirrored, quarantine("order"), "nnppn", ""},
		"silent owner":      {both, func(c *cluster) { c.Nodes[0].Protection = nil }, "uuuuu", "responds"},
		"silent voters":     {both, func(c *cluster) { c.Nodes[1].Protection, c.Nodes[2].Protection = nil, nil }, "nnuun", "responds"},
		"no owner":          {both, func(c *cluster) { c.Shards[0].Owner = nil }, "uuuuu", "segue status"},
		"not formed":        {both, func(c *cluster) { c.Shards = nil }, "uuuuu", "segue status"},
		"no location":       {both, func(c *cluster) { c.Nodes[1].Location.Machine = "" }, "nunnn", "--machine"},
		"voters together":   {both, func(c *cluster) { c.Nodes[2].Location.Machine = "b" }, "nunnn", "--voters 3"},
		"store rewound":     {both, func(c *cluster) { c.Nodes[0].Protection.StoreBehind = true }, "nnuun", "segue status"},
		"ephemeral":         {both, ephemeral, "nnunn", "persistent volume"},
		"ephemeral voters":  {both, func(c *cluster) { c.Nodes[1].Ephemeral, c.Nodes[2].Ephemeral = true, true }, "nnunn", "persistent volume"},
		"ephemeral, manual": {both, func(c *cluster) { ephemeral(c); c.Nodes[0].Protection.AutoRollout = false }, "nnunp", "--auto-rollout"},
		"ephemeral, shared": {both, func(c *cluster) { ephemeral(c); c.Nodes[0].Protection.SharedStore = true }, "nnnnn", ""},
		"diskless voter": {both, func(c *cluster) {
			c.Nodes[0].Voter, c.Nodes[1].Voter = false, false
			c.Nodes[2].Protection.DataDir = false
		}, "uuuun", "--data-dir"},
	} {
		c := threeMachines(tt.kind)
		tt.change(c)

		var initials, remedies []string

		for _, p := range forecast.Predict(c) {
			initials, remedies = append(initials, string(p.Loses[:1])), append(remedies, p.Next)
		}

		if strings.Join(initials, "") != tt.want || !strings.Contains(strings.Join(remedies, ";"), tt.remedy) {
			t.Errorf("%s: got %v with %q, want %s with %q", name, initials, remedies, tt.want, tt.remedy)
		}
	}
}

// No setting keeps a release from overwriting values.
func TestBadReleaseAdmitsWrongValues(t *testing.T) {
	t.Parallel()

	for _, level := range []handoff.Durability{handoff.Volatile, handoff.Async, handoff.Sync} {
		for _, automatic := range []bool{true, false} {
			c := threeMachines(forecast.Kind{Mirrored: true, Durability: level})
			c.Nodes[0].Protection.AutoRollout = automatic

			for _, p := range forecast.Predict(c) {
				if p.Scenario == admin.BadRelease && p.Loses != admin.LosesProcesses && !strings.Contains(p.Why, "wrong values") {
					t.Errorf("level %d, automatic %t: %+v does not mention wrong values", level, automatic, p)
				}
			}
		}
	}
}

func TestForecastWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "protection", &forecast.Protection{
		Kinds:   map[string]forecast.Kind{"cart": {Durability: handoff.Sync, DurabilitySet: true, Mirrored: true, MirrorsSet: true}},
		DataDir: true, SharedStore: true, StoreBehind: true, AsyncBound: time.Second, AutoRollout: true, Bakes: true,
		NeedMirror: []segue.ShardID{3},
	})
}
