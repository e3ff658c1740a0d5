package protocol

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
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

func exampleMembers(tb testing.TB) []byte {
	tb.Helper()

	p := Packing{Processes: []Packable{{ver: 7}, {ver: 300}}}
	if err := errors.Join(
		p.Add(0, Contents{State: []byte{0x80}, Residue: []byte{1, 2}}, exampleTable(), codecNow),
		p.Add(1, Contents{State: []byte{0x81, 0xa1, 'a', 1}}, nil, codecNow),
	); err != nil {
		tb.Fatal(err)
	}

	return p.data
}

// exampleFrames has every kind of frame but the greetings, as it is decoded.
func exampleFrames(tb testing.TB) []Frame {
	tb.Helper()

	donor := segue.Address{Kind: "donor", Key: "a/b"}
	record := exampleSealed(tb)
	unhashed := Sealed{Ver: 7, Bytes: record.Bytes, At: codecNow}
	record.At = codecNow
	traced := exampleRequest()
	traced.Trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
	change := Sealed{Ver: 7, Bytes: []byte{4, 5}, At: codecNow, Base: 6}
	reply := Reply{Body: Body{Name: "donate", Codec: CodecMsgpack, Bytes: []byte{1}}}
	frames := []Frame{
		{Kind: FrameRoster, Names: []string{"donor/1", "donor/2"}, More: true},
		{Kind: FrameFlip, Process: donor, Ver: 7, Record: record, Exists: true, Table: NewTable(exampleTable())},
		{Kind: FrameActive, Process: donor, Ver: 7, Hash: record.Hash},
		{Kind: FrameNack, Process: donor, Detail: "no step back"},
		{Kind: FrameForward, Process: donor, Call: 12, Request: exampleRequest()},
		{Kind: FrameForward, Process: donor, Call: 12, Request: traced},
		{
			Kind: FrameResult, Process: donor, Call: 12, Request: Request{Client: ClientID{ClientLane, 4}, N: 3}, Ver: 7, Exists: true,
			Reply: reply, Record: unhashed, At: codecNow,
		},
		{Kind: FrameFinal, Process: donor, Call: 12, Ver: 7, Reply: reply, Token: Token{3, 5}, Refusal: "not_owner", Detail: "elsewhere"},
		{Kind: FrameDeath, Process: donor, Ver: 8},
		{Kind: FrameBirth, Process: donor},
		{Kind: FrameClose},
		{
			Kind: FrameMirror, Process: donor, Request: Request{Client: ClientID{ClientLane, 4}, N: 3}, Ver: 7, Exists: true,
			Reply: reply, Record: unhashed, At: codecNow,
		},
		{Kind: FrameConfirm, Process: donor, Ver: 7},
		{Kind: FrameSwapBack, Process: donor, Ver: 7},
		{Kind: FramePiece, Process: donor, Record: Sealed{Bytes: []byte{1, 2, 3}}},
		{Kind: FrameCredit, Process: donor},
		{
			Kind: FrameBlock, Record: Sealed{Bytes: exampleMembers(tb), At: codecNow},
			Block: &Block{ID: 2, Kind: "donor", Schema: 3, Fingerprint: [8]byte{1, 2}, Keys: []string{"1", "a/b"}},
		},
		{Kind: FrameChecked, Block: &Block{ID: 2, Except: []uint32{1}}, Hash: record.Hash},
		{Kind: FrameTake, Block: &Block{ID: 2, Except: []uint32{0, 1}}},
		{Kind: FrameTaken, Block: &Block{ID: 2}},
		{
			Kind: FrameResult, Process: donor, Call: 12, Request: Request{Client: ClientID{ClientLane, 4}, N: 3}, Ver: 7, Exists: true,
			Reply: reply, Record: change, At: codecNow,
		},
		{
			Kind: FrameMirror, Process: donor, Request: Request{Client: ClientID{ClientLane, 4}, N: 3}, Ver: 7, Exists: true,
			Reply: reply, Record: change, At: codecNow,
		},
	}

	for i := range frames {
		frames[i].Session, frames[i].Shard = 5, 7
	}

	return frames
}

// docs/internals/wire.md: the frames of a session are what they were, and
// are read as they were written.
func TestFramesAreGolden(t *testing.T) {
	for _, want := range exampleFrames(t) {
		b, err := AppendFrame(nil, &want)
		if err != nil {
			t.Errorf("appendFrame(%s) = %v", want.Kind, err)

			continue
		}

		if want.Kind != FrameRoster { // more parts follow only a long one
			name := want.Kind.String()

			switch {
			case want.Record.Base != 0:
				name += "-change"
			case want.Request.Trace != "":
				name += "-traced"
			}

			wiretest.Golden(t, name, b)
		}

		typ, payload, err := wire.NewReader(bytes.NewReader(b)).Next()
		if err != nil {
			t.Fatal(err)
		}

		got, err := DecodeFrame(typ, payload, codecNow)
		if err != nil {
			t.Errorf("decodeFrame(%s) = %v", want.Kind, err)
		}

		want.More, got.Record.Opened = false, nil
		if diff := cmp.Diff(want, got, cmp.AllowUnexported(Table{}, usage{})); diff != "" {
			t.Errorf("%s is not read as it was written:\n%s", want.Kind, diff)
		}
	}

	for name, f := range map[string]struct {
		typ  wire.FrameType
		body any
	}{
		"hello": {wire.Hello, &HelloBody{
			Session: 5, Shards: []segue.ShardID{7, 9}, Index: 11, FromInc: 2, ToInc: 3, Manifest: []byte{1},
		}},
		"welcome": {wire.Welcome, &WelcomeBody{Session: 5, Shards: []segue.ShardID{7}, Index: 12, Manifest: []byte{2}, Refused: "no"}},
		"roster":  {wire.Roster, &rosterBody{5, 7, []string{"donor/1", "donor/2"}, true}},
		"ping":    {wire.Ping, &PingBody{Received: 70000}},
		"resume":  {wire.Resume, &ResumeBody{Session: 5, Received: 70000, Refused: "no"}},
	} {
		b, err := AppendBody(nil, f.typ, f.body)
		if err != nil {
			t.Fatal(err)
		}

		wiretest.Golden(t, name, b)
	}
}

// The memory of a payload is used for the next frame.
func TestFramesKeepNothingOfTheirPayload(t *testing.T) {
	for _, want := range exampleFrames(t) {
		for name, reply := range map[string]int{"small": 1, "large": 10_000} {
			want.Reply.Body.Bytes = bytes.Repeat([]byte{1}, reply) // or the record is most of it
			if want.Kind != FrameResult && want.Kind != FrameMirror && want.Kind != FrameFinal {
				want.Reply = Reply{}
			}

			b, err := AppendFrame(nil, &want)
			if err != nil {
				t.Fatal(err)
			}

			typ, payload, err := wire.NewReader(bytes.NewReader(b)).Next()
			if err != nil {
				t.Fatal(err)
			}

			got, err := DecodeFrame(typ, payload, codecNow)
			if err != nil {
				t.Fatal(err)
			}

			for i := range payload {
				payload[i] = 0xdb
			}

			want.More, got.Record.Opened = false, nil
			if diff := cmp.Diff(want, got, cmp.AllowUnexported(Table{}, usage{})); diff != "" {
				t.Errorf("%s with a %s reply changed with its payload:\n%s", want.Kind, name, diff)
			}
		}
	}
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

// A roster over the limit of a frame is sent in parts.
func TestLongRosterHasParts(t *testing.T) {
	f := Frame{Kind: FrameRoster, Session: 5, Shard: 7}
	for i := range 2*maxRosterPart + 1 {
		f.Names = append(f.Names, fmt.Sprintf("donor/%s%d", strings.Repeat("x", 500), i))
	}

	b, err := AppendFrame(nil, &f)
	if err != nil {
		t.Fatal(err)
	}

	r := wire.NewReader(bytes.NewReader(b))

	var names []string

	for part := 1; ; part++ {
		typ, payload, err := r.Next()
		if err != nil {
			t.Fatal(err)
		}

		got, err := DecodeFrame(typ, payload, 0)
		if err != nil {
			t.Fatal(err)
		}

		names = append(names, got.Names...)

		if got.More != (part < 3) {
			t.Errorf("part %d: more = %v", part, got.More)
		}

		if !got.More {
			break
		}
	}

	if diff := cmp.Diff(f.Names, names); diff != "" {
		t.Errorf("names:\n%s", diff)
	}
}

// What does not belong on a session's stream, or is not well-formed, is refused.
func TestHostileFrames(t *testing.T) {
	encode := func(v any) []byte {
		b, err := wire.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}

		return b
	}

	for name, f := range map[string]struct {
		typ     wire.FrameType
		payload []byte
	}{
		"nothing":              {wire.Flip, nil},
		"garbage":              {wire.Flip, []byte("\xc1\xc1")},
		"another greeting":     {wire.Hello, encode(&HelloBody{})},
		"a call":               {wire.Call, encode(&closeBody{})},
		"of a later protocol":  {wire.Resume, encode(&closeBody{})},
		"an unknown field":     {wire.Close, encode(map[string]int{"s": 1, "h": 2, "z": 3})},
		"a name too few":       {wire.Active, encode(&activeBody{Session: 5})},
		"a name too strange":   {wire.Nack, encode(&nackBody{Process: "Donor/\x00"})},
		"a record of nothing":  {wire.Flip, encode(&flipBody{Process: "donor/1"})},
		"a record of garbage":  {wire.Flip, encode(&flipBody{Process: "donor/1", Record: []byte{0x81}})},
		"a long array":         {wire.Roster, []byte("\x84\xa1s\x01\xa1h\x01\xa1m\xc2\xa1n\xdd\xff\xff\xff\xff")},
		"an update of nothing": {wire.Mir, encode(&mirrorBody{Process: "donor/1"})},
		"a truncated member":   {wire.Block, encode(&blockBody{Kind: "donor", Keys: []string{"1"}, Members: []byte{1, 9, 0, 0}})},
		"a member too many":    {wire.Block, encode(&blockBody{Kind: "donor", Members: []byte{1, 0, 0, 0}})},
		"a member without key": {wire.Block, encode(&blockBody{Kind: "donor", Keys: []string{""}, Members: []byte{1, 0, 0, 0}})},
		"something behind":     {wire.Close, append(encode(&closeBody{}), 0)},
	} {
		if got, err := DecodeFrame(f.typ, f.payload, 0); err == nil {
			t.Errorf("%s: decodeFrame = %+v, want an error", name, got)
		}
	}
}

// docs/reference/limits.md: a record over the limit is not made.
func TestRecordLimit(t *testing.T) {
	r := Record{Kind: "campaign", Codec: CodecMsgpack}

	small, err := r.Seal(nil, 0)
	if err != nil {
		t.Fatal(err)
	}

	room := MaxRecord - len(small.Bytes) - 4 // the head of the state grows by 4 bytes
	r.State = make([]byte, room)

	full, err := r.Seal(nil, 0)
	if err != nil || len(full.Bytes) != MaxRecord {
		t.Fatalf("Seal of %d bytes = %d, %v, want %d", room, len(full.Bytes), err, MaxRecord)
	}

	if _, _, err := full.Open(0); err != nil {
		t.Errorf("Open of the largest record: %v", err)
	}

	r.State = make([]byte, room+1)
	if _, err := r.Seal(nil, 0); !errors.Is(err, segue.ErrTooLarge) {
		t.Errorf("Seal of a byte more = %v, want %v", err, segue.ErrTooLarge)
	}

	b, err := AppendFrame(nil, &Frame{Kind: FrameFlip, Process: donor, Record: full})
	if err != nil {
		t.Fatal(err)
	}

	typ, payload, err := wire.NewReader(bytes.NewReader(b)).Next()
	if err != nil {
		t.Fatal(err)
	}

	if got, err := DecodeFrame(typ, payload, 0); err != nil || !bytes.Equal(got.Record.Bytes, full.Bytes) {
		t.Errorf("the largest record does not fit into FLIP: %v", err)
	}
}

// FuzzFrame: any payload of any type is a frame or an error, in memory bounded
// by its length, and a frame is written as it was read.
func FuzzFrame(f *testing.F) {
	for _, x := range exampleFrames(f) {
		b, err := AppendFrame(nil, &x)
		if err != nil {
			f.Fatal(err)
		}

		f.Add(b[3], b[wire.HeaderSize:])
	}

	f.Fuzz(func(t *testing.T, typ byte, payload []byte) {
		var (
			first Frame
			err   error
		)

		bounded(t, len(payload), func() { first, err = DecodeFrame(wire.FrameType(typ), payload, codecNow) })

		if err != nil {
			return
		}

		b, err := AppendFrame(nil, &first)
		if err != nil {
			t.Fatalf("appendFrame(%+v) = %v", first, err)
		}

		again, p, err := wire.NewReader(bytes.NewReader(b)).Next()
		if err != nil || again != wire.FrameType(typ) {
			t.Fatalf("a frame of %d came back as %s, %v", typ, again, err)
		}

		second, err := DecodeFrame(again, p, codecNow)
		if err != nil {
			t.Fatalf("decodeFrame of what was written = %v", err)
		}

		if first.Kind == FrameRoster || first.Kind == FrameNack || first.Kind == FrameFinal { // may be split, or cut short
			return
		}

		if diff := cmp.Diff(first, second, cmp.AllowUnexported(Table{}, usage{})); diff != "" {
			t.Fatalf("not written as it was read:\n%s", diff)
		}
	})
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

		bounded(t, len(b), func() { r, table, err = Sealed{Bytes: b}.Open(codecNow) })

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

// bounded fails if f allocates much more than n bytes.
func bounded(t *testing.T, n int, f func()) {
	t.Helper()

	var before, after runtime.MemStats

	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)

	if used := after.TotalAlloc - before.TotalAlloc; used > 8<<20+64*uint64(n) {
		t.Fatalf("%d bytes took %d bytes of memory", n, used)
	}
}
