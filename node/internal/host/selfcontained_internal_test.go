package host

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
)

// Earlier versions of Segue passed on the last delta of a process in place of its record.
func TestDeltaWithoutItsBaseIsRefused(t *testing.T) {
	t.Parallel()

	type book struct{ Entries section.Map[int64, int64] }

	kind := testKind(schema.MustDefine[book]("book", 1))
	h := New([]*Kind{&kind}, nil, func() int64 { return 1 }, slog.New(slog.DiscardHandler))
	addr := segue.Address{Kind: "book", Key: "1"}

	state := new(book)
	state.Entries.Set(1, 1)

	owner, turn := &process{addr: addr, kind: &kind, state: state}, &handoff.Effect{Ver: 1}
	kind.layout.Follow(state, false)
	state.Entries.Set(2, 2)

	delta, err := h.sealTurn(owner, state, turn, handoff.Peer{})
	if err != nil {
		t.Fatal(err)
	}

	if err := h.load(&process{addr: addr, kind: &kind, sealed: &delta}); !errors.Is(err, errNoBase) {
		t.Errorf("loading a delta as a record = %v, want %v", err, errNoBase)
	}

	mirror := &process{addr: addr, kind: &kind, large: &large{in: &inbound{}}}
	h.takeOne(mirror, mirror.large.in, &inboundItem{record: delta})

	if _, err := h.seal(mirror, opaquePeer(), 2, nil); !errors.Is(err, errNoBase) {
		t.Errorf("passing on a delta that was merged into nothing = %v, want %v", err, errNoBase)
	}
}
