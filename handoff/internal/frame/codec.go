package frame

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/view"
	"github.com/segue-cluster/segue/internal/wire"
)

// maxRosterPart bounds the names of one roster frame.
const maxRosterPart = 1000

// Append appends f as frames of the stream. Hello and Welcome are not of
// this form: they speak of a whole session.
func Append(dst []byte, f *Frame) ([]byte, error) {
	p := ""
	if f.Process.Kind != "" {
		p = f.Process.String()
	}

	switch f.Kind {
	case KindRoster:
		return appendRoster(dst, f)
	case KindFlip:
		return flips.append(dst, wire.Flip, flipBody{f.Session, f.Shard, p, f.Record.Bytes})
	case KindActive:
		return actives.append(dst, wire.Active, activeBody{f.Session, f.Shard, p, f.Ver, f.Hash})
	case KindNack:
		return AppendBody(dst, wire.Nack, &nackBody{f.Session, f.Shard, p, Clip(f.Detail)})
	case KindForward:
		return AppendBody(dst, wire.Fwd, &forwardBody{f.Session, f.Shard, p, f.Call, f.Request})
	case KindResult:
		return AppendBody(dst, wire.Res, &resultBody{
			f.Session, f.Shard, p, f.Call, f.Request.Client, f.Request.N, f.Ver, f.Exists, f.Reply, f.Record.Bytes, f.Record.Base,
		})
	case KindFinal:
		return AppendBody(dst, wire.Final, &finalBody{
			f.Session, f.Shard, p, f.Call, f.Ver, f.Reply, f.Token.Epoch, f.Token.Session, f.Refusal, Clip(f.Detail),
		})
	case KindDeath:
		return AppendBody(dst, wire.Death, &deathBody{f.Session, f.Shard, p, f.Ver})
	case KindBirth:
		return AppendBody(dst, wire.Birth, &birthBody{f.Session, f.Shard, p})
	case KindClose:
		return AppendBody(dst, wire.Close, &closeBody{f.Session, f.Shard})
	case KindMirror:
		return AppendBody(dst, wire.Mir, &mirrorBody{
			f.Session, f.Shard, p, f.Request.Client, f.Request.N, f.Ver, f.Exists, f.Reply, f.Record.Bytes, f.Record.Base,
		})
	case KindConfirm:
		return AppendBody(dst, wire.Confirm, &swapBody{f.Session, f.Shard, p, f.Ver})
	case KindSwapBack:
		return AppendBody(dst, wire.SwapBack, &swapBody{f.Session, f.Shard, p, f.Ver})
	case KindPiece:
		return AppendBody(dst, wire.Piece, &pieceBody{f.Session, f.Shard, p, f.Record.Bytes, f.IDs})
	case KindCredit:
		return AppendBody(dst, wire.Credit, &birthBody{f.Session, f.Shard, p})
	case KindBlock:
		return appendBlock(dst, f)
	case KindChecked:
		return appendBlockStep(dst, wire.Checked, f)
	case KindTake:
		return appendBlockStep(dst, wire.Take, f)
	case KindTaken:
		return appendBlockStep(dst, wire.Taken, f)
	case KindHello, KindWelcome:
	}

	return dst, fmt.Errorf("frame %s has no encoding: %w", f.Kind, segue.ErrInternal)
}

func appendRoster(dst []byte, f *Frame) ([]byte, error) {
	names := f.Names

	for {
		part := names[:min(len(names), maxRosterPart)]
		names = names[len(part):]

		var err error

		dst, err = AppendBody(dst, wire.Roster, &rosterBody{f.Session, f.Shard, part, len(names) > 0})
		if err != nil || len(names) == 0 {
			return dst, err
		}
	}
}

// AppendBody appends body as a frame of type t.
func AppendBody(dst []byte, t wire.FrameType, body any) ([]byte, error) {
	dst, err := wire.AppendFrameOf(dst, t, body)
	if err != nil {
		return dst, fmt.Errorf("frame %s: %w", t, err)
	}

	return dst, nil
}

// Decode reads one frame of an established stream. Times are relative to
// now. Types that belong to the handshake or to later protocols are refused.
func Decode(t wire.FrameType, payload []byte, now int64) (Frame, error) {
	switch t {
	case wire.Roster:
		b, err := DecodeBody[rosterBody](t, payload)

		return Frame{Kind: KindRoster, Session: b.Session, Shard: b.Shard, Names: b.Names, More: b.More}, err
	case wire.Flip:
		return decodeFlip(payload, now)
	case wire.Active:
		b, err := actives.decode(wire.Unmarshal, t, payload)

		return withProcess(Frame{Kind: KindActive, Session: b.Session, Shard: b.Shard, Ver: b.Ver, Hash: b.Hash}, b.Process, err)
	case wire.Nack:
		b, err := DecodeBody[nackBody](t, payload)

		return withProcess(Frame{Kind: KindNack, Session: b.Session, Shard: b.Shard, Detail: b.Why}, b.Process, err)
	case wire.Fwd:
		b, err := DecodeBody[forwardBody](t, payload)

		return withProcess(Frame{Kind: KindForward, Session: b.Session, Shard: b.Shard, Call: b.Call, Request: b.Request}, b.Process, err)
	case wire.Res:
		return decodeResult(payload, now)
	case wire.Mir:
		return decodeMirror(payload, now)
	case wire.Confirm:
		b, err := DecodeBody[swapBody](t, payload)
		f := Frame{Kind: KindConfirm, Session: b.Session, Shard: b.Shard, Ver: b.Ver}

		if b.Process == "" {
			return f, err
		}

		return withProcess(f, b.Process, err)
	case wire.SwapBack:
		b, err := DecodeBody[swapBody](t, payload)

		return withProcess(Frame{Kind: KindSwapBack, Session: b.Session, Shard: b.Shard, Ver: b.Ver}, b.Process, err)
	case wire.Final:
		b, err := DecodeBody[finalBody](t, payload)

		return withProcess(Frame{
			Kind: KindFinal, Session: b.Session, Shard: b.Shard, Call: b.Call, Ver: b.Ver, Reply: b.Reply,
			Token: view.Token{Epoch: b.Epoch, Session: b.Within}, Refusal: b.Refusal, Detail: b.Detail,
		}, b.Process, err)
	case wire.Death:
		b, err := DecodeBody[deathBody](t, payload)

		return withProcess(Frame{Kind: KindDeath, Session: b.Session, Shard: b.Shard, Ver: b.Ver}, b.Process, err)
	case wire.Birth:
		b, err := DecodeBody[birthBody](t, payload)

		return withProcess(Frame{Kind: KindBirth, Session: b.Session, Shard: b.Shard}, b.Process, err)
	case wire.Piece:
		return decodePiece(payload)
	case wire.Credit:
		b, err := DecodeBody[birthBody](t, payload)

		return withProcess(Frame{Kind: KindCredit, Session: b.Session, Shard: b.Shard}, b.Process, err)
	case wire.Close:
		b, err := DecodeBody[closeBody](t, payload)

		return Frame{Kind: KindClose, Session: b.Session, Shard: b.Shard}, err
	case wire.Block, wire.Checked, wire.Take, wire.Taken:
		return decodeBlockFrame(t, payload, now)
	case wire.Intro, wire.Refuse, wire.Call, wire.Reply, wire.Redirect, wire.Request, wire.Answer, wire.Hello,
		wire.Welcome, wire.Moved, wire.Ping, wire.Resume:
	}

	return Frame{}, fmt.Errorf("unexpected frame %s: %w", t, segue.ErrUnsupported)
}

func decodePiece(payload []byte) (Frame, error) {
	b, err := decodeShared[pieceBody](wire.Piece, payload)
	if err != nil {
		return Frame{}, err
	}

	if len(b.IDs) > 0 {
		return withProcess(Frame{Kind: KindPiece, Session: b.Session, Shard: b.Shard, IDs: bytes.Clone(b.IDs)}, b.Process, nil)
	}

	piece := wire.Append(record.PieceMemory(), b.Piece)

	return withProcess(Frame{Kind: KindPiece, Session: b.Session, Shard: b.Shard, Record: record.Sealed{Bytes: piece}}, b.Process, nil)
}

func decodeFlip(payload []byte, now int64) (Frame, error) {
	b, err := flips.decode(wire.UnmarshalShared, wire.Flip, payload)
	if err != nil {
		return Frame{}, err
	}

	b.Record = record.Detach(b.Record)

	opened, err := record.Decode(b.Record) // the host opens it as well
	if err != nil {
		return Frame{}, err
	}

	return withProcess(Frame{
		Kind: KindFlip, Session: b.Session, Shard: b.Shard, Ver: opened.Ver, Table: record.TakeTable(opened, now), Exists: opened.Codec != record.CodecNone,
		Record: record.Sealed{Ver: opened.Ver, Bytes: b.Record, Hash: sha256.Sum256(b.Record), At: now, Opened: opened},
	}, b.Process, nil)
}

func decodeResult(payload []byte, now int64) (Frame, error) {
	b, err := decodeShared[resultBody](wire.Res, payload)
	own(payload, &b.Record, &b.Reply)
	f := Frame{
		Kind: KindResult, Session: b.Session, Shard: b.Shard, Call: b.Call, Ver: b.Ver, Exists: b.Exists, Reply: b.Reply,
		Request: record.Request{Client: b.Client, N: b.N}, At: now,
	}

	if len(b.Record) > 0 {
		// The frame's checksum covered the record; it is decoded if it is needed.
		f.Record = record.Sealed{Ver: b.Ver, Bytes: b.Record, At: now, Base: b.Base}
	}

	return withProcess(f, b.Process, err)
}

func decodeMirror(payload []byte, now int64) (Frame, error) {
	b, err := decodeShared[mirrorBody](wire.Mir, payload)
	own(payload, &b.Record, &b.Reply)

	if err == nil && len(b.Record) == 0 {
		err = fmt.Errorf("frame %s has no record: %w", wire.Mir, segue.ErrBadRequest)
	}

	return withProcess(Frame{
		Kind: KindMirror, Session: b.Session, Shard: b.Shard, Ver: b.Ver, Exists: b.Exists, Reply: b.Reply,
		Request: record.Request{Client: b.Client, N: b.N}, Record: record.Sealed{Ver: b.Ver, Bytes: b.Record, At: now, Base: b.Base}, At: now,
	}, b.Process, err)
}

// own copies the field that still refers to the payload after [decodeShared].
func own(payload []byte, sealed *[]byte, reply *record.Reply) {
	switch most, body := len(payload)/2, &reply.Body.Bytes; {
	case len(*sealed) > most:
		*sealed = record.Detach(*sealed)
	case len(*body) > most:
		*body = bytes.Clone(*body)
	}
}

// withProcess sets the process of a frame.
func withProcess(f Frame, name string, err error) (Frame, error) {
	if err != nil {
		return Frame{}, err
	}

	f.Process, err = segue.ParseAddress(name)
	if err != nil {
		return Frame{}, fmt.Errorf("frame %s: %w", f.Kind, err)
	}

	return f, nil
}

// DecodeBody decodes the payload of a frame of type t.
func DecodeBody[T any](t wire.FrameType, payload []byte) (T, error) {
	return decodeBy[T](wire.Unmarshal, t, payload)
}

// decodeShared is [DecodeBody] without a copy of what the payload is mostly made of: that
// is valid as long as the payload is.
func decodeShared[T any](t wire.FrameType, payload []byte) (T, error) {
	return decodeBy[T](wire.UnmarshalShared, t, payload)
}

func decodeBy[T any](unmarshal unmarshaler, t wire.FrameType, payload []byte) (T, error) {
	var b T

	err := decodeInto(unmarshal, t, payload, &b)

	return b, err
}

type unmarshaler func(b []byte, v any, l wire.Limits) error

func decodeInto(unmarshal unmarshaler, t wire.FrameType, payload []byte, body any) error {
	if err := unmarshal(payload, body, bodyLimits()); err != nil {
		return fmt.Errorf("decode %s: %w", t, err)
	}

	return nil
}

// bodies pools the payloads of a frame that is sent once for every process that moves.
type bodies[T any] struct{ spare sync.Pool }

var (
	flips   bodies[flipBody]
	actives bodies[activeBody]
)

func (s *bodies[T]) take() *T {
	if b, ok := s.spare.Get().(*T); ok {
		return b
	}

	return new(T)
}

// append is [AppendBody] without an allocation.
func (s *bodies[T]) append(dst []byte, t wire.FrameType, body T) ([]byte, error) {
	b := s.take()
	*b = body
	dst, err := AppendBody(dst, t, b)
	*b = *new(T)
	s.spare.Put(b)

	return dst, err
}

// decode is [decodeBy] without an allocation.
func (s *bodies[T]) decode(unmarshal unmarshaler, t wire.FrameType, payload []byte) (T, error) {
	b := s.take()
	err := decodeInto(unmarshal, t, payload, b)
	body := *b
	*b = *new(T)
	s.spare.Put(b)

	return body, err
}

func bodyLimits() wire.Limits { return wire.Limits{Bytes: wire.MaxStatePayload, Depth: 16} }

// MaxText limits an error text, in bytes, so that it fits into a control frame.
const MaxText = 2048

// Clip truncates a text to the length allowed in a frame.
func Clip(s string) string { return wire.Clip(s, MaxText) }
