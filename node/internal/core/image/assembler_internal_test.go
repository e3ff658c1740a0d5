package image

import (
	"errors"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
)

// Earlier versions of Segue passed on the last delta of a process in place of its record.
func TestDeltaWithoutItsBaseIsRefused(t *testing.T) {
	t.Parallel()

	type book struct{ Entries section.Map[int64, int64] }

	x, owner := newTestCodec(NewKind(schema.MustDefine[book]("book", 1)))

	state, changed := new(book), new(book)
	state.Entries.Set(1, 1)
	state.Entries.Set(2, 2)
	changed.Entries.Set(2, 2)
	owner.Create(state)

	delta, err := x.EncodeDelta(owner, section.Piece{State: changed, Entries: 1}, Local(), Envelope{Ver: 2})
	if err != nil {
		t.Fatal(err)
	}

	r, err := delta.Record(1)
	if err != nil {
		t.Fatal(err)
	}

	if _, _, err := x.decodeCopy(owner.Addr, r, nil); !errors.Is(err, errNoBase) {
		t.Errorf("loading a delta as a record = %v, want %v", err, errNoBase)
	}

	mirror := x.NewContent(owner.Addr)
	x.Assembler(&mirror).AddRecord(delta)
	mirror.Decode(&r)

	if _, err := x.Encode(&mirror, Opaque(), Envelope{Ver: 2}); !errors.Is(err, errNoBase) {
		t.Errorf("passing on a delta that was merged into nothing = %v, want %v", err, errNoBase)
	}
}

// A process that is parked during its chunked copy then travels as one packed record.
func TestPackedRecordSupersedesEarlierChunks(t *testing.T) {
	t.Parallel()

	type book struct{ Entries section.Map[int, []byte] }

	x, owner := newTestCodec(NewKind(schema.MustDefine[book]("book", 1)))

	state := new(book)
	for i := range 300 {
		state.Entries.Set(i, make([]byte, 4096))
	}

	owner.Create(state)

	chunked, err := x.encodeChunked(owner, Checkpoint(), Envelope{})
	if err != nil {
		t.Fatal(err)
	}

	packed, err := x.Encode(owner, Opaque(), Envelope{})
	if err != nil {
		t.Fatal(err)
	}

	r, err := packed.Root.Record(1)
	if err != nil {
		t.Fatal(err)
	}

	target := x.NewContent(owner.Addr)
	x.Assembler(&target).AddChunks(chunked.Chunks[0])
	target.Decode(&r)

	if err := target.Load(); err != nil || target.State.(*book).Entries.Len() != 300 {
		t.Errorf("Load() = %v, want all entries", err)
	}
}
