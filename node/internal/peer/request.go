package peer

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/bulk"
	"github.com/segue-cluster/segue/node/internal/codec"
)

// Timeout limits the wait for the response of a peer.
const Timeout = 30 * time.Second

// Method identifies a request between nodes. The numbers are part of the wire format: only append. Every
// request is idempotent.
type Method uint8

// The methods.
const (
	MethodCompare     Method = iota + 1 // what becomes of your schemas between you and that node
	MethodCount                         // how many processes you own
	MethodRehearse                      // take the processes of a shard to that node and back
	MethodDryRun                        // take these records to your release and back
	MethodMeasure                       // which of your processes are heavy, and how long each would pause
	MethodRecall                        // the state of a process that you mirror
	MethodHeadroom                      // how much memory you use, and have left
	MethodTurns                         // what your turns did since you started
	MethodGates                         // what the gates of the rollout say
	MethodVersion                       // in which version is this process of yours? Tell me of its next change
	MethodChanged                       // these processes have changed
	MethodKeys                          // which processes of a kind do you have
	MethodLeave                         // hand everything over, and end
	MethodWaiver                        // is this release exempt from the compatibility check
	MethodChunk                         // part of a large value that you offered
	MethodDeadSenders                   // which of your processes hold dead letters
	MethodHooks                         // list the rollout hooks of your release
	MethodBackup                        // take part in a backup or restore
	MethodStored                        // count your processes that are stored in older schema versions
	MethodOutboxes                      // which messages can your processes still resend
	MethodAnswers                       // MethodRehearse with a comparison of behavior
	MethodTrial                         // run handlers on these copies
	MethodStranded                      // which of your timers and messages has this release no handler for
	MethodLoad                          // your write rate, and what a rollout would cost
	MethodFaultCounts                   // announce the number of faulty processes
	MethodFaults                        // list the faults of your processes
	MethodRank                          // observe your processes and rank them
	MethodStalls                        // announce work that is not being served
	MethodRuns                          // count the runs of your handlers by shard
	MethodAbandon                       // stop waiting for the hung turn of this process
	MethodUnmeasured                    // how many processes has MethodMeasure yet to visit
	MethodReadNext                      // run this query after the next change
	MethodCensus                        // count your stored processes by schema version
	MethodRewrite                       // rewrite some outdated processes of this shard
)

type request struct {
	Method Method `msgpack:"s"`
	Body   []byte `msgpack:"b"`
}

// Ask asks a node, or this one.
func Ask[A any](ctx context.Context, pc *Client, node segue.NodeID, s Method, body any) (*A, error) {
	b, err := wire.Marshal(body)
	if err == nil {
		b, err = wire.Marshal(&request{Method: s, Body: b})
	}

	if err != nil {
		return nil, fmt.Errorf("encode a peer request: %w", err)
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

// All asks for something of each of a list, all at once and for [Timeout] at most, and
// returns the answers in the order of the list.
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

// Fetch returns a value that was sent either inline or, if ref is set, as an offer.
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
