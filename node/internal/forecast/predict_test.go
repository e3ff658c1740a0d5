package forecast_test

import (
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/forecast"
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

// Package test/production compares predictions with real failures. These are the remedies, and the irregular clusters.
func TestPredict(t *testing.T) {
	t.Parallel()

	mirrored, both := forecast.Kind{Mirrored: true}, forecast.Kind{Mirrored: true, Durability: handoff.Sync}
	unchanged := func(*cluster) {}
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
		"safe":             {both, unchanged, "nnnn", ";;;"},
		"unprotected":      {forecast.Kind{}, unchanged, "pppn", "--mirrors 1;--mirrors 1;--durability sync;"},
		"set in code":      {forecast.Kind{MirrorsSet: true, DurabilitySet: true}, unchanged, "pppn", "node.Mirrors(1);node.Durable("},
		"sole node":        {forecast.Kind{}, func(c *cluster) { c.Nodes = c.Nodes[:1] }, "pppn", "--durability sync;start a node"},
		"manual":           {mirrored, func(c *cluster) { c.Nodes[0].Protection.AutoRollout = false }, "nnpp", "--auto-rollout"},
		"no bake":          {mirrored, func(c *cluster) { c.Nodes[0].Protection.Bakes = false }, "nnpp", "--rollout-bake"},
		"empty":            {mirrored, func(c *cluster) { c.Shards[0].Mirror, c.Nodes[0].Protection.NeedMirror = nil, nil }, "nnpn", ""},
		"mirror behind":    {mirrored, func(c *cluster) { c.Shards[0].Mirror = nil }, "pppn", "segue owners"},
		"mirror down":      {mirrored, func(c *cluster) { c.Nodes[1].Down = true }, "pppn", "segue owners"},
		"quarantine":       {mirrored, quarantine("cart"), "pppn", "--quarantined"},
		"other quarantine": {mirrored, quarantine("order"), "nnpn", ""},
		"older owner":      {both, func(c *cluster) { c.Nodes[0].Protection = nil }, "uuuu", "0.5.0"},
		"older voters":     {both, func(c *cluster) { c.Nodes[1].Protection, c.Nodes[2].Protection = nil, nil }, "nnun", "0.5.0"},
		"no owner":         {both, func(c *cluster) { c.Shards[0].Owner = nil }, "uuuu", "segue status"},
		"not formed":       {both, func(c *cluster) { c.Shards = nil }, "uuuu", "segue status"},
		"no location":      {both, func(c *cluster) { c.Nodes[1].Location.Machine = "" }, "nunn", "--machine"},
		"voters together":  {both, func(c *cluster) { c.Nodes[2].Location.Machine = "b" }, "nunn", "--voters 3"},
		"store rewound":    {both, func(c *cluster) { c.Nodes[0].Protection.StoreBehind = true }, "nnun", "segue status"},
		"diskless voter": {both, func(c *cluster) {
			c.Nodes[0].Voter, c.Nodes[1].Voter = false, false
			c.Nodes[2].Protection.DataDir = false
		}, "uuun", "--data-dir"},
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

func TestForecastWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "protection", &forecast.Protection{
		Kinds:   map[string]forecast.Kind{"cart": {Durability: handoff.Sync, DurabilitySet: true, Mirrored: true, MirrorsSet: true}},
		DataDir: true, SharedStore: true, StoreBehind: true, AsyncBound: time.Second, AutoRollout: true, Bakes: true,
		NeedMirror: []segue.ShardID{3}, Unversioned: true,
	})
}
