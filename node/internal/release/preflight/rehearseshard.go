package preflight

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// Limits of a rehearsal.
const (
	// MaxSlice limits one request between neighbors, so that the caller can cancel. The batches in flight still complete.
	MaxSlice = 500 * time.Millisecond
	// Limits the failures that a response or a report lists. All failures are counted.
	maxFailures = 100
)

// The bodies of [OpRehearse]. They are part of the wire format.
type (
	// RehearseRequest asks an owner to rehearse part of a shard.
	RehearseRequest struct {
		Shard segue.ShardID `msgpack:"s"`
		To    segue.NodeID  `msgpack:"t"`
		After string        `msgpack:"a"` // cursor from the previous response; "" to begin
		Time  int64         `msgpack:"d"` // nanoseconds, at most [MaxSlice]
		// Busy lists the processes to rehearse, instead of Shard and After. It is sent only to an owner that has
		// reported them in [RehearseResponse].Busy.
		Busy []string `msgpack:"b,omitempty"`
		// Further lists the shards to continue with while time remains.
		Further []ownership.Move `msgpack:"m,omitempty"`
	}
	// RehearseResponse has the results of one time slice.
	RehearseResponse struct {
		After    string      `msgpack:"a"` // address of the last process visited; "" at the end of the shard
		Kinds    []KindTally `msgpack:"k"`
		Failures []Failure   `msgpack:"f"`
		// Busy lists the skipped processes that a later request may wait for.
		Busy []string `msgpack:"b,omitempty"`
		// Further counts the further shards that were begun. After belongs to the last of them.
		Further int `msgpack:"m,omitempty"`
	}
)

// A rehearser is the part of a slice that sends copies to one target for a dry run.
type rehearser struct {
	*slice

	to       handoff.Peer
	window   *bulk.Window
	converts map[string]bool
	pace     pace
	comparer *comparer // of the current shard; nil unless behavior is compared

	opened  chan struct{} // closed once the fields below are set
	refusal error
	other   *ReplayResponse // the target's declared changes of behavior; nil unless behavior is compared
}

// A rehearsed is a copy that is ready for its dry run.
type rehearsed struct {
	process string
	kind    *kindReport
	record  []byte
	pause   time.Duration // this node's part of the predicted pause
	replays []*comparedReplay
}

// OpRehearse is answered by [Checker.ServeRehearse].
const OpRehearse = peer.Op[RehearseRequest, RehearseResponse](peer.MethodRehearse)

// ServeRehearse rehearses as many processes of owned shards as the time allows, and at least one batch. The node
// serves one such request at a time.
func (pf *Checker) ServeRehearse(ctx context.Context, q *RehearseRequest) (*RehearseResponse, error) {
	return pf.rehearseSlice(ctx, q, nil)
}

func (pf *Checker) rehearseSlice(ctx context.Context, q *RehearseRequest, a *sliceAnswers) (*RehearseResponse, error) {
	moves := append([]ownership.Move{{Shard: q.Shard, To: q.To}}, q.Further...)

	x, done, err := pf.newRehearser(ctx, a, moves...)
	if err != nil {
		return nil, err
	}
	defer done()

	if len(q.Busy) > 0 {
		return x.awaitBusy(ctx, q.Busy)
	}

	x.length = min(time.Duration(q.Time), MaxSlice)

	return x.walk(ctx, moves, q.After)
}

// open negotiates the schema versions of the copies on both nodes, and the comparison of behavior, in one round trip.
func (x *rehearser) open(ctx context.Context) {
	defer close(x.opened)

	var (
		requests         sync.WaitGroup
		there, comparing error
	)

	requests.Go(func() { _, there = OpDryRun.Ask(ctx, x.svc.Peers, x.to.Node, &DryRunRequest{Agree: true}) })

	if x.answers != nil {
		requests.Go(func() { x.other, comparing = OpReplay.Ask(ctx, x.svc.Peers, x.to.Node, &ReplayRequest{}) })
	}

	list, here := x.svc.Peers.ManifestsOf(ctx, x.to.Node)
	if here == nil {
		if refusal := x.svc.Host.Negotiate(x.to, list); !x.svc.Host.Holding() { // a holder can pass its records on unread
			here = refusal
		}
	}

	requests.Wait()

	x.refusal = cmp.Or(comparing, here, there)
}

// processesAfter returns the processes of a shard that follow the given address, in order.
func (pf *Checker) processesAfter(shard segue.ShardID, after string) ([]segue.Address, error) {
	if uint32(shard) >= pf.Cluster.Shards() {
		return nil, fmt.Errorf("shard %d: %w", shard, segue.ErrBadRequest)
	}

	var (
		list           []segue.Address
		owner, loading bool
	)

	kind, key, _ := strings.Cut(after, "/")
	last := segue.Address{Kind: kind, Key: key}
	order := func(a, b segue.Address) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Key, b.Key)) }

	pf.Lifecycle.Driver().Inspect(shard, func(r *handoff.Replica) {
		owner, loading = r.Role() == handoff.Owner, r.Loading()
		r.Each(func(addr segue.Address, _ handoff.Mode, _ uint64) {
			if order(addr, last) > 0 {
				list = append(list, addr)
			}
		})
	})

	if !owner {
		return nil, fmt.Errorf("shard %d is moving or has moved: %w", shard, segue.ErrNotOwner)
	}

	if loading {
		return nil, fmt.Errorf("shard %d is being read from the store: %w", shard, segue.ErrRetry)
	}

	slices.SortFunc(list, order)

	return list, nil
}

// walkShard sends at least one batch of the listed processes, which follow a cursor in a shard. It returns the next cursor.
func (x *rehearser) walkShard(ctx context.Context, shard segue.ShardID, list []segue.Address, after string) (string, error) {
	x.comparer = x.newComparer()
	if x.comparer != nil {
		x.comparer.enter(shard, after)
	}

	running := x.longTurns(shard)

	for more := true; more; {
		b, err := x.newBatch(ctx)
		if err == nil {
			list, after, err = x.fill(ctx, b, list, running)
		}

		more = after != "" && !x.over()
		if err == nil && !more && x.comparer != nil {
			err = x.comparer.replayRest(ctx, b, after)
		}

		if err == nil {
			err = b.send()
		}

		if err != nil {
			return "", err
		}
	}

	return after, nil
}

// fill adds the first processes of the list to a batch. It returns the others and their cursor, which is "" if there are none.
func (x *rehearser) fill(
	ctx context.Context, b *batch, list []segue.Address, running map[segue.Address]bool,
) (rest []segue.Address, after string, _ error) {
	for i, addr := range list {
		if i > 0 && (x.pace.full(addr.Kind, i, b.bytes) || x.over()) {
			return list[i:], list[i-1].String(), nil
		}

		c, ok, err := x.prepareIfIdle(ctx, addr, running[addr])
		if err != nil {
			return nil, "", err
		}

		if ok {
			b.add(c)
		}
	}

	return nil, "", nil
}

// count tallies the results of a batch. Each predicted pause includes the round trip.
func (x *rehearser) count(batch []rehearsed, results []DryRunResult, trip time.Duration) {
	for i, r := range results {
		c := &batch[i]
		c.kind.measured(c.process, len(c.record), c.pause+trip+time.Duration(r.Took))

		switch {
		case r.Failure != nil:
			x.fail(c.kind, r.Failure)
		case r.Parked:
			c.kind.Parked++
		default:
			c.kind.Passed++
		}
	}
}

// prepare copies a process and encodes it in a version that the other node reads. If there is nothing to send, it
// tallies the reason and reports false.
func (x *rehearser) prepare(ctx context.Context, addr segue.Address) (out rehearsed, ok bool, err error) {
	return x.prepareCopy(ctx, x.svc.copyOf(ctx, addr, copyWait))
}

// reportOf returns the tally of a process's kind.
func (x *rehearser) reportOf(addr segue.Address) *kindReport {
	k := x.kinds[addr.Kind]
	if k == nil {
		k = &kindReport{Kind: addr.Kind}
		x.kinds[addr.Kind] = k
	}

	if _, known := x.converts[addr.Kind]; !known {
		x.converts[addr.Kind] = x.svc.Host.Converts(addr.Kind, x.to)
	}

	return k
}

// prepareCopy is [rehearser.prepare] after the attempt to copy.
func (x *rehearser) prepareCopy(ctx context.Context, attempt copyAttempt) (out rehearsed, ok bool, err error) {
	addr, c := attempt.addr, attempt.copied
	k := x.reportOf(addr)

	switch {
	case ctx.Err() != nil:
		return out, false, context.Cause(ctx)
	case attempt.err != nil:
		return out, false, k.left(attempt.err)
	case c.Unencodable != nil:
		x.fail(k, failureOf(addr, c.Unencodable))

		return out, false, nil //nolint:nilerr // x.fail has recorded the error, and the rehearsal continues
	case !x.rehearsable(addr, c):
		k.Skipped++

		return out, false, nil
	}

	out = rehearsed{process: addr.String(), kind: k, record: c.Sealed.Bytes, pause: c.Took}

	if x.needsConversion(addr, c) {
		if f := x.convert(addr, &c.Record, &out); f != nil {
			x.fail(k, f)

			return out, false, nil
		}
	}

	if x.comparer != nil {
		out.replays, err = x.comparer.begin(ctx, &subject{addr: addr, record: &c.Record, sent: out.record})
	}

	return out, true, err
}

// rehearsable reports whether a dry run of a copy would say anything about the other release.
func (x *rehearser) rehearsable(addr segue.Address, c *host.Inspection) bool {
	switch {
	case c.Record.Codec != handoff.CodecMsgpack, x.svc.Images.Peer(x.to).Restarts(addr.Kind):
		return false
	case x.svc.Host.Holding():
		return true
	}

	return !c.Parked || !x.converts[addr.Kind] // this node would have to convert it but cannot read it; the target still might
}

// needsConversion reports whether a copy would be converted before it leaves this node.
func (x *rehearser) needsConversion(addr segue.Address, c *host.Inspection) bool {
	if k := x.svc.Kinds[addr.Kind]; x.svc.Host.Holding() {
		return k != nil && schema.Version(c.Record.Schema) > x.svc.Images.Peer(x.to).Version(k.State)
	}

	return x.converts[addr.Kind]
}

// convert converts a record to the other node's older version and back. This node does both, because only the
// newer release knows the steps.
func (x *rehearser) convert(addr segue.Address, r *handoff.Record, out *rehearsed) *Failure {
	images := x.svc.Images

	there, err := images.Transcode(addr, *r, images.Peer(x.to))
	if err != nil {
		return failureOf(addr, err)
	}

	back, err := images.Transcode(addr, there.Record, image.Local())
	if err != nil {
		return failureOf(addr, err)
	}

	out.record, out.pause = there.Bytes, there.Encoding

	return compareStates(addr, x.svc.Kinds[addr.Kind].State, r, &back.Record, schema.Version(there.Record.Schema))
}

// try sends a batch to the other node for a dry run.
func (x *rehearser) try(ctx context.Context, batch []rehearsed) ([]DryRunResult, error) {
	q := DryRunRequest{Records: make([]DryRunRecord, len(batch))}
	for i, c := range batch {
		q.Records[i] = DryRunRecord{Process: c.process, Record: c.record}
		if len(c.record) > bulk.ChunkSize {
			q.Records[i] = DryRunRecord{Process: c.process, Offer: x.svc.Offers.Add(x.svc.Cluster.ID(), c.record)}
		}
	}

	a, err := OpDryRun.Ask(ctx, x.svc.Peers, x.to.Node, &q)

	switch {
	case err != nil:
		return nil, err
	case len(a.Results) != len(batch):
		return nil, fmt.Errorf("%s returned %d results for %d records: %w",
			x.svc.Peers.NameOf(x.to.Node), len(a.Results), len(batch), segue.ErrInternal)
	}

	return a.Results, nil
}

func (x *rehearser) fail(k *kindReport, f *Failure) {
	if f.Class == classChanged {
		k.Changed++
	} else {
		k.Failed++
	}

	if len(x.failures) < maxFailures {
		x.failures = append(x.failures, *f)
	}
}
