package protocol

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

// maxRosterPart bounds the names of one roster frame.
const maxRosterPart = 1000

// AppendFrame appends f as frames of the stream. Hello and Welcome are not of
// this form: they speak of a whole session.
func AppendFrame(dst []byte, f *Frame) ([]byte, error) {
	p := ""
	if f.Process.Kind != "" {
		p = f.Process.String()
	}

	switch f.Kind {
	case FrameRoster:
		return appendRoster(dst, f)
	case FrameFlip:
		return flips.append(dst, wire.Flip, flipBody{f.Session, f.Shard, p, f.Record.Bytes})
	case FrameActive:
		return actives.append(dst, wire.Active, activeBody{f.Session, f.Shard, p, f.Ver, f.Hash})
	case FrameNack:
		return AppendBody(dst, wire.Nack, &nackBody{f.Session, f.Shard, p, Clip(f.Detail)})
	case FrameForward:
		return AppendBody(dst, wire.Fwd, &forwardBody{f.Session, f.Shard, p, f.Call, f.Request})
	case FrameResult:
		return AppendBody(dst, wire.Res, &resultBody{
			f.Session, f.Shard, p, f.Call, f.Request.Client, f.Request.N, f.Ver, f.Exists, f.Reply, f.Record.Bytes, f.Record.Base,
		})
	case FrameFinal:
		return AppendBody(dst, wire.Final, &finalBody{
			f.Session, f.Shard, p, f.Call, f.Ver, f.Reply, f.Token.Epoch, f.Token.Session, f.Refusal, Clip(f.Detail),
		})
	case FrameDeath:
		return AppendBody(dst, wire.Death, &deathBody{f.Session, f.Shard, p, f.Ver})
	case FrameBirth:
		return AppendBody(dst, wire.Birth, &birthBody{f.Session, f.Shard, p})
	case FrameClose:
		return AppendBody(dst, wire.Close, &closeBody{f.Session, f.Shard})
	case FrameMirror:
		return AppendBody(dst, wire.Mir, &mirrorBody{
			f.Session, f.Shard, p, f.Request.Client, f.Request.N, f.Ver, f.Exists, f.Reply, f.Record.Bytes, f.Record.Base,
		})
	case FrameConfirm:
		return AppendBody(dst, wire.Confirm, &swapBody{f.Session, f.Shard, p, f.Ver})
	case FrameSwapBack:
		return AppendBody(dst, wire.SwapBack, &swapBody{f.Session, f.Shard, p, f.Ver})
	case FramePiece:
		return AppendBody(dst, wire.Piece, &pieceBody{f.Session, f.Shard, p, f.Record.Bytes, f.IDs})
	case FrameCredit:
		return AppendBody(dst, wire.Credit, &birthBody{f.Session, f.Shard, p})
	case FrameBlock:
		return appendBlock(dst, f)
	case FrameChecked:
		return appendBlockStep(dst, wire.Checked, f)
	case FrameTake:
		return appendBlockStep(dst, wire.Take, f)
	case FrameTaken:
		return appendBlockStep(dst, wire.Taken, f)
	case FrameHello, FrameWelcome:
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

// DecodeFrame reads one frame of a stream that stands. Times are relative to
// now. Types that belong to the handshake or to later protocols are refused.
func DecodeFrame(t wire.FrameType, payload []byte, now int64) (Frame, error) {
	switch t {
	case wire.Roster:
		b, err := DecodeBody[rosterBody](t, payload)

		return Frame{Kind: FrameRoster, Session: b.Session, Shard: b.Shard, Names: b.Names, More: b.More}, err
	case wire.Flip:
		return decodeFlip(payload, now)
	case wire.Active:
		b, err := actives.decode(wire.Unmarshal, t, payload)

		return withProcess(Frame{Kind: FrameActive, Session: b.Session, Shard: b.Shard, Ver: b.Ver, Hash: b.Hash}, b.Process, err)
	case wire.Nack:
		b, err := DecodeBody[nackBody](t, payload)

		return withProcess(Frame{Kind: FrameNack, Session: b.Session, Shard: b.Shard, Detail: b.Why}, b.Process, err)
	case wire.Fwd:
		b, err := DecodeBody[forwardBody](t, payload)

		return withProcess(Frame{Kind: FrameForward, Session: b.Session, Shard: b.Shard, Call: b.Call, Request: b.Request}, b.Process, err)
	case wire.Res:
		return decodeResult(payload, now)
	case wire.Mir:
		return decodeMirror(payload, now)
	case wire.Confirm:
		b, err := DecodeBody[swapBody](t, payload)
		f := Frame{Kind: FrameConfirm, Session: b.Session, Shard: b.Shard, Ver: b.Ver}

		if b.Process == "" {
			return f, err
		}

		return withProcess(f, b.Process, err)
	case wire.SwapBack:
		b, err := DecodeBody[swapBody](t, payload)

		return withProcess(Frame{Kind: FrameSwapBack, Session: b.Session, Shard: b.Shard, Ver: b.Ver}, b.Process, err)
	case wire.Final:
		b, err := DecodeBody[finalBody](t, payload)

		return withProcess(Frame{
			Kind: FrameFinal, Session: b.Session, Shard: b.Shard, Call: b.Call, Ver: b.Ver, Reply: b.Reply,
			Token: Token{b.Epoch, b.Within}, Refusal: b.Refusal, Detail: b.Detail,
		}, b.Process, err)
	case wire.Death:
		b, err := DecodeBody[deathBody](t, payload)

		return withProcess(Frame{Kind: FrameDeath, Session: b.Session, Shard: b.Shard, Ver: b.Ver}, b.Process, err)
	case wire.Birth:
		b, err := DecodeBody[birthBody](t, payload)

		return withProcess(Frame{Kind: FrameBirth, Session: b.Session, Shard: b.Shard}, b.Process, err)
	case wire.Piece:
		return decodePiece(payload)
	case wire.Credit:
		b, err := DecodeBody[birthBody](t, payload)

		return withProcess(Frame{Kind: FrameCredit, Session: b.Session, Shard: b.Shard}, b.Process, err)
	case wire.Close:
		b, err := DecodeBody[closeBody](t, payload)

		return Frame{Kind: FrameClose, Session: b.Session, Shard: b.Shard}, err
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
		return withProcess(Frame{Kind: FramePiece, Session: b.Session, Shard: b.Shard, IDs: bytes.Clone(b.IDs)}, b.Process, nil)
	}

	piece := wire.Append(PieceMemory(), b.Piece)

	return withProcess(Frame{Kind: FramePiece, Session: b.Session, Shard: b.Shard, Record: Sealed{Bytes: piece}}, b.Process, nil)
}

func decodeFlip(payload []byte, now int64) (Frame, error) {
	b, err := flips.decode(wire.UnmarshalShared, wire.Flip, payload)
	if err != nil {
		return Frame{}, err
	}

	b.Record = detach(b.Record)

	opened, err := decodeRecord(b.Record) // the host opens it as well
	if err != nil {
		return Frame{}, err
	}

	return withProcess(Frame{
		Kind: FrameFlip, Session: b.Session, Shard: b.Shard, Ver: opened.Ver, Table: opened.takeTable(now), Exists: opened.Codec != CodecNone,
		Record: Sealed{Ver: opened.Ver, Bytes: b.Record, Hash: sha256.Sum256(b.Record), At: now, Opened: opened},
	}, b.Process, nil)
}

func decodeResult(payload []byte, now int64) (Frame, error) {
	b, err := decodeShared[resultBody](wire.Res, payload)
	own(payload, &b.Record, &b.Reply)
	f := Frame{
		Kind: FrameResult, Session: b.Session, Shard: b.Shard, Call: b.Call, Ver: b.Ver, Exists: b.Exists, Reply: b.Reply,
		Request: Request{Client: b.Client, N: b.N}, At: now,
	}

	if len(b.Record) > 0 {
		// The frame's checksum covered the record; it is decoded if it is needed.
		f.Record = Sealed{Ver: b.Ver, Bytes: b.Record, At: now, Base: b.Base}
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
		Kind: FrameMirror, Session: b.Session, Shard: b.Shard, Ver: b.Ver, Exists: b.Exists, Reply: b.Reply,
		Request: Request{Client: b.Client, N: b.N}, Record: Sealed{Ver: b.Ver, Bytes: b.Record, At: now, Base: b.Base}, At: now,
	}, b.Process, err)
}

// own gives what decodeShared left in a payload memory of its own: that of a record is
// used again.
func own(payload []byte, record *[]byte, reply *Reply) {
	switch most, body := len(payload)/2, &reply.Body.Bytes; {
	case len(*record) > most:
		*record = detach(*record)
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

// decodeShared is decodeBody without a copy of what the payload is mostly made of: that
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

// bodies is memory for the payloads of a frame that each process takes which moves.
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

// append is appendBody.
func (s *bodies[T]) append(dst []byte, t wire.FrameType, body T) ([]byte, error) {
	b := s.take()
	*b = body
	dst, err := AppendBody(dst, t, b)
	*b = *new(T)
	s.spare.Put(b)

	return dst, err
}

// decode is decodeBy.
func (s *bodies[T]) decode(unmarshal unmarshaler, t wire.FrameType, payload []byte) (T, error) {
	b := s.take()
	err := decodeInto(unmarshal, t, payload, b)
	body := *b
	*b = *new(T)
	s.spare.Put(b)

	return body, err
}

func bodyLimits() wire.Limits { return wire.Limits{Bytes: wire.MaxStatePayload, Depth: 16} }

// maxText bounds a text for people, in bytes: it has to fit into a control frame.
const maxText = 2048

// Clip truncates a text to the length allowed in a frame.
func Clip(s string) string { return wire.Clip(s, maxText) }
