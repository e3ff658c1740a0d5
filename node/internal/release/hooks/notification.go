package hooks

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/history"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/internal/text/scrub"
)

// notificationOf describes one alert, or the losses of one node.
func notificationOf(t *ownership.Table, events []history.Event) admin.Notification {
	first := &events[0]
	n := admin.Notification{
		Key: fmt.Sprintf("%x-%d-%d", t.ID[:6], first.Time.UnixMilli(), first.Index), Type: string(first.Alert), Cluster: t.Cluster,
		Index: first.Index, Time: first.Time.UTC(), Text: scrub.Panics.Text(scrub.Text(first.Text)), Rollout: first.Rollout,
	}

	if first.Alert != history.AlertLoss {
		return n
	}

	for i := range events {
		n.Lost += events[i].Lost
		n.Shards = append(n.Shards, events[i].Shards...)
	}

	slices.Sort(n.Shards)

	n.Node, n.Shards = first.Node, slices.Compact(n.Shards)

	processes := "processes"
	if n.Lost > 0 { // a loss during a handoff may come without a count
		processes = phrase.Plural(n.Lost, "process", "processes")
	}

	n.Text = fmt.Sprintf("%s in %s lost with node %s, which held the only copy; run segue losses",
		processes, phrase.Plural(len(n.Shards), "shard", "shards"), n.Node)

	return n
}
