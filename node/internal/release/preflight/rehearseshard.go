package preflight

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// Limits of a rehearsal.
const (
	// Copies that are held and sent at a time; one copy may be larger.
	maxBatch      = 16
	maxBatchBytes = 16 << 10
	// MaxSlice limits one request, so that the caller can cancel. The current batch still completes.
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
	}
	// RehearseResponse has the results of one time slice.
	RehearseResponse struct {
		After    string      `msgpack:"a"` // address of the last process visited; "" at the end of the shard
		Kinds    []KindTally `msgpack:"k"`
		Failures []Failure   `msgpack:"f"`
		// Busy lists the skipped processes that a later request may wait for.
		Busy []string `msgpack:"b,omitempty"`
	}
)

// A rehearser sends copies of one shard's processes to another node for a dry run.
type rehearser struct {
	svc      *Checker
	shard    segue.ShardID
	to       handoff.Peer
	converts map[string]bool
	kinds    map[string]*kindReport
	failures []Failure
	busy     []string // postponed processes
	pace     pace
	until    time.Time // end of the slice
	answers  *comparer // nil unless behavior is compared
}

// A rehearsed is a copy that is ready for its dry run.
type rehearsed struct {
	process string
	kind    *kindReport
	record  []byte
	pause   time.Duration // this node's part of the predicted pause
	altered *Failure      // from encoding and decoding on this node; reported unless the target reports a failure
	replays []*comparedReplay
}

// OpRehearse is answered by [Checker.ServeRehearse].
const OpRehearse = peer.Op[RehearseRequest, RehearseResponse](peer.MethodRehearse)

// ServeRehearse rehearses as many processes of an owned shard as the time allows, and at least one batch. The node
// serves one such request at a time.
func (pf *Checker) ServeRehearse(ctx context.Context, q *RehearseRequest) (*RehearseResponse, error) {
	return pf.rehearseSlice(ctx, q, nil)
}

func (pf *Checker) rehearseSlice(ctx context.Context, q *RehearseRequest, c *comparer) (*RehearseResponse, error) {
	x, done, err := pf.newRehearser(ctx, q.Shard, q.To)
	if err != nil {
		return nil, err
	}
	defer done()

	x.answers = c

	if len(q.Busy) > 0 {
		return x.awaitBusy(ctx, q.Busy)
	}

	list, err := pf.processesAfter(q.Shard, q.After)
	if err != nil {
		return nil, err
	}

	if err := x.agree(ctx); err != nil {
		return nil, err
	}

	x.until = time.Now().Add(min(time.Duration(q.Time), MaxSlice))

	last := ""
	running := x.longTurns()

	for len(list) > 0 && (last == "" || time.Now().Before(x.until)) {
		began := time.Now()

		k, err := x.batch(ctx, list, running)
		if err != nil {
			return nil, err
		}

		last, list = list[k-1].String(), list[k:]

		if !clock.Pause(ctx, x.pace.rest(time.Since(began))) {
			return nil, context.Cause(ctx)
		}
	}

	if len(list) == 0 {
		last = ""
	}

	return x.answer(last)
}

// newRehearser waits until no other rehearser runs on this node. The caller must call done.
func (pf *Checker) newRehearser(ctx context.Context, shard segue.ShardID, to segue.NodeID) (x *rehearser, done func(), err error) {
	x = &rehearser{svc: pf, shard: shard, to: host.DryRunPeer(to), converts: map[string]bool{}, kinds: map[string]*kindReport{}}

	select {
	case x.pace = <-pf.rehearsing:
		return x, func() { pf.rehearsing <- x.pace }, nil
	case <-ctx.Done():
		return nil, nil, context.Cause(ctx)
	}
}

// agree negotiates the schema versions of the copies, on both nodes.
func (x *rehearser) agree(ctx context.Context) error {
	list, err := x.svc.Peers.ManifestsOf(ctx, x.to.Node)
	if err == nil {
		err = x.svc.Host.Negotiate(x.to, list)
	}

	if err == nil {
		_, err = OpDryRun.Ask(ctx, x.svc.Peers, x.to.Node, &DryRunRequest{Agree: true})
	}

	return err
}

// processesAfter returns the processes of a shard that follow the given address, in order.
func (pf *Checker) processesAfter(shard segue.ShardID, after string) ([]segue.Address, error) {
	if uint32(shard) >= pf.Cluster.Shards() {
		return nil, fmt.Errorf("shard %d: %w", shard, segue.ErrBadRequest)
	}

	var (
		list  []segue.Address
		owner bool
	)

	kind, key, _ := strings.Cut(after, "/")
	last := segue.Address{Kind: kind, Key: key}
	order := func(a, b segue.Address) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Key, b.Key)) }

	pf.Lifecycle.Driver().Inspect(shard, func(r *handoff.Replica) {
		owner = r.Role() == handoff.Owner
		r.Each(func(addr segue.Address, _ handoff.Mode, _ uint64) {
			if order(addr, last) > 0 {
				list = append(list, addr)
			}
		})
	})

	if !owner {
		return nil, fmt.Errorf("shard %d is moving or has moved: %w", shard, segue.ErrNotOwner)
	}

	slices.SortFunc(list, order)

	return list, nil
}

// batch rehearses the first processes of the list and returns how many.
func (x *rehearser) batch(ctx context.Context, list []segue.Address, running map[segue.Address]bool) (int, error) {
	var batch []rehearsed

	size, k := 0, 0

	for k < len(list) && k < maxBatch && size < maxBatchBytes && (k == 0 || time.Now().Before(x.until)) {
		c, ok, err := x.prepareIfIdle(ctx, list[k], running[list[k]])
		if err != nil {
			return 0, err
		}

		if ok {
			batch = append(batch, c)
			size += len(c.record)
		}

		k++
	}

	return k, x.complete(ctx, batch)
}

// complete sends copies to the other node and counts the results.
func (x *rehearser) complete(ctx context.Context, batch []rehearsed) error {
	if len(batch) == 0 {
		return nil
	}

	began := time.Now()
	if _, err := x.try(ctx, nil); err != nil {
		return err
	}

	trip := time.Since(began) // round trip of an empty request
	x.pace.probed(trip)

	results, err := x.try(ctx, batch)
	if err != nil {
		return err
	}

	x.count(batch, results, trip)

	return x.compare(ctx, batch)
}

// compare runs the replays of a batch in the other release, and counts the differences.
func (x *rehearser) compare(ctx context.Context, batch []rehearsed) error {
	if x.answers == nil {
		return nil
	}

	var replays []*comparedReplay
	for i := range batch {
		replays = append(replays, batch[i].replays...)
	}

	return x.answers.finish(ctx, replays)
}

// count tallies the results of a batch. Each predicted pause includes the round trip.
func (x *rehearser) count(batch []rehearsed, results []DryRunResult, trip time.Duration) {
	for i, r := range results {
		c := &batch[i]
		c.kind.measured(c.process, len(c.record), c.pause+trip+time.Duration(r.Took))

		switch {
		case r.Failure != nil:
			x.fail(c.kind, r.Failure)
		case c.altered != nil && c.altered.Class == classChanged: // other local failures may not occur at the target
			x.fail(c.kind, c.altered)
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
		k = &kindReport{KindTally: KindTally{Kind: addr.Kind}}
		x.kinds[addr.Kind] = k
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
	case c.Record.Codec != handoff.CodecMsgpack, x.svc.Images.Peer(x.to).Restarts(addr.Kind),
		c.Parked && x.converts[addr.Kind]: // this node would have to convert it but cannot read it; the target still might
		k.Skipped++

		return out, false, nil
	}

	out = rehearsed{process: addr.String(), kind: k, record: c.Sealed.Bytes, pause: c.Took, altered: failureOf(addr, c.Altered)}

	if x.converts[addr.Kind] || (x.svc.Images.Peer(x.to).Legacy() && wire.MayHaveZones(out.record)) {
		if f := x.convert(addr, &c.Record, &out); f != nil {
			x.fail(k, f)

			return out, false, nil
		}
	}

	if err := x.svc.Images.Peer(x.to).CheckSize(addr, out.record); err != nil {
		x.fail(k, failureOf(addr, err))

		return out, false, nil
	}

	if x.answers != nil {
		out.replays, err = x.answers.begin(ctx, &subject{addr: addr, record: &c.Record, sent: out.record})
	}

	return out, true, err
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
		if len(c.record) > bulk.ChunkSize && !x.svc.Images.Peer(x.to).Legacy() {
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

func (x *rehearser) answer(after string) (*RehearseResponse, error) {
	a := &RehearseResponse{After: after, Failures: x.failures, Busy: x.busy}

	for _, kind := range slices.Sorted(maps.Keys(x.kinds)) {
		t, err := x.kinds[kind].tally()
		if err != nil {
			return nil, err
		}

		a.Kinds = append(a.Kinds, t)
	}

	return a, nil
}
