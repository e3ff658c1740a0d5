package api

import (
	"context"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/text/scrub"
)

// Events implements [httpapi.Reader].
func (b *Backend) Events(index uint64, resume bool) httpapi.EventReader {
	return eventReader{b.Cluster.Follow(index, resume, b.Closing)}
}

type eventReader struct{ f *cluster.Follower }

// Next implements [httpapi.EventReader].
func (r eventReader) Next(ctx context.Context) ([]admin.Event, bool) {
	events, more := r.f.Next(ctx)
	out := make([]admin.Event, 0, len(events))

	for i := range events {
		e := &events[i]
		if e.Rollout != 0 { // Segue 0.1.0 recorded the URL of a failed gate with its credentials
			e.Text = scrub.Text(e.Text)
		}

		out = append(out, admin.Event{
			Index: e.Index, Time: e.Time.UTC(), Type: string(e.Type), Node: e.Node, To: e.To, Shards: e.Shards, Rollout: e.Rollout,
			Text: e.Text, Hint: e.Index == 0,
		})
	}

	return out, more
}
