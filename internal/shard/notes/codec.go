package notes

import (
	"encoding/json"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// A codec converts between a value and the text and version of a stored note.
type codec[V any] struct {
	encode func(V) (string, error)
	decode func(version int, text string) (V, bool)
	// The function number returns the part of a value that is stored in the note's version instead of its text. It
	// is set only for notes whose [Versioning] is Counter or parity.
	number func(V) int
}

func jsonCodec[V any]() codec[V] {
	return codec[V]{
		encode: func(v V) (string, error) {
			text, err := json.Marshal(&v)

			return string(text), err
		},
		decode: func(_ int, text string) (v V, ok bool) {
			err := json.Unmarshal([]byte(text), &v)

			return v, err == nil
		},
	}
}

// hookCodec encodes a value as a JSON object whose first field is a format number. It does not decode other
// formats.
func hookCodec() codec[HookRun] {
	const format = 1

	type stored struct {
		Format  int `json:"format"`
		HookRun     //nolint:embeddedstructfieldcheck // "format" must stay first in the stored JSON
	}

	inner := jsonCodec[stored]()

	return codec[HookRun]{
		encode: func(r HookRun) (string, error) { return inner.encode(stored{format, r}) },
		decode: func(version int, text string) (HookRun, bool) {
			s, ok := inner.decode(version, text)

			return s.HookRun, ok && s.Format == format
		},
	}
}

func markerCodec(text string) codec[Marker] {
	return codec[Marker]{
		encode: func(Marker) (string, error) { return text, nil },
		decode: func(int, string) (Marker, bool) { return Marker{}, true },
	}
}

func buildCodec() codec[BuildID] {
	return codec[BuildID]{
		encode: func(b BuildID) (string, error) { return string(b), nil },
		decode: func(_ int, text string) (BuildID, bool) { return BuildID(text), true },
	}
}

func incarnationCodec() codec[segue.Incarnation] {
	return codec[segue.Incarnation]{
		encode: func(inc segue.Incarnation) (string, error) { return strconv.FormatUint(uint64(inc), 10), nil },
		decode: func(_ int, text string) (segue.Incarnation, bool) {
			inc, err := strconv.ParseUint(text, 10, 64)

			return segue.Incarnation(inc), err == nil
		},
	}
}

// originCodec is "empty" or "resumed", a space, and the time in RFC 3339.
func originCodec() codec[admin.StoreOrigin] {
	const empty, resumed = "empty", "resumed"

	return codec[admin.StoreOrigin]{
		encode: func(o admin.StoreOrigin) (string, error) {
			word := resumed
			if o.Empty {
				word = empty
			}

			return word + " " + o.Formed.UTC().Format(time.RFC3339), nil
		},
		decode: func(_ int, text string) (admin.StoreOrigin, bool) {
			word, stamp, _ := strings.Cut(text, " ")
			formed, err := time.Parse(time.RFC3339, stamp)

			return admin.StoreOrigin{Empty: word == empty, Formed: formed}, err == nil
		},
	}
}

// positionCodec stores the commit number as the note's version, and the type of store as its text.
func positionCodec() codec[Position] {
	const shared, embedded = "s", "e"

	return codec[Position]{
		encode: func(p Position) (string, error) {
			if p.Shared {
				return shared, nil
			}

			return embedded, nil
		},
		decode: func(version int, text string) (Position, bool) {
			return Position{Commit: uint64(version), Shared: text == shared}, true
		},
		number: func(p Position) int { return int(p.Commit) },
	}
}

// shardsCodec stores a set of shards as a hexadecimal bitmap, and decodes them in ascending order.
func shardsCodec() codec[[]segue.ShardID] {
	return codec[[]segue.ShardID]{
		encode: func(shards []segue.ShardID) (string, error) {
			var bits big.Int
			for _, shard := range shards {
				bits.SetBit(&bits, int(shard), 1)
			}

			return bits.Text(16), nil
		},
		decode: func(_ int, text string) (shards []segue.ShardID, ok bool) {
			bits, ok := new(big.Int).SetString(text, 16)
			if !ok {
				return nil, false
			}

			for shard := range bits.BitLen() {
				if bits.Bit(shard) == 1 {
					shards = append(shards, segue.ShardID(shard))
				}
			}

			return shards, true
		},
	}
}

// rewindCodec stores Rewind.Count as the note's version, and the shards as its text.
func rewindCodec() codec[Rewind] {
	set := shardsCodec()

	return codec[Rewind]{
		encode: func(r Rewind) (string, error) { return set.encode(r.Shards) },
		decode: func(version int, text string) (Rewind, bool) {
			shards, ok := set.decode(version, text)

			return Rewind{Count: version, Shards: shards}, ok
		},
		number: func(r Rewind) int { return r.Count },
	}
}

// parityCodec has no text: the value is true while the version is odd.
func parityCodec() codec[bool] {
	return codec[bool]{
		encode: func(bool) (string, error) { return "", nil },
		decode: func(version int, _ string) (bool, bool) { return version%2 == 1, true },
		number: func(set bool) int {
			if set {
				return 1
			}

			return 0
		},
	}
}
