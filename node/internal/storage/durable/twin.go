package durable

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/store"
)

// The twin of a copy is the other copy of its shard: that of the mirror or the owner or, after a restart, the one that the
// leader did not choose. This file has the request by which a node reads its twin. See docs/internals/durability.md#damage.

const twinTimeout = 5 * time.Second

// The bodies of [OpTwin]. They are part of the wire format.
type (
	// TwinRequest asks for a process or, without one, for the addresses of a stored shard.
	TwinRequest struct {
		Shard   segue.ShardID     `msgpack:"s"`
		Process string            `msgpack:"p,omitempty"`
		Inc     segue.Incarnation `msgpack:"i"` // of the sender
		// Ver is the lowest version that is of use.
		Ver uint64 `msgpack:"v,omitempty"`
		// Former is set to ask for the copy that was stored when this incarnation of the shard's owner ended.
		Former segue.Incarnation `msgpack:"f,omitempty"`
	}
	// TwinResponse has a stored snapshot, or addresses that each end in a zero byte.
	TwinResponse struct {
		Found    bool      `msgpack:"f,omitempty"` // the node has an intact copy
		Unsynced bool      `msgpack:"u,omitempty"` // the copy may lack async writes
		Value    []byte    `msgpack:"v,omitempty"`
		Offer    *bulk.Ref `msgpack:"o,omitempty"` // where to fetch a large Value instead
	}
)

// OpTwin is answered by [Writer.ServeTwin].
const OpTwin = peer.Op[TwinRequest, TwinResponse](peer.MethodTwin)

// errTwinAway marks the failure of a request whose answer may still come. It is no fault of this node's store.
var errTwinAway = errors.New("a stored record is damaged, and the node with the other copy has not answered")

// askTwin returns the whole answer of a node. One without a store does not serve the request, and finds nothing.
func (be *backend) askTwin(ctx context.Context, node segue.NodeID, q *TwinRequest) (*TwinResponse, error) {
	asking, cancel := context.WithTimeout(ctx, twinTimeout)
	defer cancel()

	q.Inc = be.Cluster.Inc()

	a, err := OpTwin.Ask(asking, be.Requests, node, q)
	if err == nil {
		a.Value, err = peer.Fetch(ctx, be.Requests, a.Value, a.Offer)
	}

	switch {
	case errors.Is(err, segue.ErrUnsupported):
		return &TwinResponse{}, nil
	case err != nil:
		return nil, fmt.Errorf("%w: %w", errTwinAway, err)
	}

	return a, nil
}

// ServeTwin answers a node whose copy is damaged.
func (w *Writer) ServeTwin(ctx context.Context, from segue.NodeID, q *TwinRequest) (a *TwinResponse, err error) {
	var addr segue.Address

	if q.Process != "" || q.Former == 0 {
		addr, err = segue.ParseAddress(q.Process)
	}

	switch {
	case err != nil, uint32(q.Shard) >= w.Cluster.Shards():
		return nil, fmt.Errorf("%w: no process %q in shard %d", segue.ErrBadRequest, q.Process, q.Shard)
	case !w.verified() && errors.Is(w.Fault(), store.ErrDamaged):
		return &TwinResponse{}, nil
	case !w.verified():
		return nil, fmt.Errorf("%w: %w", errUnverified, segue.ErrRetry)
	case q.Former != 0:
		a, err = w.formerCopy(ctx, q, addr)
	default:
		a, err = w.liveCopy(ctx, q, addr, handoff.Peer{Node: from, Inc: q.Inc})
	}

	if err == nil && len(a.Value) > bulk.ChunkSize {
		a.Value, a.Offer = nil, w.Offers.Add(w.Cluster.ID(), a.Value)
	}

	return a, err
}

// liveCopy returns a process of a shard in which this node has a role.
func (w *Writer) liveCopy(ctx context.Context, q *TwinRequest, addr segue.Address, reader handoff.Peer) (*TwinResponse, error) {
	var (
		held  handoff.Held
		entry []byte
		owns  bool
		stale bool // the copy gets no more updates
	)

	w.Lifecycle.Driver().Holding(q.Shard, addr, func(r *handoff.Replica, h *handoff.Held) {
		held, owns = *h, r.View().Owner.Node == w.Cluster.ID()
		stale = h.Ver < q.Ver && !owns && r.View().Mirror.Node != w.Cluster.ID()

		if h.Encodable && h.Ver >= q.Ver {
			entry, _ = w.snapshotOf(q.Shard, addr, h, reader) // after a failure, the store may have it
		}
	})

	switch {
	case entry != nil:
		return &TwinResponse{Found: true, Value: entry}, nil
	case !held.Known, held.Stateless, stale, owns && w.Host.Converts(addr.Kind, reader): // an older mirror cannot read the stored record
		return &TwinResponse{}, nil
	case held.Ver < q.Ver:
		return nil, fmt.Errorf("%s has version %d, not %d: %w", addr, held.Ver, q.Ver, segue.ErrRetry)
	}

	if !held.Passive || held.Fetch != 0 { // otherwise its writes are synced
		if err := w.Flush(ctx); err != nil {
			return nil, err
		}
	}

	a, err := w.storedCopy(ctx, q, addr)
	if err == nil && !a.Found && !held.Passive {
		w.suspect(q.Shard)

		err = fmt.Errorf("%s is in use: %w", addr, segue.ErrRetry)
	}

	return a, err
}

// snapshotOf returns the stored entry for a process in memory. The shard is locked.
func (be *backend) snapshotOf(shard segue.ShardID, addr segue.Address, h *handoff.Held, reader handoff.Peer) ([]byte, error) {
	state, err := be.Host.MirroredRecord(shard, addr, h.Ver, h.Record, reader)
	if err != nil {
		return nil, err
	}

	now, made := be.Lifecycle.Clock(), be.Lifecycle.Time().Latest()

	table := h.Table
	if reader.Node != be.Cluster.ID() {
		table = be.Images.AdaptStoredReplies(reader, addr, table)
	}

	if h.Record.Bytes != nil && h.Record.At != 0 { // its timers count from its arrival
		made = made.Add(time.Duration(h.Record.At - now))
	}

	entry := handoff.EncodeSnapshot(state, h.Ver, table, now)
	handoff.StampEntry(entry, made)

	return entry, nil
}

// formerCopy reads a shard that an earlier incarnation of this node has stored, if it has every write that its owner synced.
func (w *Writer) formerCopy(ctx context.Context, q *TwinRequest, addr segue.Address) (a *TwinResponse, err error) {
	standing, offered := w.former.standings[q.Shard]
	if !offered || standing.Lacking || (w.former.shards[q.Shard] != q.Former && !w.mirrors(q.Shard, q.Former)) {
		return &TwinResponse{}, nil
	}

	if addr != (segue.Address{}) {
		a, err = w.storedCopy(ctx, q, addr)
	} else {
		a, err = w.storedAddresses(ctx, q.Shard)
	}

	if err != nil {
		return nil, err
	}

	_, a.Unsynced, err = w.lookup(ctx, q.Shard, unsyncedKey)
	if err != nil {
		return nil, err
	}

	// The marker is read last, because the reads may have led to a rebuild.
	if marker, _, err := w.marker(ctx, q.Shard); err != nil || marker != handoff.MarkerComplete {
		return &TwinResponse{}, err
	}

	return a, nil
}

// storedCopy returns the chain of a process as one snapshot.
func (w *Writer) storedCopy(ctx context.Context, q *TwinRequest, addr segue.Address) (*TwinResponse, error) {
	a := &TwinResponse{}

	return a, w.readRebuilding(ctx, func() error {
		return w.read(ctx, q.Shard, addr, func(p *storedProcess) error {
			var record handoff.Sealed

			chain, chunks, err := p.replay(w.Host.LimitsOf(addr.Kind))
			if err == nil && len(chain.Records) > 0 {
				record, _, err = w.Images.Assemble(chain, chunks)
			}

			a.Found = err == nil && chain.Ver >= q.Ver
			if a.Found {
				a.Value = chain.Snapshot(record)
			}

			return nil
		})
	})
}

func (w *Writer) storedAddresses(ctx context.Context, shard segue.ShardID) (*TwinResponse, error) {
	a := &TwinResponse{Found: true}

	return a, w.readRebuilding(ctx, func() error {
		a.Value = nil

		return w.read(ctx, shard, segue.Address{}, func(p *storedProcess) error {
			a.Value = append(append(a.Value, p.addr.String()...), 0)

			return nil
		})
	})
}

// parseAddresses decodes the result of [Writer.storedAddresses].
func parseAddresses(value []byte) (list []segue.Address, ok bool) {
	for name := range strings.FieldsFuncSeq(string(value), func(r rune) bool { return r == 0 }) {
		addr, err := segue.ParseAddress(name)
		if err != nil {
			return nil, false
		}

		list = append(list, addr)
	}

	return list, true
}
