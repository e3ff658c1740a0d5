package frame

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func exampleMembers(tb testing.TB, entries []record.Entry) []byte {
	tb.Helper()

	table, err := new(record.TableEncoder).Encode(entries, codecNow)
	if err != nil {
		tb.Fatal(err)
	}

	first := Member{Ver: 7, State: []byte{0x80}, Residue: []byte{1, 2}, Table: table}
	second := Member{Ver: 300, State: []byte{0x81, 0xa1, 'a', 1}}

	return second.Append(first.Append(nil))
}

const codecNow = int64(time.Hour)

var allFields = cmp.Exporter(func(reflect.Type) bool { return true })

// goldenRecord returns the example of package record, which has every field.
func goldenRecord(tb testing.TB) record.Sealed {
	tb.Helper()

	text, err := os.ReadFile("../record/testdata/golden/record.hex")
	if err != nil {
		tb.Fatal(err)
	}

	b, err := hex.DecodeString(strings.Join(strings.Fields(string(text)), ""))
	if err != nil {
		tb.Fatal(err)
	}

	return record.Sealed{Ver: 7, Bytes: b, Hash: sha256.Sum256(b)}
}

// exampleFrames has every kind of frame but the greetings, as it is decoded.
func exampleFrames(tb testing.TB) []Frame {
	tb.Helper()

	donor := segue.Address{Kind: "donor", Key: "a/b"}
	sealed := goldenRecord(tb)

	opened, table, err := sealed.Open(codecNow)
	if err != nil {
		tb.Fatal(err)
	}

	request := opened.Outbox[0].Request
	unhashed := record.Sealed{Ver: 7, Bytes: sealed.Bytes, At: codecNow}
	sealed.At = codecNow
	traced := request
	traced.Trace = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
	change := record.Sealed{Ver: 7, Bytes: []byte{4, 5}, At: codecNow, Base: 6}
	reply := record.Reply{Body: record.Body{Name: "donate", Codec: record.CodecMsgpack, Bytes: []byte{1}}}

	var versions coverage.Versions

	versions.Add(donor, 7)

	frames := []Frame{
		{Kind: KindRoster, Names: []string{"donor/1", "donor/2"}, More: true},
		{Kind: KindFlip, Process: donor, Ver: 7, Record: sealed, Exists: true, Table: table},
		{Kind: KindActive, Process: donor, Ver: 7, Hash: sealed.Hash},
		{Kind: KindNack, Process: donor, Detail: "no step back"},
		{Kind: KindForward, Process: donor, Call: 12, Request: request},
		{Kind: KindForward, Process: donor, Call: 12, Request: traced},
		{
			Kind: KindResult, Process: donor, Call: 12, Request: record.Request{Client: record.ClientID{record.ClientLane, 4}, N: 3}, Ver: 7, Exists: true,
			Reply: reply, Record: unhashed, At: codecNow,
		},
		{Kind: KindFinal, Process: donor, Call: 12, Ver: 7, Reply: reply, Token: view.Token{Epoch: 3, Session: 5}, Refusal: "not_owner", Detail: "elsewhere"},
		{Kind: KindDeath, Process: donor, Ver: 8},
		{Kind: KindBirth, Process: donor},
		{Kind: KindClose},
		{
			Kind: KindMirror, Process: donor, Request: record.Request{Client: record.ClientID{record.ClientLane, 4}, N: 3}, Ver: 7, Exists: true,
			Reply: reply, Record: unhashed, At: codecNow,
		},
		{Kind: KindConfirm, Process: donor, Ver: 7},
		{Kind: KindSwapBack, Process: donor, Ver: 7},
		{Kind: KindPiece, Process: donor, Record: record.Sealed{Bytes: []byte{1, 2, 3}}},
		{Kind: KindCredit, Process: donor},
		{
			Kind: KindBlock, Record: record.Sealed{Bytes: exampleMembers(tb, table.Entries()), At: codecNow},
			Block: &Block{ID: 2, Kind: "donor", Schema: 3, Fingerprint: [8]byte{1, 2}, Keys: []string{"1", "a/b"}},
		},
		{Kind: KindChecked, Block: &Block{ID: 2, Except: []uint32{1}}, Hash: sealed.Hash},
		{Kind: KindTake, Block: &Block{ID: 2, Except: []uint32{0, 1}}},
		{Kind: KindTaken, Block: &Block{ID: 2}},
		{Kind: KindCompare, Names: []string{"donor/1"}, Comparison: &Comparison{Owner: versions}},
		{Kind: KindCompared, Comparison: &Comparison{Owner: versions, Copy: coverage.Versions{Count: 1, Total: 6, Hash: 9}}},
		{
			Kind: KindResult, Process: donor, Call: 12, Request: record.Request{Client: record.ClientID{record.ClientLane, 4}, N: 3}, Ver: 7, Exists: true,
			Reply: reply, Record: change, At: codecNow,
		},
		{
			Kind: KindMirror, Process: donor, Request: record.Request{Client: record.ClientID{record.ClientLane, 4}, N: 3}, Ver: 7, Exists: true,
			Reply: reply, Record: change, At: codecNow,
		},
	}

	for _, f := range frames[len(frames)-2:] {
		f.Record, f.Position = unhashed, coverage.Position{Epoch: 11, Writes: 300}
		frames = append(frames, f)
	}

	frames = append(frames, Frame{Kind: KindRoster, Names: []string{"donor/1"}, Position: coverage.Position{Epoch: 11, Writes: 300}})

	for i := range frames {
		frames[i].Session, frames[i].Shard = 5, 7
	}

	return frames
}

// docs/internals/wire.md: the frames of a session are what they were, and
// are read as they were written.
func TestFramesAreGolden(t *testing.T) {
	for _, want := range exampleFrames(t) {
		b, err := Append(nil, &want)
		if err != nil {
			t.Errorf("Append(%s) = %v", want.Kind, err)

			continue
		}

		if want.Kind != KindRoster { // more parts follow only a long one
			name := want.Kind.String()

			switch {
			case want.Record.Base != 0:
				name += "-change"
			case want.Request.Trace != "":
				name += "-traced"
			case want.Position.Known():
				name += "-position"
			case want.Kind == KindBlock:
				name += "-members"
			}

			wiretest.Golden(t, name, b)
		}

		got, _ := roundTrip(t, &want)

		want.More, got.Record.Opened = false, nil
		if diff := cmp.Diff(want, got, allFields); diff != "" {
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
		"welcome":         {wire.Welcome, &WelcomeBody{Session: 5, Shards: []segue.ShardID{7}, Index: 12, Manifest: []byte{2}, Refused: "no"}},
		"roster":          {wire.Roster, &rosterBody{5, 7, []string{"donor/1", "donor/2"}, true, nil, 0, 0}},
		"roster-passive":  {wire.Roster, &rosterBody{5, 7, nil, false, []passiveBody{{"donor/1", 7, true, true}}, 0, 0}},
		"roster-position": {wire.Roster, &rosterBody{5, 7, nil, false, nil, 11, 300}},
		"ping":            {wire.Ping, &PingBody{Received: 70000}},
		"resume":          {wire.Resume, &ResumeBody{Session: 5, Received: 70000, Refused: "no"}},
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
			if want.Kind != KindResult && want.Kind != KindMirror && want.Kind != KindFinal {
				want.Reply = record.Reply{}
			}

			got, payload := roundTrip(t, &want)
			for i := range payload {
				payload[i] = 0xdb
			}

			want.More, got.Record.Opened = false, nil
			if diff := cmp.Diff(want, got, allFields); diff != "" {
				t.Errorf("%s with a %s reply changed with its payload:\n%s", want.Kind, name, diff)
			}
		}
	}
}

// A roster over the limit of a frame is sent in parts.
func TestLongRosterHasParts(t *testing.T) {
	f := Frame{Kind: KindRoster, Session: 5, Shard: 7}
	for i := range 2*maxRosterPart + 1 {
		f.Names = append(f.Names, fmt.Sprintf("donor/%s%d", strings.Repeat("x", 500), i))
	}

	for i := range 3*maxRosterPart + 1 {
		f.Passive = append(f.Passive, Passive{Process: segue.Address{Kind: "jar", Key: f.Names[i/2][6:]}, Ver: uint64(i), Remembers: i%2 == 0, Messages: i%3 == 0})
	}

	b, err := Append(nil, &f)
	if err != nil {
		t.Fatal(err)
	}

	r := wire.NewReader(bytes.NewReader(b))

	var whole Frame

	for part := 1; ; part++ {
		typ, payload, err := r.Next()
		if err != nil {
			t.Fatal(err)
		}

		got, err := Decode(typ, payload, 0)
		if err != nil {
			t.Fatal(err)
		}

		whole.Names, whole.Passive = append(whole.Names, got.Names...), append(whole.Passive, got.Passive...)

		if got.More != (part < 4) {
			t.Errorf("part %d: more = %v", part, got.More)
		}

		if !got.More {
			break
		}
	}

	if diff := cmp.Diff(f.Names, whole.Names) + cmp.Diff(f.Passive, whole.Passive); diff != "" {
		t.Errorf("roster:\n%s", diff)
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
		"a member too many":    {wire.Block, encode(&blockBody{Kind: "donor", Members: []byte{1, 0, 0, 0, 0}})},
		"a member without key": {wire.Block, encode(&blockBody{Kind: "donor", Keys: []string{""}, Members: []byte{1, 0, 0, 0, 0}})},
		"something behind":     {wire.Close, append(encode(&closeBody{}), 0)},
	} {
		if got, err := Decode(f.typ, f.payload, 0); err == nil {
			t.Errorf("%s: Decode = %+v, want an error", name, got)
		}
	}
}

func TestLargestRecordFitsAFlip(t *testing.T) {
	r := record.Record{Kind: "campaign", Codec: record.CodecMsgpack}

	small, err := r.Seal(nil, 0)
	if err != nil {
		t.Fatal(err)
	}

	r.State = make([]byte, wire.MaxRecord-len(small.Bytes)-4) // the head of the state grows by 4 bytes

	full, err := r.Seal(nil, 0)
	if err != nil {
		t.Fatal(err)
	}

	want := Frame{Kind: KindFlip, Process: segue.Address{Kind: "donor", Key: "1"}, Record: full}
	if got, _ := roundTrip(t, &want); !bytes.Equal(got.Record.Bytes, full.Bytes) {
		t.Error("the largest record changed in a FLIP")
	}
}

func TestRequestIDsAreGolden(t *testing.T) {
	var cache record.Table

	limits := record.Limits{Once: 1}.WithDefaults()
	for i, reply := range []record.Reply{{}, {Body: record.Body{Bytes: []byte{1}}}, {Code: segue.ErrHandler.Code()}, {}} {
		cache.Put(record.Entry{Client: record.ClientID{0: record.ClientOnce, 7: byte(i)}, Ver: 7, At: 5, Reply: reply}, &limits)
	}

	wiretest.Message(t, "request-ids", &pieceBody{Session: 1, Shard: 2, Process: "a/b", IDs: cache.Log().LastPiece(1, 9)})
}

func TestExtendedBlocksAreGolden(t *testing.T) {
	want := record.Extras{
		Timers: []record.Timer{{ID: "t", Remaining: 9, Body: record.Body{Name: "ring"}}}, Ext: map[string][]byte{"period/t": {'9'}}, Piece: []byte{3},
	}

	extras, err := record.AppendExtras(nil, &want)
	if err != nil {
		t.Fatal(err)
	}

	members := (&Member{Ver: 7, State: []byte{0x80}, Extras: extras}).Append(nil)
	wiretest.Message(t, "block-extended", &blockBody{Session: 1, ID: 2, Kind: "a", Keys: []string{"b"}, Members: members, Extended: true, Swap: true})

	m, _ := NextMember(members)
	if got, err := m.Contents(); err != nil || !cmp.Equal(got.Extras, want) {
		t.Errorf("the extras are %+v, %v; want %+v", got.Extras, err, want)
	}
}

// roundTrip encodes and decodes f. It also returns the payload that was decoded.
func roundTrip(t *testing.T, f *Frame) (Frame, []byte) {
	t.Helper()

	b, err := Append(nil, f)
	if err != nil {
		t.Fatal(err)
	}

	typ, payload, err := wire.NewReader(bytes.NewReader(b)).Next()
	if err != nil {
		t.Fatal(err)
	}

	got, err := Decode(typ, payload, codecNow)
	if err != nil {
		t.Fatalf("Decode(%s) = %v", f.Kind, err)
	}

	return got, payload
}

// FuzzFrame: any payload of any type is a frame or an error, in memory bounded
// by its length, and a frame is written as it was read.
func FuzzFrame(f *testing.F) {
	for _, x := range exampleFrames(f) {
		b, err := Append(nil, &x)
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

		wiretest.Bounded(t, len(payload), func() { first, err = Decode(wire.FrameType(typ), payload, codecNow) })

		if err != nil {
			return
		}

		b, err := Append(nil, &first)
		if err != nil {
			t.Fatalf("Append(%+v) = %v", first, err)
		}

		again, p, err := wire.NewReader(bytes.NewReader(b)).Next()
		if err != nil || again != wire.FrameType(typ) {
			t.Fatalf("a frame of %d came back as %s, %v", typ, again, err)
		}

		second, err := Decode(again, p, codecNow)
		if err != nil {
			t.Fatalf("Decode of what was written = %v", err)
		}

		if first.Kind == KindRoster || first.Kind == KindNack || first.Kind == KindFinal { // may be split, or cut short
			return
		}

		if diff := cmp.Diff(first, second, allFields); diff != "" {
			t.Fatalf("not written as it was read:\n%s", diff)
		}
	})
}
