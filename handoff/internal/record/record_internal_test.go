package record

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

const codecNow = int64(time.Hour)

// exampleRecord has every field of a record.
func exampleRecord() *Record {
	body := Body{Name: "donate", Version: 2, Fingerprint: [8]byte{1, 2}, Codec: CodecJSON, Bytes: []byte(`{"cents":5}`)}

	return &Record{
		Ver: 7, Kind: "campaign", Schema: 3, Fingerprint: [8]byte{9, 8, 7}, Codec: CodecMsgpack, State: []byte{0x81, 0xa1, 't', 5},
		Residue: []byte{0xc0}, Timers: []Timer{{ID: "offer", Remaining: int64(time.Minute), Body: body}},
		Outbox: []Outgoing{{To: "donor/1", Request: exampleRequest()}}, Ext: map[string][]byte{"later": {1}},
	}
}

func exampleRequest() Request {
	return Request{
		Client: ClientID{ClientLane, 4}, N: 3, Base: 2, Age: int64(time.Second), Deadline: int64(time.Minute), Want: 1,
		Body: Body{Name: "donate", Version: 1, Fingerprint: [8]byte{5}, Codec: CodecMsgpack, Bytes: []byte{0x80}},
	}
}

func exampleTable() []Entry {
	reply := Reply{Code: "handler", Detail: "closed", Body: Body{Name: "donate", Codec: CodecNone}}

	return []Entry{
		{Client: ClientID{ClientLane, 4}, N: 2, Ver: 6, At: codecNow - int64(time.Second), Reply: reply},
		{Client: ClientID{ClientOnce, 5}, N: 1, Ver: 7, At: codecNow, Reply: Reply{Body: Body{Name: "donate", Codec: CodecJSON, Bytes: []byte("1")}}},
	}
}

func exampleSealed(tb testing.TB) Sealed {
	tb.Helper()

	s, err := exampleRecord().Seal(exampleTable(), codecNow)
	if err != nil {
		tb.Fatal(err)
	}

	return s
}

func TestRecordIsGolden(t *testing.T) {
	s := exampleSealed(t)
	wiretest.Golden(t, "record", s.Bytes)

	if s.Hash != segue.Digest(sha256.Sum256(s.Bytes)) {
		t.Errorf("Hash = %s, want that of the bytes", s.Hash)
	}

	later := codecNow + int64(time.Minute)

	r, table, err := s.Open(later)
	if err != nil {
		t.Fatal(err)
	}

	if diff := cmp.Diff(exampleRecord(), &r); diff != "" {
		t.Errorf("Open:\n%s", diff)
	}

	want := exampleTable()
	for i := range want { // by another clock, as old as it was
		want[i].At += int64(time.Minute)
	}

	if diff := cmp.Diff(want, table.Entries()); diff != "" {
		t.Errorf("the table:\n%s", diff)
	}
}

// A record with a piece is one with two fields more.
func TestRecordWithPieceIsGolden(t *testing.T) {
	r := exampleRecord()
	r.Piece, r.Pieces = []byte{1, 2}, ChainPiece(ChainPiece(segue.Digest{}, []byte{3}), []byte{4})

	s, err := r.Seal(nil, codecNow)
	if err != nil {
		t.Fatal(err)
	}

	wiretest.Golden(t, "record-piece", s.Bytes)

	if got, _, err := s.Open(codecNow); err != nil || !bytes.Equal(got.Piece, r.Piece) || got.Pieces != r.Pieces {
		t.Errorf("Open = %v, %v, want %v", got, err, r)
	}
}

// FuzzRecord: any bytes are a record or an error, in bounded memory, and one
// that was opened can be sealed and opened again.
func FuzzRecord(f *testing.F) {
	f.Add(exampleSealed(f).Bytes)
	f.Add([]byte{0x80})

	f.Fuzz(func(t *testing.T, b []byte) {
		var (
			r     Record
			table Table
			err   error
		)

		wiretest.Bounded(t, len(b), func() { r, table, err = Sealed{Bytes: b}.Open(codecNow) })

		if err != nil {
			return
		}

		s, err := r.Seal(table.Entries(), codecNow)
		if errors.Is(err, segue.ErrTooLarge) {
			return
		}

		if err != nil {
			t.Fatalf("Seal = %v", err)
		}

		if _, _, err := s.Open(codecNow); err != nil {
			t.Fatalf("Open of what was sealed = %v", err)
		}
	})
}
