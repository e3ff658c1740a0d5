package frame

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/internal/wire"
)

// Append appends the encoding of f. HELLO and WELCOME concern a whole session, and are encoded with
// [AppendBody].
func Append(dst []byte, f *Frame) ([]byte, error) {
	t, p := kinds[f.Kind].typ, ""
	if f.Process.Kind != "" {
		p = f.Process.String()
	}

	switch b := f.Block; f.Kind {
	case KindRoster:
		return appendRoster(dst, f)
	case KindFlip:
		return flips.append(dst, t, flipBody{f.Session, f.Shard, p, f.Record.Bytes, f.Idle})
	case KindActive:
		return actives.append(dst, t, activeBody{f.Session, f.Shard, p, f.Ver, f.Hash})
	case KindNack:
		return AppendBody(dst, t, &nackBody{f.Session, f.Shard, p, Clip(f.Detail)})
	case KindForward:
		return AppendBody(dst, t, &forwardBody{f.Session, f.Shard, p, f.Call, f.Request})
	case KindResult:
		return AppendBody(dst, t, &resultBody{
			f.Session, f.Shard, p, f.Call, f.Request.Client, f.Request.N, f.Ver, f.Exists, f.Reply, f.Record.Bytes, f.Record.Base,
			f.Position.Epoch, f.Position.Writes,
		})
	case KindMirror:
		return AppendBody(dst, t, &mirrorBody{
			f.Session, f.Shard, p, f.Request.Client, f.Request.N, f.Ver, f.Exists, f.Reply, f.Record.Bytes, f.Record.Base,
			f.Position.Epoch, f.Position.Writes,
		})
	case KindFinal:
		return AppendBody(dst, t, &finalBody{
			f.Session, f.Shard, p, f.Call, f.Ver, f.Reply, f.Token.Epoch, f.Token.Session, f.Refusal, Clip(f.Detail),
		})
	case KindDeath, KindConfirm, KindSwapBack:
		return AppendBody(dst, t, &versionBody{f.Session, f.Shard, p, f.Ver, f.Idle})
	case KindBirth, KindCredit:
		return AppendBody(dst, t, &processBody{f.Session, f.Shard, p})
	case KindClose:
		return AppendBody(dst, t, &closeBody{f.Session, f.Shard})
	case KindPiece:
		return AppendBody(dst, t, &pieceBody{f.Session, f.Shard, p, f.Record.Bytes, f.IDs})
	case KindBlock:
		return AppendBody(dst, t, &blockBody{
			f.Session, f.Shard, b.ID, b.Kind, b.Schema, b.Fingerprint, b.Keys, f.Record.Bytes, true, b.Swap,
		})
	case KindChecked, KindTake, KindTaken:
		return AppendBody(dst, t, &blockStepBody{f.Session, f.Shard, b.ID, b.Except, f.Hash})
	case KindCompare, KindCompared:
		return appendCompare(dst, t, f)
	case KindHello, KindWelcome:
	}

	return dst, fmt.Errorf("frame %s has no encoding: %w", f.Kind, segue.ErrInternal)
}

// AppendBody appends body as a frame of type t.
func AppendBody(dst []byte, t wire.FrameType, body any) ([]byte, error) {
	dst, err := wire.AppendFrameOf(dst, t, body)
	if err != nil {
		return dst, fmt.Errorf("frame %s: %w", t, err)
	}

	return dst, nil
}

// Decode reads one frame of an established stream. Times are relative to now. It rejects the types
// of the handshake and of later protocol versions.
func Decode(t wire.FrameType, payload []byte, now int64) (Frame, error) {
	switch k := kindOf(t); k {
	case KindRoster:
		return decodeRoster(payload)
	case KindFlip:
		return decodeFlip(payload, now)
	case KindActive:
		b, err := actives.decode(wire.Unmarshal, t, payload)

		return withProcess(Frame{Kind: k, Session: b.Session, Shard: b.Shard, Ver: b.Ver, Hash: b.Hash}, b.Process, err)
	case KindNack:
		b, err := DecodeBody[nackBody](t, payload)

		return withProcess(Frame{Kind: k, Session: b.Session, Shard: b.Shard, Detail: b.Why}, b.Process, err)
	case KindForward:
		b, err := DecodeBody[forwardBody](t, payload)

		return withProcess(Frame{Kind: k, Session: b.Session, Shard: b.Shard, Call: b.Call, Request: b.Request}, b.Process, err)
	case KindResult:
		return decodeResult(payload, now)
	case KindMirror:
		return decodeMirror(payload, now)
	case KindFinal:
		b, err := DecodeBody[finalBody](t, payload)

		return withProcess(Frame{
			Kind: k, Session: b.Session, Shard: b.Shard, Call: b.Call, Ver: b.Ver, Reply: b.Reply,
			Token: view.Token{Epoch: b.Epoch, Session: b.Within}, Refusal: b.Refusal, Detail: b.Detail,
		}, b.Process, err)
	case KindDeath, KindConfirm, KindSwapBack:
		b, err := DecodeBody[versionBody](t, payload)
		f := Frame{Kind: k, Session: b.Session, Shard: b.Shard, Ver: b.Ver, Idle: b.Idle}

		if k == KindConfirm && b.Process == "" {
			return f, err
		}

		return withProcess(f, b.Process, err)
	case KindBirth, KindCredit:
		b, err := DecodeBody[processBody](t, payload)

		return withProcess(Frame{Kind: k, Session: b.Session, Shard: b.Shard}, b.Process, err)
	case KindClose:
		b, err := DecodeBody[closeBody](t, payload)

		return Frame{Kind: k, Session: b.Session, Shard: b.Shard}, err
	case KindPiece:
		return decodePiece(payload)
	case KindBlock:
		return decodeBlock(payload, now)
	case KindChecked, KindTake, KindTaken:
		b, err := DecodeBody[blockStepBody](t, payload)

		return Frame{Kind: k, Session: b.Session, Shard: b.Shard, Hash: b.Hash, Block: &Block{ID: b.ID, Except: b.Except}}, err
	case KindCompare, KindCompared:
		return decodeCompare(t, payload)
	case KindHello, KindWelcome:
	}

	return Frame{}, fmt.Errorf("unexpected frame %s: %w", t, segue.ErrUnsupported)
}

func decodePiece(payload []byte) (Frame, error) {
	b, err := decodeShared[pieceBody](wire.Piece, payload)

	f := Frame{Kind: KindPiece, Session: b.Session, Shard: b.Shard}
	if len(b.IDs) > 0 {
		f.IDs = bytes.Clone(b.IDs)
	} else {
		f.Record.Bytes = wire.Append(record.PieceMemory(), b.Piece)
	}

	return withProcess(f, b.Process, err)
}

func decodeFlip(payload []byte, now int64) (Frame, error) {
	b, err := flips.decode(wire.UnmarshalShared, wire.Flip, payload)
	if err != nil {
		return Frame{}, err
	}

	b.Record = record.Detach(b.Record)

	opened, err := record.Decode(b.Record) // kept in Sealed.Opened, so that the host need not decode it again
	if err != nil {
		return Frame{}, err
	}

	return withProcess(Frame{
		Kind: KindFlip, Session: b.Session, Shard: b.Shard, Ver: opened.Ver,
		Table: record.TakeTable(opened, now), Exists: opened.Codec != record.CodecNone,
		Record: record.Sealed{Ver: opened.Ver, Bytes: b.Record, Hash: sha256.Sum256(b.Record), At: now, Opened: opened}, Idle: b.Idle,
	}, b.Process, nil)
}

func decodeResult(payload []byte, now int64) (Frame, error) {
	b, err := decodeShared[resultBody](wire.Res, payload)
	own(payload, &b.Record, &b.Reply)
	f := Frame{
		Kind: KindResult, Session: b.Session, Shard: b.Shard, Call: b.Call, Ver: b.Ver, Exists: b.Exists, Reply: b.Reply,
		Request: record.Request{Client: b.Client, N: b.N}, At: now, Position: coverage.Position{Epoch: b.Epoch, Writes: b.Writes},
	}

	if len(b.Record) > 0 {
		// The frame's checksum has already verified the record's bytes, so decoding can wait until the record is
		// used.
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
		Request: record.Request{Client: b.Client, N: b.N}, Position: coverage.Position{Epoch: b.Epoch, Writes: b.Writes},
		Record: record.Sealed{Ver: b.Ver, Bytes: b.Record, At: now, Base: b.Base}, At: now,
	}, b.Process, err)
}

// own copies the record or the reply body if [decodeShared] left it pointing into the payload, whose buffer may be
// reused.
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
func DecodeBody[T any](t wire.FrameType, payload []byte) (body T, err error) {
	err = decodeInto(wire.Unmarshal, t, payload, &body)

	return body, err
}

// decodeShared is [DecodeBody] except that a field which is most of the payload shares its memory.
func decodeShared[T any](t wire.FrameType, payload []byte) (body T, err error) {
	err = decodeInto(wire.UnmarshalShared, t, payload, &body)

	return body, err
}

type unmarshaler func(b []byte, v any, l wire.Limits) error

func decodeInto(unmarshal unmarshaler, t wire.FrameType, payload []byte, body any) error {
	if err := unmarshal(payload, body, wire.Limits{Bytes: wire.MaxStatePayload, Depth: 16}); err != nil {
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

// decode is [DecodeBody] without an allocation.
func (s *bodies[T]) decode(unmarshal unmarshaler, t wire.FrameType, payload []byte) (T, error) {
	b := s.take()
	err := decodeInto(unmarshal, t, payload, b)
	body := *b
	*b = *new(T)
	s.spare.Put(b)

	return body, err
}

// MaxText limits an error text, in bytes, so that it fits into a control frame.
const MaxText = 2048

// Clip truncates a text to the length allowed in a frame.
func Clip(s string) string { return wire.Clip(s, MaxText) }
