package preflight

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/release/answers"
	"github.com/segue-cluster/segue/node/internal/release/replay"
)

// The bodies of [OpAnswers], which is [OpRehearse] with a comparison of behavior. They are part
// of the wire format.
type (
	// AnswersRequest asks an owner to rehearse part of a shard, and to compare behavior.
	AnswersRequest struct {
		Rehearse RehearseRequest   `msgpack:"r"`
		Values   bool              `msgpack:"v"` // include examples with values
		Messages []GivenMessage    `msgpack:"m"`
		Known    []answers.Finding `msgpack:"k"` // the findings so far, from all owners
		Census   map[string]uint64 `msgpack:"n"` // processes of the whole rehearsal, by kind
	}
	// A GivenMessage is a message that an operator supplies for replays, besides those sampled from live traffic.
	GivenMessage struct {
		Kind    string `msgpack:"k"`
		Handler string `msgpack:"h"`
		JSON    []byte `msgpack:"j"`
	}
	// AnswersResponse has the results of one time slice.
	AnswersResponse struct {
		Rehearsed RehearseResponse `msgpack:"r"`
		Tally     answers.Tally    `msgpack:"t"`
	}
)

// sliceAnswers is what the comparers of one [slice] share.
type sliceAnswers struct {
	svc    *Checker
	values bool
	given  map[*kind.Handler][]replay.Sample
	census map[string]uint64

	known answers.Tally // findings of the whole rehearsal, including tally
	tally answers.Tally

	confirmed map[fieldOf]uint64 // differences that are not in the tally yet
	repeating time.Duration      // spent in [comparer.confirm]
}

// A comparer runs the same messages in this release and another, on the copies that a [rehearser] makes in one shard.
// See docs/internals/answers.md.
type comparer struct {
	*sliceAnswers

	to      handoff.Peer
	changes answers.Changes
	other   *ReplayResponse // the other release's capabilities; nil if it cannot take part

	kinds map[string]*comparedKind
	turns map[segue.Address][]*replay.Turn // turns sampled from live traffic, and not replayed yet
}

// A subject is the copy of one process.
type subject struct {
	addr   segue.Address
	record *handoff.Record // nil if the process does not exist
	sent   []byte          // the record for the other node
}

// A comparedReplay is a replay of one message on one [subject], which both releases run.
type comparedReplay struct {
	replay.Replay

	of      *subject
	handler *comparedHandler
	origin  origin
	given   bool            // an operator supplied the message
	sent    handoff.Body    // the message for the other node
	scope   *answers.Scope  // of the effects that are compared
	here    answers.Outcome // outcome of the first run in this release

	firstSeed   uint64   // of the first run in each release
	repetitions int      // in this release, with other seeds
	bracket     *bracket // set during [comparer.runBrackets]

	skipped  string
	panics   bool // the handler panics in the other release
	differs  []*candidate
	declared []answers.Diff
	noisy    []answers.Diff
}

// OpAnswers is answered by [Checker.ServeAnswers].
const OpAnswers = peer.Op[AnswersRequest, AnswersResponse](peer.MethodAnswers)

// ServeAnswers is [Checker.ServeRehearse] with a comparison of behavior.
func (pf *Checker) ServeAnswers(ctx context.Context, q *AnswersRequest) (*AnswersResponse, error) {
	c := &sliceAnswers{
		svc: pf, values: q.Values, census: q.Census,
		known: answers.Tally{Findings: q.Known}, given: map[*kind.Handler][]replay.Sample{}, confirmed: map[fieldOf]uint64{},
	}

	for i, m := range q.Messages {
		if err := c.give(m); err != nil {
			return nil, fmt.Errorf("message %d: %s: %w", i+1, err.Error(), segue.ErrRefused)
		}
	}

	a, err := pf.rehearseSlice(ctx, &q.Rehearse, c)
	if err != nil {
		return nil, err
	}

	return &AnswersResponse{Rehearsed: *a, Tally: c.tally}, nil
}

// newComparer returns nil unless behavior is compared.
func (x *rehearser) newComparer() *comparer {
	if x.answers == nil {
		return nil
	}

	return &comparer{
		sliceAnswers: x.answers, to: x.to, other: x.other, kinds: map[string]*comparedKind{},
		changes: answers.InEffect(x.svc.Replays.Changes(), x.other.Changes),
	}
}

// enter takes the sampled turns of the processes that follow a cursor in a shard.
func (c *comparer) enter(shard segue.ShardID, after string) {
	shards := c.svc.Cluster.Shards()
	c.turns = c.svc.Replays.Turns(func(addr segue.Address) bool { return segue.ShardOf(addr, shards) == shard && follows(addr, after) })

	if after == "" {
		c.svc.budget.enter(shard)
	}
}

// give adds an operator's message to the samples.
func (c *sliceAnswers) give(m GivenMessage) error {
	k := c.svc.Names[m.Kind]
	if k == nil {
		return kind.Unknown(c.svc.Kinds, m.Kind)
	}

	h, err := k.HandlerNamed(m.Handler)
	if err != nil || h.Message == nil {
		return err
	}

	message, err := codec.DecodeBody(h.Message, &handoff.Body{Codec: handoff.CodecJSON, Bytes: m.JSON})
	if err != nil {
		return err
	}

	body, err := codec.EncodeBody(h.Name, h.Message, message)
	body.Value = nil
	c.given[h] = append(c.given[h], replay.Sample{Message: body})

	return err
}

// first runs a replay in this release. The outcome is the baseline for the other release.
func (c *comparer) first(ctx context.Context, t *comparedReplay) (err error) {
	if t.skipped == "" {
		t.skipped = c.adapt(t)
	}

	if t.skipped != "" {
		return nil
	}

	began := time.Now()
	t.scope = t.Scope(t.of.addr, t.of.record, c.svc.Catalogs.SharedWith(c.to.Node))
	t.firstSeed = rand.Uint64()
	t.Seed = t.firstSeed
	t.here, err = c.runHere(ctx, t)

	if t.origin == fromTurn {
		t.handler.replaying += time.Since(began)
	}

	switch {
	case t.here.Skipped != "":
		t.skipped = "old release: " + t.here.Skipped
	case t.here.Error == answers.Panic:
		t.skipped = "old release: it panics on a copy"
	case t.here.Error == answers.Timeout:
		t.skipped = "old release: it does not return in time"
	case t.origin == fromStart && t.here.Error == answers.Undeclared:
		t.skipped = "old release: it fails"
	}

	return err
}

// adapt prepares a replay for the other node. It returns why the replay cannot run, "" if it can.
func (c *comparer) adapt(t *comparedReplay) string {
	switch {
	case t.origin == fromTurn && t.handler.replaying > replayTime:
		return "it is too slow to replay every sampled turn"
	case len(t.Message.Bytes) > maxCompareBytes:
		return "the message is too large"
	}

	t.sent = t.Message

	if s := t.handler.message; s != nil {
		if err := s.Downgrade(&t.sent, c.svc.Images.Peer(c.to).Version(s)); err != nil {
			return "new release: it cannot express the message"
		}
	}

	return ""
}

func (c *comparer) runHere(ctx context.Context, t *comparedReplay) (answers.Outcome, error) {
	return c.svc.Replays.Try(ctx, t.of.addr, t.of.record, &t.Replay, c.svc.Images.Peer(c.to))
}

// finish runs the replays of a batch in the other release, and counts the differences.
func (c *comparer) finish(ctx context.Context, b *batch) error {
	list := b.replays
	runnable := slices.DeleteFunc(slices.Clone(list), func(t *comparedReplay) bool { return t.skipped != "" })

	outcomes, err := b.runThere(ctx, runnable)
	if err != nil {
		return err
	}

	for i, t := range runnable {
		c.judge(t, &outcomes[i])
	}

	if err := c.removeNoise(ctx, b, runnable); err != nil {
		return err
	}

	attributeToStarts(runnable)

	for len(list) > 0 {
		n := 1
		for n < len(list) && list[n].of.addr == list[0].of.addr && list[n].handler == list[0].handler {
			n++
		}

		c.count(list[:n])
		list = list[n:]
	}

	return nil
}

// judge compares the first outcome of the other release with the baseline.
func (c *comparer) judge(t *comparedReplay, there *answers.Outcome) {
	switch {
	case there.Skipped != "":
		t.skipped = "new release: " + codec.Clip(there.Skipped)

		return
	case t.handler.wire == replay.InitMessage && there.State.Failure+t.here.State.Failure != "":
		t.skipped = "the state cannot be converted before its first turn"

		return
	}

	t.panics = there.Error == answers.Panic

	for _, d := range t.compare(there) {
		if c.changes.Declare(t.handler.name, d.Field) {
			t.declared = append(t.declared, d)
		} else {
			t.differs = append(t.differs, &candidate{Diff: d})
		}
	}
}

// compare returns how an outcome differs from the baseline.
func (t *comparedReplay) compare(other *answers.Outcome) []answers.Diff {
	return t.compareWith(&t.here, other)
}

// compareWith returns how an outcome differs from one of this release. A run that was skipped shows no difference.
func (t *comparedReplay) compareWith(local, other *answers.Outcome) []answers.Diff {
	if local.Skipped != "" || other.Skipped != "" {
		return nil
	}

	return answers.Compare(t.compared(*local), t.compared(*other))
}

// compared returns the part of an outcome that is compared. That excludes the effects outside the replay's scope, and
// Segue's own timing: the presence timer, and the interval in the reply to a renewal. Those change with the grace period
// or the version of Segue, which must not block a release.
func (t *comparedReplay) compared(o answers.Outcome) *answers.Outcome {
	t.scope.Restrict(&o)
	t.scope.RestrictCancellations(&o)

	o.Timers = slices.DeleteFunc(slices.Clone(o.Timers), func(e answers.Effect) bool { return e.Target == kind.PresenceTick })

	if t.handler.wire == kind.PresenceRenewal {
		o.Reply = answers.Value{}
	}

	return &o
}

// attributeToStarts ignores the differences of a new process's first turn if Init or the loader already differs
// for that process, unless the new release panics. A release that changes Init thus has to declare only that
// change, and not its consequences in each handler.
func attributeToStarts(list []*comparedReplay) {
	changed := map[segue.Address]bool{}

	for _, t := range list {
		switch {
		case t.of.record != nil, len(t.differs)+len(t.declared) == 0:
		case t.origin == fromStart:
			changed[t.of.addr] = true
		case changed[t.of.addr] && !t.panics:
			t.differs, t.skipped = nil, "the process starts with another state"
		}
	}
}

// uncompared returns why a replay does not count as a comparison of its handler, or "" if it counts.
func (t *comparedReplay) uncompared() string {
	if t.skipped == "" && t.origin == fromMessage && t.here.Inert && len(t.differs)+len(t.declared) == 0 {
		return "no turn was sampled, and other messages change nothing"
	}

	return t.skipped
}

// count adds the replays of one handler on one process to the tally. Each field counts at most once.
func (c *comparer) count(list []*comparedReplay) {
	name, skipped := list[0].handler.name, list[0].uncompared()
	counted := map[string]bool{}

	add := func(t *comparedReplay, d answers.Diff, f answers.Finding) {
		if !counted[f.Field] {
			counted[f.Field] = true

			c.add(t, d, f)
		}
	}

	for _, t := range list {
		if t.uncompared() == "" {
			skipped = ""
		}

		for _, d := range t.differs {
			add(t, d.Diff, answers.Finding{Field: d.Field, Differs: 1})
		}

		for _, d := range t.declared {
			add(t, d, answers.Finding{Field: d.Field, Differs: 1, Declared: true})
		}
	}

	for _, t := range list {
		for _, d := range t.noisy {
			add(t, d, answers.Finding{Field: d.NoiseField(), Noisy: 1})
		}
	}

	c.tally.Cover(answers.Coverage{Handler: name, Skipped: skipped, Processes: 1})
}

// add completes a finding for one difference, and counts it.
func (c *comparer) add(t *comparedReplay, d answers.Diff, f answers.Finding) {
	f.Handler = t.handler.name

	if f.Differs > 0 {
		f.Keys = []string{t.of.addr.Key}
	}

	if f.Differs > 0 && c.values && c.tally.Finding(f.Handler, f.Field).Example == nil {
		old, next := d.Values()
		f.Example = &answers.Example{Key: t.of.addr.Key, Message: codec.Clip(t.messageText()), Old: codec.Clip(old), New: codec.Clip(next)}
	}

	c.tally.Add(&f)
	c.known.Add(&f)
}

func (t *comparedReplay) messageText() string {
	message, err := codec.DecodeBody(t.handler.message, &t.Message)
	if err != nil || message == nil {
		return "{}"
	}

	text, err := t.handler.message.EncodeJSON(message)
	if err != nil {
		return err.Error()
	}

	return string(text)
}
