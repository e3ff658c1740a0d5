package host

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/statejson"
	"github.com/segue-cluster/segue/node/internal/bulk"
	"github.com/segue-cluster/segue/node/internal/image"
)

// maxDescribed limits the timers and the messages in a [Description].
const maxDescribed = 100

// These types are wire.
type (
	// DescribeQuery is the body of a [handoff.MessageDescribe].
	DescribeQuery struct {
		Preview *Repair `msgpack:"p"` // check it, and reply with its changes in place of the state
	}
	// Description is what an operator sees of a process.
	Description struct {
		Condition   image.Condition    `msgpack:"c"`
		Reason      string             `msgpack:"r"` // why there is no state to show
		Ver         uint64             `msgpack:"v"`
		Schema      uint32             `msgpack:"s"`
		Bytes       int                `msgpack:"b"` // of the encoded state
		Tag         string             `msgpack:"e"` // empty if a live state cannot be shown
		State       Payload            `msgpack:"j"`
		Queue       int                `msgpack:"q"`
		Timers      []DescribedTimer   `msgpack:"t"` // the earliest
		TimerCount  int                `msgpack:"tn"`
		Outbox      []DescribedMessage `msgpack:"o"` // the oldest
		OutboxCount int                `msgpack:"on"`
		DeadLetters int                `msgpack:"d"`
		Changes     []statejson.Change `msgpack:"x"`
		ChangeCount int                `msgpack:"xn"`
	}
	// DescribedTimer is a timer without the content of its message.
	DescribedTimer struct {
		ID      string        `msgpack:"i"`
		Message string        `msgpack:"m"`
		Due     time.Duration `msgpack:"d"` // negative if it is overdue
		Period  time.Duration `msgpack:"p"`
	}
	// DescribedMessage is an undelivered message without its content.
	DescribedMessage struct {
		To      string `msgpack:"t"`
		Message string `msgpack:"m"`
		Bytes   int    `msgpack:"b"`
	}
	// Payload is JSON on its way between nodes.
	Payload struct {
		Inline []byte    `msgpack:"i"`
		Offer  *bulk.Ref `msgpack:"o"` // replaces more than [MaxInline] bytes
	}
)

// Payload prepares JSON for another node. It can be read once.
func (h *Host) Payload(b []byte) Payload {
	if len(b) > MaxInline {
		return Payload{Offer: h.Offers.Add(h.self.Node, b)}
	}

	return Payload{Inline: b}
}

// describe runs the turn of a [handoff.MessageDescribe].
func (h *Host) describe(p *process, e *handoff.Effect, q *DescribeQuery) handoff.Ran {
	var d Description

	err := p.isolate(func() (err error) {
		s := h.see(p)
		d = Description{Condition: s.condition, Reason: s.reason, Ver: e.Ver, Tag: s.tag}

		switch {
		case q.Preview != nil:
			_, d.Changes, d.ChangeCount, err = h.checkRepair(p, &s, q.Preview)
		case !p.Remains():
			err = notFound(p.Addr)
		default:
			d.State, d.Queue = h.Payload(s.view.JSON), h.driver.Queued(p.shard, p.Addr)
			d.measure(p)
			d.listMessages(p, h.now())
		}

		return err
	})
	if err != nil {
		return skip(err)
	}

	res := answer(e, &d)
	res.Noop = true

	return res
}

// A sight is the state of a process as an operator sees it.
type sight struct {
	condition image.Condition
	reason    string
	view      *statejson.View
	// tag changes with the condition and with every visible part of the state. It omits masked
	// fields, whose values could be guessed from a hash.
	tag string
}

// see loads a process and renders its state.
func (h *Host) see(p *process) sight {
	unreadable := h.load(p)
	h.noteParked(p)

	s := sight{condition: p.Condition(), view: &statejson.View{}}
	content, version := []byte(nil), uint32(0)

	switch {
	case unreadable != nil:
		s.condition, s.reason = image.Parked, "this release cannot read it: "+p.disclose(unreadable.Error())
	case s.condition == image.Parked:
		s.reason = "this release does not define its kind"
	case s.condition == image.Poisoned:
		s.reason = "a panic discarded its state: " + p.disclose(p.panicText())
	case s.condition == image.Live:
		view, err := statejson.Show(p.State)
		if err != nil {
			s.reason = "the state cannot be shown: " + err.Error()

			return s
		}

		s.view, content, version = view, view.JSON, uint32(p.kind.State.Head())
	}

	sum := sha256.Sum256(fmt.Appendf(nil, "%q %d %d %x", p.Addr, s.condition, version, sha256.Sum256(content)))
	s.tag = fmt.Sprintf("%x", sum[:12])

	return s
}

// masks reports whether the state has masked fields.
func (p *process) masks() bool { return p.kind != nil && statejson.Masks(p.kind.StateType) }

const withheldText = "the text is withheld, because it may quote masked fields"

// disclose returns text of the service, unless that may quote masked fields.
func (p *process) disclose(text string) string {
	if p.masks() {
		return withheldText
	}

	return wire.Clip(text, MaxDeadReason)
}

// isolate runs f, which calls functions of the service, so that a panic leaves the process intact.
func (p *process) isolate(f func() error) error {
	var result error

	if err := image.Isolate(func() error {
		result = f()

		return nil
	}); err != nil {
		return errors.New("a function of the kind failed: " + p.disclose(err.Error()))
	}

	return result
}

// measure sets the version and size of the state.
func (d *Description) measure(p *process) {
	if r := p.Undecoded(); r != nil {
		d.Schema, d.Bytes = r.Schema, len(r.State)
	}

	if p.State == nil {
		return
	}

	d.Schema = uint32(p.kind.State.Head())

	if err := p.checkState(wire.MaxState); err != nil {
		d.Reason = cmp.Or(d.Reason, "the state cannot be encoded: "+p.disclose(err.Error()))
	} else if d.Tag == "" { // encoding it would stall the process
		d.Bytes, _ = wire.Weigh(p.State, sizeSamples)
	} else if b, err := p.kind.State.Encode(p.State); err == nil {
		d.Bytes = len(b)
	}
}

// listMessages sets the timers, the outbox and the dead letters.
func (d *Description) listMessages(p *process, now int64) {
	outbox := p.Outbox()
	for _, o := range outbox[:min(len(outbox), maxDescribed)] {
		d.Outbox = append(d.Outbox, DescribedMessage{To: o.To, Message: o.Request.Body.Name, Bytes: len(o.Request.Body.Bytes)})
	}

	dead, _ := DecodeDeadLetters(p.DeadLetters()) // their listing reports a failure
	d.OutboxCount, d.DeadLetters = len(outbox), len(dead)

	p.mu.Lock()
	defer p.mu.Unlock()

	for id, t := range p.timers {
		d.Timers = append(d.Timers, DescribedTimer{ID: id, Message: t.body.Name, Due: time.Duration(t.due - now), Period: p.periodOf(id)})
	}

	slices.SortFunc(d.Timers, func(a, b DescribedTimer) int { return cmp.Or(cmp.Compare(a.Due, b.Due), cmp.Compare(a.ID, b.ID)) })
	d.TimerCount, d.Timers = len(d.Timers), d.Timers[:min(len(d.Timers), maxDescribed)]
}

// DecodeDescription decodes the reply to a [handoff.MessageDescribe].
func DecodeDescription(b []byte) (*Description, error) {
	d := new(Description)
	if err := wire.UnmarshalOpen(b, d, wire.Limits{Bytes: wire.MaxPayload, Depth: 8, AnyText: true}); err != nil {
		return nil, fmt.Errorf("decode the description: %w: %w", segue.ErrInternal, err)
	}

	return d, nil
}
