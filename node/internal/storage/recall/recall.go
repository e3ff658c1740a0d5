package recall

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// Service fetches records from mirrors, and serves those that this node mirrors.
type Service struct {
	Cluster   *cluster.Cluster
	Host      *host.Host
	Offers    *bulk.Offers
	Lifecycle *lifecycle.State
	Peers     *peer.Client
}

// The bodies of [OpRecall]. They are part of the wire format.
type (
	// Request names one version of a process.
	Request struct {
		Process string `msgpack:"p"` // address
		Ver     uint64 `msgpack:"v"` // version of the state
	}
	// Response carries its record.
	Response struct {
		Record []byte    `msgpack:"r"`           // a [handoff.Record], without cached replies
		Offer  *bulk.Ref `msgpack:"o,omitempty"` // where to fetch a large Record instead
	}
)

const (
	timeout      = time.Second // short, because the process is blocked meanwhile
	pollInterval = time.Millisecond
)

// Fetch asks a mirror for the record of a process at version ver, which the mirror has stored or is about to
// receive.
func (rs *Service) Fetch(mirror segue.NodeID, addr segue.Address, ver uint64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout) //nolint:forbidigo // a turn has no context
	defer cancel()

	a, err := OpRecall.Ask(ctx, rs.Peers, mirror, &Request{Process: addr.String(), Ver: ver})
	if err != nil {
		return nil, err
	}

	return peer.Fetch(context.WithoutCancel(ctx), rs.Peers, a.Record, a.Offer) // each chunk has its own timeout
}

// OpRecall is answered by [Service.Serve].
const OpRecall = peer.Op[Request, Response](peer.MethodRecall)

// Serve answers an owner that asks for the state of a process.
func (rs *Service) Serve(ctx context.Context, b *Request) (*Response, error) {
	addr, err := segue.ParseAddress(b.Process)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", segue.ErrBadRequest, err)
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	for {
		a, ver, err := rs.copyFor(addr)
		if err == nil && ver == b.Ver && len(a.Record) > bulk.ChunkSize {
			a = &Response{Offer: rs.Offers.Add(rs.Cluster.ID(), a.Record)}
		}

		if err != nil || ver == b.Ver {
			return a, err
		}

		if ver > b.Ver || !clock.Pause(ctx, pollInterval) { // a mirror that is behind waits for the owner's latest write
			return nil, fmt.Errorf("%s has version %d, but this node has %d: %w", addr, b.Ver, ver, image.ErrNoCopy)
		}
	}
}

// copyFor returns this mirror's record of a process, and its version.
func (rs *Service) copyFor(addr segue.Address) (a *Response, ver uint64, err error) {
	shard := segue.ShardOf(addr, rs.Cluster.Shards())

	rs.Lifecycle.Driver().InspectAt(shard, addr, func(r *handoff.Replica) {
		ver, _ = r.Version(addr)
		if !r.Knows(addr) || r.Runs(addr) {
			err = fmt.Errorf("%s: %w", addr, image.ErrNoCopy)

			return
		}

		stored, _ := r.Last(addr)
		a = &Response{}

		reader := r.View().Owner

		// Kept for 0.7.0: as the target of a handoff, that release asks the source for the state from before a panic.
		if reader.Node == rs.Cluster.ID() {
			reader = r.View().Session.To
		}

		a.Record, err = rs.Host.MirroredRecord(shard, addr, ver, stored, reader)
	})

	return a, ver, err
}
