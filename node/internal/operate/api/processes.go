package api

import (
	"context"
	"fmt"
	"iter"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/schema/redact"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// Keys implements [httpapi.AdminBackend]. It also works on a keeper, which defines no kinds.
func (b *Backend) Keys(ctx context.Context, kindName, prefix string) iter.Seq2[string, error] {
	addr, _ := b.Names.Canonical(segue.Address{Kind: kindName})

	return b.Scanner.Keys(ctx, addr.Kind, prefix)
}

// Capture implements [httpapi.AdminBackend].
func (b *Backend) Capture(ctx context.Context, process segue.Address) (admin.Capture, error) {
	process, k := b.Names.Canonical(process)
	if k == nil {
		return admin.Capture{}, kind.Unknown(b.Names, process.Kind)
	}

	reply, err := b.Router.Read(ctx, process, host.CaptureMessage)

	var offer *bulk.Ref
	if err == nil && reply.Name == host.CaptureOffer {
		offer, err = codec.Decode[bulk.Ref](reply.Bytes)
	}

	if err == nil {
		reply.Bytes, err = b.fetchState(ctx, reply.Bytes, offer, captureCopies)
	}

	if err != nil {
		return admin.Capture{}, err
	}

	v, err := codec.DecodeBody(k.State, &reply)
	if err != nil {
		return admin.Capture{}, fmt.Errorf("the state of %s: %w", process, err)
	}

	state, err := k.State.Encode(v)
	if err != nil {
		return admin.Capture{}, fmt.Errorf("the state of %s: %w", process, err)
	}

	state, kept, err := redact.State(k.State, state)
	if err == nil { // convert back to the owner's schema version
		state, err = k.State.Migrate(nil, state, k.State.Head(), schema.Version(reply.Version))
	}

	return admin.Capture{Kind: process.Kind, Version: reply.Version, State: state, Kept: kept}, err
}
