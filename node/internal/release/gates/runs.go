package gates

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// This fails to compile unless a [paired.Counter] has room for the largest number of shards.
const _ = uint(paired.MaxShards - ownership.MaxShards)

// pageBytes is the size after which a [RunsResponse] takes no further handler. The last handler may exceed it, so
// it is well below the size limit of a response.
const pageBytes = 128 << 10

// A span selects the runs that a node reports. Its values are part of the wire format.
type span uint8

const (
	sinceStart span = iota + 1
	recently
	baselineOfRollout // the old release's runs, as collected by the node that evaluates the gates
)

// RunsRequest asks a node for the runs of its handlers by shard. Segue 0.3.0 does not support it.
type RunsRequest struct {
	Span     span           `msgpack:"s"`
	Revision segue.Revision `msgpack:"r"`           // for baselineOfRollout
	After    string         `msgpack:"a"`           // the last handler of the previous page
	Routes   bool           `msgpack:"h,omitempty"` // include HTTP routes, which Segue 0.4.0 would take for handlers
}

// RunsResponse is a page of a [paired.Reading], sorted by name.
type RunsResponse struct {
	Handlers []packedRuns `msgpack:"h"`
	More     bool         `msgpack:"m,omitempty"`
}

type packedRuns struct {
	Name      string         `msgpack:"n"`
	Shards    []byte         `msgpack:"s"`
	Failure   string         `msgpack:"f,omitempty"`
	Rejection string         `msgpack:"r,omitempty"`
	Faults    *paired.Faults `msgpack:"x,omitempty"` // nil from Segue 0.4.0
}

// OpRuns is answered by [Evaluator.ServeRuns].
const OpRuns = peer.Op[RunsRequest, RunsResponse](peer.MethodRuns)

// ServeRuns returns a page of this node's runs.
func (ev *Evaluator) ServeRuns(_ context.Context, q *RunsRequest) (*RunsResponse, error) {
	switch q.Span {
	case sinceStart:
		return page(ev.counters(), q, (*paired.Counter).Read), nil
	case recently:
		return page(ev.counters(), q, (*paired.Counter).Recent), nil
	case baselineOfRollout:
		return page(ev.pairing.Load().baseline(q.Revision), q, func(r paired.Runs) paired.Runs { return r }), nil
	}

	return nil, fmt.Errorf("span %d of runs: %w", q.Span, segue.ErrUnsupported)
}

// counters returns the counters of all handlers and routes.
func (ev *Evaluator) counters() map[string]*paired.Counter {
	all := ev.Counters()
	for pattern, c := range ev.Routes() {
		all[paired.RouteName(pattern)] = c
	}

	return all
}

func page[T any](handlers map[string]T, q *RunsRequest, read func(T) paired.Runs) *RunsResponse {
	r, size := &RunsResponse{}, 0

	for _, name := range slices.Sorted(maps.Keys(handlers)) {
		if name <= q.After || (paired.IsRoute(name) && !q.Routes) {
			continue
		}

		if size > pageBytes {
			r.More = true

			break
		}

		runs := read(handlers[name])
		packed := packedRuns{Name: name, Shards: runs.Shards.Pack(), Failure: runs.Failure, Rejection: runs.Rejection, Faults: &runs.Faults}
		r.Handlers = append(r.Handlers, packed)
		size += len(name) + len(packed.Shards) + len(packed.Failure) + len(packed.Rejection) + len(runs.Faults.Panic)
	}

	return r
}

// A runsSource sends a request to a node.
type runsSource func(ctx context.Context, node segue.NodeID, q *RunsRequest) (*RunsResponse, error)

func (ev *Evaluator) askRuns(ctx context.Context, node segue.NodeID, q *RunsRequest) (*RunsResponse, error) {
	return OpRuns.Ask(ctx, ev.Peers, node, q)
}

// read fetches all pages.
func (ask runsSource) read(ctx context.Context, node segue.NodeID, q RunsRequest) (paired.Reading, error) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	reading := paired.Reading{}

	for {
		r, err := ask(ctx, node, &q)
		if err != nil {
			return nil, err
		}

		for _, h := range r.Handlers {
			shards, err := paired.Unpack(h.Shards)
			if err != nil {
				return nil, fmt.Errorf("handler %s: %w", h.Name, err)
			}

			reading[h.Name] = paired.Runs{
				Shards:    shards,
				Failure:   h.Failure,
				Rejection: h.Rejection,
				Faults:    *cmp.Or(h.Faults, &paired.Faults{}),
			}
			q.After = h.Name
		}

		if !r.More {
			return reading, nil
		}
	}
}
