package wire

import "math"

// Limits of state between authenticated nodes and on disk.
const (
	// MaxState is the largest encoded state, in bytes.
	MaxState = 1 << 30
	// MaxTransfer is the largest record or chunk, in bytes: a state and its metadata.
	MaxTransfer = MaxState + 256<<20
	// MaxStateDepth is the deepest nesting of a state, and bounds all recursion in this package. It allows a tree
	// of 10,000 levels, where each level nests up to three structs, lists or maps.
	MaxStateDepth = 1 << 15
)

// MaxDepth is the default nesting limit, and the deepest nesting that [Marshal] writes.
const MaxDepth = 64

// MaxEncoded is the largest encoding that [Marshal] produces, in bytes. Frames have their own limit; see
// [MaxPayload].
const MaxEncoded = 64 << 20

// Defaults of [Limits].
const (
	DefaultBytes    = MaxRecord
	DefaultElements = 65_536
	DefaultValues   = 1_000_000
	DefaultKey      = 256
	// DefaultDecoded is the default of Limits.Decoded, in bytes, unless 8 times the payload is larger.
	DefaultDecoded = 64 << 20
)

// Limits bound what [Scan] and [Unmarshal] accept. A zero field stands for the
// default named in its comment, a negative one allows nothing.
type Limits struct {
	// Bytes is the size of the value. Default [DefaultBytes].
	Bytes int
	// Depth is the nesting depth of lists and maps, counting the outermost. Default [MaxDepth], at most
	// [MaxStateDepth].
	Depth int
	// Elements is the number of entries of one array or map. Default
	// [DefaultElements].
	Elements int
	// Values is the total number of values, counting lists, maps, their elements and their keys. Default
	// [DefaultValues].
	Values int
	// Key is the length of the key of a map, in bytes. Default [DefaultKey].
	Key int
	// Decoded is the memory that the decoded Go value may take, in bytes, as
	// [Unmarshal] estimates it from the sizes of the Go types: the elements of
	// slices and maps, what pointers point to, the bytes of strings. Default
	// [DefaultDecoded] or 8 times the payload, the larger.
	Decoded int
	// AnyText allows strings that are not UTF-8 and times with a zone, as [AppendState] writes them.
	AnyText bool

	foreign bool // for the output of a type's own msgpack marshaler: allow any map key and msgpack extension
}

// ControlLimits are the limits for the payloads of control frames, the small frames without application data.
func ControlLimits() Limits {
	return Limits{
		Bytes: MaxControl, Depth: 16, Elements: DefaultElements, Values: DefaultElements, Key: DefaultKey,
		Decoded: 4 << 20,
	}
}

// TransferLimits accept everything that [AppendState] writes. They are not for client input.
// Every count is verified against the input before decoding, so allocation is at most
// proportional to the input, by a factor that depends only on the destination type.
func TransferLimits() Limits {
	return Limits{
		Bytes: MaxTransfer, Depth: MaxStateDepth, Elements: MaxTransfer, Values: math.MaxInt, Key: MaxTransfer,
		Decoded: math.MaxInt, AnyText: true,
	}
}

// StateLimits returns the default limits. The states of processes have [TransferLimits] instead.
func StateLimits() Limits {
	return Limits{
		Bytes: DefaultBytes, Depth: MaxDepth, Elements: DefaultElements, Values: DefaultValues, Key: DefaultKey,
	}
}

// Inner returns the limits for the elements of a list, map or struct that is subject to l, with the defaults
// filled in.
func (l Limits) Inner() Limits {
	l = l.withDefaults(0)
	l.Depth--

	return l
}

// withDefaults returns l with every field set, for a payload of n bytes.
func (l Limits) withDefaults(n int) Limits {
	set := func(field *int, value int) {
		if *field == 0 {
			*field = value
		}
	}

	set(&l.Bytes, DefaultBytes)
	set(&l.Depth, MaxDepth)
	set(&l.Elements, DefaultElements)
	set(&l.Values, DefaultValues)
	set(&l.Key, DefaultKey)
	set(&l.Decoded, max(DefaultDecoded, 8*n))
	l.Depth = min(l.Depth, MaxStateDepth)

	return l
}
