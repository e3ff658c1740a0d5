package api

import (
	"context"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/text/scrub"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/statejson"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

var conditions = map[image.Condition]admin.Condition{
	image.Live: admin.ConditionLive, image.Ended: admin.ConditionEnded, image.Lost: admin.ConditionEnded,
	image.Poisoned: admin.ConditionPoisoned, image.Parked: admin.ConditionParked, image.Staged: admin.ConditionStaged,
}

// GetProcess implements [httpapi.AdminBackend].
func (b *Backend) GetProcess(ctx context.Context, process segue.Address) (admin.ProcessDetail, error) {
	process, _ = b.Names.Canonical(process)

	d, err := b.describe(ctx, process, &operator.DescribeQuery{})
	if err != nil {
		return admin.ProcessDetail{}, err
	}

	state, err := b.fetchState(ctx, d.State.Inline, d.State.Offer, responseCopies)
	if err != nil {
		return admin.ProcessDetail{}, fmt.Errorf("fetch the state of %s: %w", process, err)
	}

	at, _ := b.Place(process)
	detail := admin.ProcessDetail{
		Process: process.String(), Condition: conditions[d.Condition], Reason: d.Reason, ETag: d.Tag,
		Version: d.Ver, SchemaVersion: d.Schema, Bytes: d.Bytes,
		Shard: at.Shard, Owner: at.Owner.Owner, Release: at.Release, Mirror: at.Mirror, Quarantine: at.Quarantine,
		Queue: d.Queue, TimerCount: d.TimerCount, OutboxCount: d.OutboxCount, DeadLetters: d.DeadLetters, State: state,
	}

	for _, t := range d.Timers {
		detail.Timers = append(detail.Timers, admin.Timer{
			ID:       t.ID,
			Message:  t.Message,
			DueMS:    t.Due.Milliseconds(),
			PeriodMS: t.Period.Milliseconds(),
		})
	}

	for _, m := range d.Outbox {
		detail.Outbox = append(detail.Outbox, admin.OutboxMessage(m))
	}

	return detail, nil
}

// The memory that a fetched state needs, as a multiple of its size.
const (
	responseCopies = 4  // to be sent as JSON
	captureCopies  = 16 // to be decoded and redacted
)

// fetchState returns a state that is either inline or offered for download by another node. It first reserves
// copies times the state's size from the request's memory budget.
func (b *Backend) fetchState(ctx context.Context, inline []byte, offer *bulk.Ref, copies int) ([]byte, error) {
	size := len(inline)
	if offer != nil {
		size = offer.Size
	}

	err := membudget.Of(ctx).Take(copies * size)
	if err == nil {
		return peer.Fetch(ctx, b.Peers, inline, offer)
	}

	if offer != nil { // a request for the end offset frees the offer; if the request fails, the offer expires
		_, _ = peer.OpChunk.Ask(ctx, b.Peers, offer.Node, &bulk.Request{ID: offer.ID, Offset: size})
	}

	return nil, err
}

// PutProcess implements [httpapi.AdminBackend].
func (b *Backend) PutProcess(ctx context.Context, process segue.Address, r admin.PutRequest) (admin.PutResult, error) {
	return b.edit(ctx, process, r.State, operator.Repair{Schema: r.SchemaVersion, Tag: r.ETag, Force: r.Force, DryRun: r.DryRun})
}

// PatchProcess implements [httpapi.AdminBackend].
func (b *Backend) PatchProcess(ctx context.Context, process segue.Address, r admin.PatchRequest) (admin.PutResult, error) {
	return b.edit(ctx, process, r.Patch, operator.Repair{Patch: true, Tag: r.ETag, DryRun: r.DryRun})
}

// edit replaces or patches the state of a process. It first previews the changes in a read-only turn, because the
// reply of a write is cached for retries, and the list of changes could be too large for that. The write checks
// the etag again, in case the state has changed since the preview.
func (b *Backend) edit(ctx context.Context, process segue.Address, state []byte, r operator.Repair) (admin.PutResult, error) {
	process, _ = b.Names.Canonical(process)
	res := admin.PutResult{Process: process.String(), DryRun: r.DryRun, Before: admin.ConditionEnded}

	repair := func() *operator.Repair {
		r.State = b.Operator.Payload(state)

		return &r
	}

	d, err := b.describe(ctx, process, &operator.DescribeQuery{Preview: repair()})

	switch {
	case !r.Patch && errors.Is(err, segue.ErrNotFound): // no preview for a missing process, but the write can create it
	case err != nil:
		return res, err
	default:
		res.Before, res.ChangeCount = conditions[d.Condition], d.ChangeCount
		for _, c := range d.Changes {
			res.Changes = append(res.Changes, admin.StateChange(c))
		}

		if r.DryRun {
			return res, nil
		}
	}

	err = b.repair(ctx, process, repair())
	if r.DryRun && errors.Is(err, segue.ErrNotFound) {
		return res, nil
	}

	return res, err
}

func (b *Backend) describe(ctx context.Context, process segue.Address, query *operator.DescribeQuery) (*operator.Description, error) {
	body, err := wire.Marshal(query)
	if err != nil {
		return nil, fmt.Errorf("encode the request: %w", err)
	}

	q := b.Router.Acquire()
	defer b.Router.Release(q)

	q.Addr = process
	q.ReadOnly = true
	q.Body = handoff.Body{Name: handoff.MessageDescribe, Codec: handoff.CodecMsgpack, Bytes: body}

	if err := b.Router.Call(ctx, q); err != nil {
		return nil, explainRepair(err)
	}

	return operator.DecodeDescription(q.Outcome.Reply.Body.Bytes)
}

// repair sends r to a process. If the process is quarantined, repair then lets it return to its home shard.
func (b *Backend) repair(ctx context.Context, process segue.Address, r *operator.Repair) error {
	body, err := wire.Marshal(r)
	if err != nil {
		return fmt.Errorf("encode the request: %w", err)
	}

	if _, err := b.Router.Write(ctx, process, handoff.MessageRepair, body); err != nil {
		return explainRepair(err)
	}

	if at, _ := b.Place(process); at.Quarantine == nil {
		return nil
	}

	if _, err := b.endQuarantine(ctx, process); err != nil {
		return fmt.Errorf(`%s was changed, but is still quarantined; run "segue processes retry": %w`, process, err)
	}

	return nil
}

// explainRepair adds advice to the error of a describe or repair request.
func explainRepair(err error) error {
	if errors.Is(err, segue.ErrProcessLost) && !errors.Is(err, segue.ErrOutcomeUnknown) {
		return fmt.Errorf(`%w; "segue restore" or "segue processes reset" recreates it`, err)
	}

	return err
}

// CallProcess implements [httpapi.AdminBackend]. It needs the type of the reply, to mask its fields.
func (b *Backend) CallProcess(ctx context.Context, process segue.Address, r admin.CallRequest) (admin.CallResult, error) {
	process, k := b.Names.Canonical(process)
	if k == nil {
		return admin.CallResult{}, fmt.Errorf("node %s does not define kind %q; use the admin address of a node that does: %w",
			b.Name, process.Kind, segue.ErrUnknownKind)
	}

	h, err := k.HandlerNamed(r.Message)
	if err != nil {
		return admin.CallResult{}, err
	}

	res, err := b.Caller.Call(ctx, process, r.Message, r.Body, r.RequestID, httpapi.Form{})
	if err != nil {
		return admin.CallResult{}, withoutPanicText(k, process, err)
	}

	if res.Body != nil && statejson.Masks(h.ReplyType) {
		res.Body, err = maskReply(h, res.Body)
		if err != nil {
			return admin.CallResult{}, router.ReplyFailed(h.Query,
				fmt.Errorf("the message ran, but its reply cannot be shown with its fields masked: %w", segue.ErrInternal))
		}
	}

	return admin.CallResult{Owner: res.Owner, Reply: res.Body}, nil
}

// withoutPanicText replaces the text of a panic, an invariant or a decoding failure if it may quote masked fields.
func withoutPanicText(k *kind.Kind, process segue.Address, err error) error {
	if !statejson.Masks(k.StateType) {
		return err
	}

	if !errors.Is(err, segue.ErrPoisoned) {
		if text := scrub.Causes.Text(err.Error()); text != err.Error() {
			return segue.FromCode(segue.CodeOf(err), text)
		}

		return err
	}

	if wiretext.IsParked(err.Error()) {
		return segue.FromCode(segue.ErrPoisoned.Code(), wiretext.Parked(process)+`see "segue processes get"; `+wiretext.ParkedAdvice)
	}

	return fmt.Errorf(`%s: a handler panicked, or the state is unreadable; see "segue processes get" and the owner's log: %w`,
		process, segue.ErrPoisoned)
}

func maskReply(h *kind.Handler, reply []byte) ([]byte, error) {
	v, err := h.Reply.DecodeJSON(reply)
	if err != nil {
		return nil, err
	}

	view, err := statejson.Show(v)
	if err != nil {
		return nil, err
	}

	return view.JSON, nil
}
