package gateway

import (
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/calls/follow"
	"github.com/segue-cluster/segue/node/internal/calls/presence"
	"github.com/segue-cluster/segue/node/internal/calls/watch"
	"github.com/segue-cluster/segue/node/internal/core/eventlog"
)

var _ httpapi.Streams = (*Gateway)(nil)

// Follow implements [httpapi.Streams].
func (g *Gateway) Follow(ctx context.Context, r *httpapi.FollowRequest) (iter.Seq2[[][]byte, error], error) {
	addr, _ := g.Names.Canonical(r.Process)
	format := follow.Format{Version: r.Version, JSON: true, Quoted: r.Form.Quoted, Masked: r.Operator, Public: !r.Operator}
	c := &follow.Relay{Feeds: g.Feeds, Render: (*follow.Batch).Text, Topic: follow.Topic{Addr: addr, Stream: r.Stream, Format: format}}

	from, err := eventlog.ParseCursor(r.After)
	if err == nil {
		err = g.Feeds.Check(c.Topic)
	}

	if err == nil && r.Query != "" {
		c.Query, err = g.Feeds.PrepareJSON(c.Topic, r.Query, r.Message, r.Form)
	}

	target := presence.Target{Addr: addr, Public: true}
	if err == nil && r.Member != "" {
		err = g.Presence.Check(target, r.Member)
	}

	if err != nil {
		return nil, err
	}

	if r.Member != "" {
		g.Presence.Hold(ctx, target, r.Member, nil)
	}

	return watch.UntilCutOff(func(yield func([][]byte, error) bool) {
		c.Yield = yield
		c.Run(ctx, from)
	}), nil
}

// Streams lists the streams that clients can follow, ordered by kind.
func (g *Gateway) Streams() (list []httpapi.Stream) {
	for _, kindName := range slices.Sorted(maps.Keys(g.Names)) {
		for _, s := range g.Names[kindName].Streams {
			if !s.Internal {
				event, version := head(s.Event)
				list = append(list, httpapi.Stream{Kind: kindName, Name: s.Name, Event: event, Version: version})
			}
		}
	}

	return list
}
