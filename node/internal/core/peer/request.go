package peer

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

// Timeout limits the wait for the response of a peer.
const Timeout = 30 * time.Second

// Method identifies a request between nodes. The numbers are part of the wire format: only append. Every
// request is idempotent.
type Method uint8

// The methods. Each comment says what the receiving node does.
const (
	MethodCompare     Method = iota + 1 // compare its schemas with those of another node
	MethodCount                         // count its processes
	MethodRehearse                      // rehearse part of a shard with another node
	MethodDryRun                        // convert records to its release and back
	MethodMeasure                       // list its oversized processes and predict their pauses
	MethodRecall                        // return the state of a process that it mirrors
	MethodHeadroom                      // report its used and free memory
	MethodTurns                         // report its turn statistics since its start
	MethodGates                         // report the verdict of the rollout's gates
	MethodVersion                       // return a process's version, and notify the sender of the next change
	MethodChanged                       // wake the watchers of changed processes
	MethodKeys                          // list its keys of a kind
	MethodLeave                         // drain and stop
	MethodWaiver                        // report whether a release is exempt from the compatibility check
	MethodChunk                         // return part of a value that was too large to send inline
	MethodDeadSenders                   // list its processes that hold dead letters
	MethodHooks                         // list the rollout hooks of its release
	MethodBackup                        // take part in a backup or restore
	MethodStored                        // count its processes that are stored in older schema versions
	MethodOutboxes                      // list the messages that its processes can still resend
	MethodAnswers                       // rehearse as for MethodRehearse, and also compare behavior
	MethodReplay                        // run handlers on copies of processes
	MethodStranded                      // count its timers and messages for which a release has no handler
	MethodLoad                          // report its write rate and the cost of a rollout
	MethodFaultCounts                   // record the sender's number of faulty processes
	MethodFaults                        // list the faults of its processes
	MethodRank                          // observe its processes and rank them
	MethodStalls                        // record the sender's stalled work
	MethodRuns                          // count the runs of its handlers by shard
	MethodAbandon                       // stop waiting for the hung turn of a process; only Segue 0.5.0 and earlier serve it
	MethodUnmeasured                    // count the processes that MethodMeasure has yet to visit
	MethodReadNext                      // run a query after the next change (a long poll)
	MethodCensus                        // count its stored processes by schema version
	MethodRewrite                       // rewrite some outdated processes of a shard
	MethodWithdraw                      // skip a queued request whose caller has left
	MethodAdmitted                      // confirm that it has admitted shards
	MethodRetained                      // list, read or discard its retained copies
	MethodProtection                    // report how it protects its state
	MethodStore                         // report whether it can use its store
)

type request struct {
	Method Method `msgpack:"s"`
	Body   []byte `msgpack:"b"`
}

// Ask sends a request to a node, which may be this one, and decodes the response.
func Ask[A any](ctx context.Context, pc *Client, node segue.NodeID, s Method, body any) (*A, error) {
	b, err := wire.Marshal(body)
	if err == nil {
		b, err = wire.Marshal(&request{Method: s, Body: b})
	}

	if err != nil {
		return nil, fmt.Errorf("encode a peer request: %w: %w", err, segue.ErrBadRequest)
	}

	raw, err := pc.Cluster.Ask(ctx, node, b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", pc.NameOf(node), err)
	}

	a := new(A)
	if err := wire.UnmarshalOpen(raw, a, codec.Limits()); err != nil {
		return nil, fmt.Errorf("%s: %w: %w", pc.NameOf(node), segue.ErrInternal, err)
	}

	return a, nil
}

// Permanent reports whether a request failed because of its content, so that repeating it cannot help.
func Permanent(err error) bool {
	return errors.Is(err, segue.ErrBadRequest) || errors.Is(err, segue.ErrTooLarge) || errors.Is(err, segue.ErrRefused)
}

// All calls ask concurrently for each item, with a deadline of [Timeout]. It returns the results in the order of
// the list, and the joined errors.
func All[Q, A any](ctx context.Context, list []Q, ask func(ctx context.Context, i int, of Q) (A, error)) ([]A, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	var wg sync.WaitGroup

	answers, errs := make([]A, len(list)), make([]error, len(list))

	for i, of := range list {
		wg.Go(func() { answers[i], errs[i] = ask(ctx, i, of) })
	}

	wg.Wait()

	return answers, errors.Join(errs...)
}

// Fetch returns inline or, if ref is set, downloads the value in chunks from the node that holds it.
func Fetch(ctx context.Context, pc *Client, inline []byte, ref *bulk.Ref) ([]byte, error) {
	if ref == nil {
		return inline, nil
	}

	return bulk.Fetch(ref, func(r *bulk.Request) (*bulk.Chunk, error) {
		ctx, cancel := context.WithTimeout(ctx, bulk.Idle)
		defer cancel()

		return Ask[bulk.Chunk](ctx, pc, ref.Node, MethodChunk, r)
	})
}

// FetchInTurn is [Fetch] for a turn, which has no context.
func (pc *Client) FetchInTurn(ref *bulk.Ref) ([]byte, error) {
	return Fetch(context.Background(), pc, nil, ref) //nolint:forbidigo // each chunk has a timeout
}
