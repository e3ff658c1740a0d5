package protocol

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// sized returns a request of a lane with a body of n bytes.
func sized(lane byte, n int) *record.Request {
	r := &record.Request{Client: record.ClientID{record.ClientLane, lane}, N: 1, Base: 1}
	r.Body.Bytes = make([]byte, n)

	return r
}

// refusals counts the refusals of a kind.
func refusals(list []Effect, code segue.Code) int {
	n := 0

	for _, e := range list {
		if e.Kind == EffectRefuse && e.Refusal == code {
			n++
		}
	}

	return n
}

// docs/reference/limits.md: a mailbox is limited in requests and bytes, and a request in its number of callers.
func TestMailboxIsBounded(t *testing.T) {
	p := newPair(t)
	ask := func(r *record.Request) {
		p.atSource(func(out *Effects) { p.source.Request(donor, r, 1, p.at, out) })
	}

	ask(sized(1, 1)) // runs
	ask(sized(2, 8<<20))

	if n := refusals(p.sent, segue.ErrMailboxFull.Code()); n != 0 {
		t.Errorf("%d requests of 8 MiB together were refused", n)
	}

	ask(sized(3, 1))

	if n := refusals(p.sent, segue.ErrMailboxFull.Code()); n != 1 {
		t.Errorf("one byte over 8 MiB: %d refusals, want 1", n)
	}

	for range maxWaiters - 1 {
		ask(sized(2, 8<<20)) // the same one again
	}

	if n := refusals(p.sent, segue.ErrRetry.Code()); n != 0 {
		t.Errorf("%d of %d askers were refused", n, maxWaiters)
	}

	ask(sized(2, 8<<20))

	if n := refusals(p.sent, segue.ErrRetry.Code()); n != 1 {
		t.Errorf("asker %d: %d refusals, want 1", maxWaiters+1, n)
	}

	p = newPair(t)
	for i := range 1025 { // one runs, 1024 wait
		r := sized(byte(i), 0)
		r.Client[2] = byte(i >> 8)
		ask(r)
	}

	if n := refusals(p.sent, segue.ErrMailboxFull.Code()); n != 0 {
		t.Errorf("%d of 1024 waiting requests were refused", n)
	}

	r := sized(255, 0)
	r.Client[2] = 255
	ask(r)

	if n := refusals(p.sent, segue.ErrMailboxFull.Code()); n != 1 {
		t.Errorf("a request over 1024: %d refusals, want 1", n)
	}
}

// docs/reference/limits.md: a full stream takes on no more, on either side.
func TestFullStreamTakesNoMore(t *testing.T) {
	p := newPair(t)
	p.request(1, 1)
	p.ranAtSource(Ran{Exists: true})
	p.open()
	p.flip()

	full := p.at
	full.Full = true

	p.atSource(func(out *Effects) { p.source.Request(donor, sized(9, 1), 9, full, out) })

	if n := refusals(p.sent, segue.ErrMailboxFull.Code()); n != 1 {
		t.Errorf("a request that would be forwarded: %d refusals, want 1", n)
	}

	p.request(2, 2)

	p.at.Full = true
	p.carry()

	if len(p.given) != 0 {
		t.Errorf("the target does %d things although its stream is full", len(p.given))
	}

	p.at.Full = false
	p.atTarget(func(out *Effects) { p.target.Drained(p.at, out) })
	p.ranAtTarget(Ran{Exists: true, Record: encode(nil, 2)})
	p.carry()

	if e := p.take(&p.sent, EffectReply); e.Ticket != 1 {
		t.Errorf("the first reply is to %d", e.Ticket)
	}

	if e := p.take(&p.sent, EffectReply); e.Ticket != 2 {
		t.Errorf("the second reply is to %d", e.Ticket)
	}
}
