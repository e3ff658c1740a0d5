package protocol

import (
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

var (
	panicked       = Ran{Refusal: segue.ErrPoisoned.Code(), Damaged: true}
	rollbackWorked = Ran{Refusal: segue.ErrNotFound.Code(), Noop: true}
)

// unrestored returns a mirrored pair whose owner has failed to roll its process back.
func unrestored(t *testing.T) *pair {
	t.Helper()

	p := matched(t)
	p.request(1, 1)
	p.ranAtSource(panicked)
	p.take(&p.sent, EffectRefuse)
	p.ranAtSource(panicked)
	p.wantNo(EffectRun)

	return p
}

func (p *pair) wantNo(kind EffectKind) {
	p.t.Helper()

	if i := slices.IndexFunc(p.sent, func(e Effect) bool { return e.Kind == kind }); i >= 0 {
		p.t.Fatalf("unexpected effect %+v", p.sent[i])
	}
}

func TestFailedRollbackRefusesCallsAndKeepsTimers(t *testing.T) {
	p := unrestored(t)
	p.request(2, 2)
	p.atSource(func(out *Effects) { p.source.Fire(donor, "due", p.at, out) })
	p.ranAtSource(panicked)

	if e := p.take(&p.sent, EffectRefuse); e.Ticket != 2 || e.Refusal != segue.ErrRetry.Code() {
		t.Errorf("ticket %d is refused with %q, want 2 and a retry", e.Ticket, e.Refusal)
	}

	p.wantNo(EffectRun)
	p.request(2, 3)
	p.ranAtSource(rollbackWorked)

	if e := p.take(&p.sent, EffectRun); e.Timer != "due" || e.Ver != 3 {
		t.Errorf("timer %q runs on version %d, want the due one on 3", e.Timer, e.Ver)
	}
}

func TestResetEndsAFailedRollback(t *testing.T) {
	p := unrestored(t)
	reset := record.Request{Client: record.ClientID{record.ClientLane, 2}, N: 1, Base: 1, Body: record.Body{Name: record.MessageReset}}
	p.atSource(func(out *Effects) { p.source.Request(donor, &reset, 2, p.at, out) })
	p.ranAtSource(Ran{Exists: true, Record: encode(nil, 4)})
	p.carry()

	if e := p.take(&p.sent, EffectReply); e.Ticket != 2 {
		t.Errorf("ticket %d is answered, want 2", e.Ticket)
	}

	p.request(2, 3)

	if e := p.take(&p.sent, EffectRun); e.Timer != "" {
		t.Errorf("timer %q runs instead of the request", e.Timer)
	}
}

func TestReloadReportsMissingAsyncWrites(t *testing.T) {
	for _, level := range []Durability{Sync, Async} {
		p := newPair(t)
		r := p.source
		r.cfg.Storage = storageAt(level, false)
		r.cfg.Storage.Shared = true
		r.disk.complete = true
		r.put(&process{addr: donor, mode: Local, ver: 3, exists: true, disk: dirty | unstorable})

		p.request(1, 1)
		p.ranAtSource(panicked)

		load := r.TakeWrites()[0]
		state := encode(nil, 2)
		state.Opened = &record.Record{Codec: record.CodecMsgpack}
		loaded := Loaded{Turn: load.Turn, Processes: []Stored{{Process: donor, Record: state}}}
		p.atSource(func(out *Effects) { r.Loaded(donor, &loaded, p.at, out) })

		if e := p.take(&p.sent, EffectRestore); !load.Reload || e.Record.Ver != 2 {
			t.Errorf("level %d: version %d is restored after %+v, want 2 after a reload", level, e.Record.Ver, load)
		}

		if level == Sync {
			p.wantNo(EffectLost)
		} else if e := p.take(&p.sent, EffectLost); !strings.Contains(e.Names[0], donor.String()) {
			t.Errorf("the loss names %q, want %s", e.Names, donor)
		}
	}
}
