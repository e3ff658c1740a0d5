package gates

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/release/routestats"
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

// RunsRequest asks a node for the runs of its handlers by shard.
type RunsRequest struct {
	Span     span           `msgpack:"s"`
	Revision segue.Revision `msgpack:"r"`           // for baselineOfRollout
	After    string         `msgpack:"a"`           // the last handler of the previous page
	Routes   bool           `msgpack:"h,omitempty"` // include routes and all other entry points

	// Detailed equals Routes, and is not read.
	//
	// Kept for 0.7.0: without it, that release omits entry points and counts, and only the number of runs keeps its position.
	Detailed bool `msgpack:"d,omitempty"`
}

// RunsResponse is a page of a [paired.Reading], sorted by name.
type RunsResponse struct {
	Handlers []packedRuns `msgpack:"h"`
	More     bool         `msgpack:"m,omitempty"`

	Files    routestats.Files `msgpack:"f,omitempty"` // with a history or a baseline
	Declared []Declaration    `msgpack:"d,omitempty"` // with the runs since the start

	Ends map[string]packedEnds `msgpack:"e,omitempty"` // by kind, on the last page of those runs
}

type packedRuns struct {
	Name      string        `msgpack:"n"`
	Shards    []byte        `msgpack:"s"`
	Failure   string        `msgpack:"f,omitempty"`
	Rejection string        `msgpack:"r,omitempty"`
	Faults    paired.Faults `msgpack:"x"`
	Clients   []byte        `msgpack:"c,omitempty"`
	Lasting   bool          `msgpack:"l,omitempty"`
	Route     string        `msgpack:"p,omitempty"`
	Calls     bool          `msgpack:"w,omitempty"`
}

// OpRuns is answered by [Evaluator.ServeRuns].
const OpRuns = peer.Op[RunsRequest, RunsResponse](peer.MethodRuns)

// ServeRuns returns a page of this node's runs.
func (ev *Evaluator) ServeRuns(_ context.Context, q *RunsRequest) (*RunsResponse, error) {
	var r *RunsResponse

	switch q.Span {
	case sinceStart:
		r = page(ev.counters(q.Routes), q, (*paired.Counter).Read)
		r.Declared = ev.Declared

		if !r.More {
			r.Ends = ev.packEnds()
		}
	case recently:
		r = page(ev.counters(q.Routes), q, (*paired.Counter).Recent)
		r.Files = ev.Routes.Files()
	case baselineOfRollout:
		baseline := ev.pairing.Load().baseline(q.Revision)
		r = page(baseline.runs, q, func(r paired.Runs) paired.Runs { return r })
		r.Files = baseline.files
	default:
		return nil, fmt.Errorf("span %d of runs: %w", q.Span, segue.ErrUnsupported)
	}

	return r, nil
}

// counters returns the counters of the handlers, and optionally those of all other entry points.
func (ev *Evaluator) counters(routes bool) map[string]*paired.Counter {
	all := ev.Counters()
	if routes {
		maps.Copy(all, ev.Routes.Counters())
	}

	return all
}

func page[T any](handlers map[string]T, q *RunsRequest, read func(T) paired.Runs) *RunsResponse {
	r, size := &RunsResponse{}, 0

	for _, name := range slices.Sorted(maps.Keys(handlers)) {
		if name <= q.After {
			continue
		}

		if size > pageBytes {
			r.More = true

			break
		}

		packed := pack(name, read(handlers[name]))
		r.Handlers = append(r.Handlers, packed)
		size += len(name) + len(packed.Route) + len(packed.Shards) + len(packed.Clients)
		size += len(packed.Failure) + len(packed.Rejection) + len(packed.Faults.Panic)
	}

	return r
}

func pack(name string, r paired.Runs) packedRuns {
	r.Faults.Known = true

	return packedRuns{
		Name: name, Shards: r.Shards.Pack(), Clients: r.Clients.Pack(),
		Failure: r.Failure, Rejection: r.Rejection, Faults: r.Faults, Lasting: r.Lasting, Route: r.Route, Calls: r.Calls,
	}
}

func (p *packedRuns) unpack() (paired.Runs, error) {
	shards, badShards := paired.Unpack(p.Shards)
	clients, badClients := paired.Unpack(p.Clients)

	return paired.Runs{
		Shards: shards, Clients: clients, Route: p.Route, Calls: p.Calls,
		Failure: p.Failure, Rejection: p.Rejection, Faults: p.Faults, Lasting: p.Lasting,
	}, cmp.Or(badShards, badClients)
}

// A runsSource sends a request to a node.
type runsSource func(ctx context.Context, node segue.NodeID, q *RunsRequest) (*RunsResponse, error)

func (ev *Evaluator) askRuns(ctx context.Context, node segue.NodeID, q *RunsRequest) (*RunsResponse, error) {
	return OpRuns.Ask(ctx, ev.Peers, node, q)
}

// A reading holds all pages of a [RunsResponse].
type reading struct {
	runs     paired.Reading
	files    routestats.Files
	declared []Declaration
	ends     endsReading
}

// read fetches all pages.
func (ask runsSource) read(ctx context.Context, node segue.NodeID, q RunsRequest) (reading, error) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	runs := paired.Reading{}
	q.Detailed = q.Routes

	for {
		r, err := ask(ctx, node, &q)
		if err != nil {
			return reading{}, err
		}

		for i := range r.Handlers {
			q.After = r.Handlers[i].Name

			runs[q.After], err = r.Handlers[i].unpack()
			if err != nil {
				return reading{}, fmt.Errorf("entry point %s: %w", q.After, err)
			}
		}

		if !r.More {
			ends, err := unpackEnds(r.Ends)

			return reading{runs: runs, files: r.Files, declared: r.Declared, ends: ends}, err
		}
	}
}
