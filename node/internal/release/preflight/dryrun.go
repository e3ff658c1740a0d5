package preflight

import (
	"context"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// A DryRunRecord is a copy of one process.
type DryRunRecord struct {
	Process string    `msgpack:"p"`           // address
	Record  []byte    `msgpack:"r"`           // a [handoff.Record]
	Offer   *bulk.Ref `msgpack:"o,omitempty"` // where to fetch a large Record
}

// A DryRunResult is the outcome of converting one copy.
type DryRunResult struct {
	Took    int64    `msgpack:"t"`           // nanoseconds to decode the state
	Parked  bool     `msgpack:"k"`           // this release does not know the kind
	Failure *Failure `msgpack:"f"`           // nil if the round trip changed nothing
	Write   int64    `msgpack:"w,omitempty"` // nanoseconds to encode the state for the source after a small write
}

// DryRunRequest asks a node to convert copies to its release and back.
type DryRunRequest struct {
	Agree   bool           `msgpack:"a"` // negotiate schema versions; set in the first request only
	Records []DryRunRecord `msgpack:"r"`
}

// DryRunResponse has the results of a dry run.
type DryRunResponse struct {
	Results []DryRunResult `msgpack:"r"` // one for each record
}

// OpDryRun is answered by [Checker.ServeDryRun].
const OpDryRun = peer.Op[DryRunRequest, DryRunResponse](peer.MethodDryRun)

// ServeDryRun converts copies of another node's processes to this release and back.
func (pf *Checker) ServeDryRun(ctx context.Context, from segue.NodeID, q *DryRunRequest) (*DryRunResponse, error) {
	if !q.Agree && len(q.Records) == 0 { // a probe
		return &DryRunResponse{}, nil
	}

	source, held := host.DryRunPeer(from), pf.holders()[from] // a holder passes records on unread, so its schemas do not matter

	if q.Agree && !held {
		// The sender announced its manifests on this request's connection, so they are current.
		list, err := pf.Peers.KnownManifests(from)
		if err == nil {
			err = pf.Host.Negotiate(source, list)
		}

		if err != nil {
			return nil, err
		}
	}

	if !held && !pf.Images.Agreed(source) {
		return nil, fmt.Errorf("no schema versions were negotiated with %s: %w", pf.Peers.NameOf(from), segue.ErrRetry)
	}

	a := &DryRunResponse{Results: make([]DryRunResult, 0, len(q.Records))}

	for _, r := range q.Records {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}

		var err error
		r.Record, err = peer.Fetch(ctx, pf.Peers, r.Record, r.Offer)
		if err != nil {
			return nil, err
		}

		pf.dryRuns.Do(nil, func() { a.Results = append(a.Results, dryRun(pf.Images, r, source, held)) })
	}

	return a, nil
}

// dryRun converts a copy to this release and, unless its source only holds it, back. It does not run the copy.
func dryRun(images *image.Codec, q DryRunRecord, source handoff.Peer, held bool) DryRunResult {
	addr, badAddress := segue.ParseAddress(q.Process)
	r, badRecord := handoff.Sealed{Bytes: q.Record}.Record(images.Now())

	if err := errors.Join(badAddress, badRecord); err != nil {
		return DryRunResult{Failure: failureOf(addr, err)}
	}

	k := images.Kinds[addr.Kind]
	if k == nil {
		return DryRunResult{Parked: true}
	}

	if held {
		return DryRunResult{Failure: failureOf(addr, images.Check(addr, r))}
	}

	for _, t := range r.Timers {
		if err := k.CheckTimer(t); err != nil {
			return DryRunResult{Failure: failureOf(addr, err)}
		}
	}

	back, err := images.Transcode(addr, r, images.Peer(source))
	if err != nil {
		return DryRunResult{Failure: failureOf(addr, err)}
	}

	return DryRunResult{
		Took: int64(back.Decoding), Write: int64(back.Rewriting), Failure: compareStates(addr, k.State, &r, &back.Record, k.State.Head()),
	}
}
