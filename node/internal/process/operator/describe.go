package operator

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/statejson"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// maxDescribed limits the timers and the messages in a [Description].
const maxDescribed = 100

// sizeSamples is the number of values from which the size of a state is estimated.
const sizeSamples = 1000

// These types are part of the wire format.
type (
	// DescribeQuery is the body of a [handoff.MessageDescribe].
	DescribeQuery struct {
		Preview *Repair `msgpack:"p"` // a repair to check; the reply has its changes instead of the state
	}
	// Description is what an operator sees of a process.
	Description struct {
		Condition   image.Condition    `msgpack:"c"`
		Reason      string             `msgpack:"r"` // why no state is shown, or why the state may be inconsistent
		Ver         uint64             `msgpack:"v"`
		Schema      uint32             `msgpack:"s"`
		Bytes       int                `msgpack:"b"` // size of the encoded state
		Tag         string             `msgpack:"e"` // the state's etag; empty if a live state cannot be shown
		State       Payload            `msgpack:"j"`
		Queue       int                `msgpack:"q"`
		Timers      []DescribedTimer   `msgpack:"t"` // the earliest timers
		TimerCount  int                `msgpack:"tn"`
		Outbox      []DescribedMessage `msgpack:"o"` // the oldest messages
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
		Offer  *bulk.Ref `msgpack:"o"` // where to fetch JSON over [MaxInline] bytes; replaces Inline
	}
)

// Payload prepares JSON for another node. JSON over [MaxInline] bytes stays here, and can be fetched only once.
func (o *Service) Payload(b []byte) Payload {
	if len(b) > MaxInline {
		return Payload{Offer: o.offer(b)}
	}

	return Payload{Inline: b}
}

// describe runs the turn of a [handoff.MessageDescribe].
func (o *Service) describe(p host.Process, q *DescribeQuery) (*Description, error) {
	var d Description

	memory := &membudget.Claim{Pool: o.Memory}
	defer memory.Release()

	err := isolate(p, func() (err error) {
		s := o.see(p, memory)
		d = Description{Condition: s.condition, Reason: s.reason, Ver: p.Effect.Ver, Tag: s.tag}

		switch {
		case q.Preview != nil:
			_, d.Changes, d.ChangeCount, err = o.checkRepair(p, &s, q.Preview)
		case !p.Remains():
			err = host.NotFound(p.Addr)
		default:
			d.State, d.Queue = o.Payload(s.view.JSON), o.Driver().Queued(p.Shard(), p.Addr)
			d.measure(p, cmp.Or(s.kept, &p.Content))
			d.listMessages(p)
		}

		return err
	})

	return &d, err
}

// A shownState is the state of a process as an operator sees it.
type shownState struct {
	condition image.Condition
	reason    string
	view      *statejson.View
	unshown   error            // why there is no view of an existing state
	memory    *membudget.Claim // the turn's memory budget
	kept      *image.Content   // the state that a poisoned process had at its panic, or nil
	// tag changes with the condition and with every visible part of the state. It omits masked
	// fields, whose values could be guessed from a hash.
	tag string
}

// see loads a process and renders its state.
func (o *Service) see(p host.Process, memory *membudget.Claim) shownState {
	unreadable := p.Load()

	s := shownState{condition: p.Condition(), view: &statejson.View{}, memory: memory}
	content := []byte(nil)
	version := uint32(0)
	state := p.State

	switch {
	case unreadable != nil:
		s.condition, s.reason = image.Parked, "this release cannot read it: "+disclose(p, unreadable.Error())
	case s.condition == image.Parked:
		s.reason = "this release does not define its kind"
	case s.condition == image.Poisoned:
		s.kept, s.reason = o.halfChanged(p)
	}

	if s.kept != nil {
		state = s.kept.State
	}

	if state != nil && unreadable == nil {
		view, err := statejson.ShowWithin(state, memory)
		if err != nil {
			s.reason, s.unshown = "the state cannot be shown: "+err.Error(), err

			return s
		}

		s.view = view
		content = view.JSON
		version = uint32(p.Kind().State.Head())
	}

	sum := sha256.Sum256(fmt.Appendf(nil, "%q %d %d %x", p.Addr, s.condition, version, sha256.Sum256(content)))
	s.tag = fmt.Sprintf("%x", sum[:12])

	return s
}

// halfChanged returns the state of a poisoned process, if it has one, and describes its condition.
func (o *Service) halfChanged(p host.Process) (kept *image.Content, reason string) {
	kept, err := o.Images.HalfChanged(&p.Content)
	cause, _ := wiretext.CutStateKept(p.PanicText())
	text := disclose(p, cause)

	switch {
	case errors.Is(err, image.ErrNotKept):
		return nil, "a panic discarded its state: " + text
	case err != nil:
		return nil, "this release cannot read the state that was kept at a panic: " + disclose(p, err.Error())
	}

	return kept, "the state is as it was at a panic, and may be half changed: " + text
}

// masks reports whether the state has masked fields.
func masks(p host.Process) bool { return p.Kind() != nil && statejson.Masks(p.Kind().StateType) }

const withheldText = "the text is withheld, because it may quote masked fields"

// disclose returns an error or panic text from the service's code, or a placeholder if it may quote masked fields.
func disclose(p host.Process, text string) string {
	if masks(p) {
		return withheldText
	}

	return wire.Clip(text, host.MaxDeadReason)
}

// isolate runs f, which calls functions of the service, so that a panic leaves the process intact.
func isolate(p host.Process, f func() error) error {
	var result error

	if err := image.Isolate(func() error {
		result = f()

		return nil
	}); err != nil {
		return errors.New("a function of the kind failed: " + disclose(p, err.Error()))
	}

	return result
}

// measure sets the version and size of the state.
func (d *Description) measure(p host.Process, c *image.Content) {
	if r := p.Undecoded(); r != nil {
		d.Schema, d.Bytes = r.Schema, len(r.State)
	}

	if c.State == nil {
		return
	}

	d.Schema = uint32(p.Kind().State.Head())

	if err := c.CheckState(wire.MaxState); err != nil {
		d.Reason = cmp.Or(d.Reason, "the state cannot be encoded: "+disclose(p, err.Error()))
	} else if d.Tag == "" { // the state may be too large to show, so estimate: encoding would stall the process
		d.Bytes = wire.Weigh(c.State, sizeSamples)
	} else if b, err := p.Kind().State.Encode(c.State); err == nil {
		d.Bytes = len(b)
	}
}

// listMessages sets the timers, the outbox and the dead letters.
func (d *Description) listMessages(p host.Process) {
	outbox := p.Outbox()
	for _, o := range outbox[:min(len(outbox), maxDescribed)] {
		d.Outbox = append(d.Outbox, DescribedMessage{To: o.To, Message: o.Request.Body.Name, Bytes: len(o.Request.Body.Bytes)})
	}

	dead, _ := image.DecodeDeadLetters(p.DeadLetters()) // the command that lists dead letters reports this error
	d.OutboxCount, d.DeadLetters = len(outbox), len(dead)

	for _, t := range p.Timers() {
		d.Timers = append(d.Timers, DescribedTimer(t))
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
