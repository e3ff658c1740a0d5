package schema

// A Schema is a kind without its Go type parameter. Only [Kind] implements it, and methods may
// be added. Values are pointers to the head's Go type.
//
// The side with the higher head converts in both directions: outgoing state with EncodeAs, and
// incoming state with DecodeFrom. The version sent is [Plan].Wire.
type Schema interface {
	Described
	Codec
	Mover
	// Import is DecodeFrom for a state that may not be needed soon. Where it can check the
	// result without decoding it, it returns an encoding of the head, which may be b itself.
	// Otherwise it returns the value.
	Import(c *Ctx, b []byte, from Version) (encoded []byte, value any, err error)
	// core returns the definition. It is unexported, so that other packages cannot implement the interface.
	core() *chain
}

// Described provides a schema's metadata.
type Described interface {
	// Name returns the stable name.
	Name() string
	// Head returns the current version.
	Head() Version
	// Manifest returns the description that is sent to peers.
	Manifest() Manifest
	// Plan decides how the kind moves between this release and the peer's. It never fails: an
	// incompatibility is a verdict with a reason.
	Plan(peer Manifest) Plan
	// Container returns the name that one of the head's containers (see package section) has
	// in a version, or "" if that version lacks it or cannot receive it in chunks.
	Container(name string, v Version) string
	// Check returns an error if this release cannot read version v with that fingerprint. Call
	// it for every record and message before DecodeFrom.
	Check(v Version, f Fingerprint) error
}

// A Codec encodes and decodes the head. Every error is an [*Error].
type Codec interface {
	// New returns a pointer to a zero value.
	New() any
	// Encode encodes a value or a pointer to one. Equal values have equal encodings, and the
	// result is within the kind's limits.
	Encode(v any) ([]byte, error)
	// Decode checks b against the kind's limits, decodes it strictly and validates it. It does not retain b.
	Decode(b []byte) (any, error)
	// Valid runs the kind's invariant, the check set with [Validate], on a value, as Decode does.
	Valid(v any) error
	// EncodeJSON encodes a value, or a pointer to one, as JSON.
	EncodeJSON(v any) ([]byte, error)
	// DecodeJSON decodes one JSON value strictly and validates it. It rejects unknown fields,
	// trailing data and input over the limit.
	DecodeJSON(b []byte) (any, error)
}

// A Mover converts a state between versions. Every error is an [*Error]. The Ctx identifies
// the process and may be nil.
//
// Unsupported: only Segue's own packages may use it.
type Mover interface {
	// EncodeAs encodes a value of the head, or a pointer to one, in the head or an older
	// version. It does not modify the value, which must not change during the call.
	EncodeAs(c *Ctx, v any, to Version) ([]byte, error)
	// DecodeFrom decodes the head or an older version into a validated value of the head. It
	// neither retains nor modifies b.
	DecodeFrom(c *Ctx, b []byte, from Version) (any, error)
	// Reads reports whether DecodeFrom would accept an encoding of the head, without decoding
	// it. False is inconclusive: Reads runs no invariant or custom decoder, for example.
	Reads(b []byte) bool
	// Migrate converts encoded state between any two versions. A conversion to the head also
	// decodes and validates the result. The result may be b itself.
	Migrate(c *Ctx, b []byte, from, to Version) ([]byte, error)
	// EncodeJSONAs is EncodeAs in JSON.
	EncodeJSONAs(v any, to Version) ([]byte, error)
	// DecodeJSONFrom is DecodeFrom for JSON.
	DecodeJSONFrom(b []byte, from Version) (any, error)
}

// A Kind is the schema of a state, message or reply whose current Go type is T. It is
// immutable and safe for concurrent use. Create it with [Define].
type Kind[T any] struct {
	c *chain // holds the logic, because generic methods are compiled again for each T
}

// Name implements [Described].
func (k *Kind[T]) Name() string { return k.c.name }

// Head implements [Described].
func (k *Kind[T]) Head() Version { return k.c.head }

// Oldest returns the oldest version that the kind can read and write.
func (k *Kind[T]) Oldest() Version { return k.c.oldest }

// Shape returns the wire shape of a version, and false if the kind has no such
// version.
func (k *Kind[T]) Shape(v Version) (Shape, bool) {
	if !k.c.knows(v) {
		return Shape{}, false
	}

	return k.c.at(v).shape, true
}

// Manifest implements [Described].
func (k *Kind[T]) Manifest() Manifest { return k.c.manifest() }

// Plan implements [Described]. The plan lists the steps that this side runs.
func (k *Kind[T]) Plan(peer Manifest) Plan { return k.c.plan(peer) }

// Check implements [Described]. The error is of [ClassPlan] or [ClassDiverged].
func (k *Kind[T]) Check(v Version, f Fingerprint) error { return k.c.check(v, f) }

// New implements [Codec] and returns a *T.
func (k *Kind[T]) New() any { return new(T) }

// Encode implements [Codec].
func (k *Kind[T]) Encode(v any) ([]byte, error) { return k.EncodeAs(nil, v, k.c.head) }

// Decode implements [Codec] and returns a *T.
func (k *Kind[T]) Decode(b []byte) (any, error) { return k.DecodeFrom(nil, b, k.c.head) }

// Valid implements [Codec].
func (k *Kind[T]) Valid(v any) error { return k.c.accepts(v) }

// EncodeAs implements [Mover].
func (k *Kind[T]) EncodeAs(c *Ctx, v any, to Version) ([]byte, error) { return k.c.encodeAs(c, v, to) }

// DecodeFrom implements [Mover] and returns a *T.
func (k *Kind[T]) DecodeFrom(c *Ctx, b []byte, from Version) (any, error) {
	return k.c.decodeFrom(c, b, from)
}

// Reads implements [Mover].
func (k *Kind[T]) Reads(b []byte) bool { return k.c.reads(b) }

// Import implements [Schema].
func (k *Kind[T]) Import(c *Ctx, b []byte, from Version) (encoded []byte, value any, err error) {
	s, err := k.c.importFrom(c, b, from)

	return s.encoded, s.value, err
}

// Migrate implements [Mover].
func (k *Kind[T]) Migrate(c *Ctx, b []byte, from, to Version) ([]byte, error) {
	return k.c.migrate(c, b, from, to)
}

// Save is [Kind.EncodeAs] for programs that use this package without a node.
func (k *Kind[T]) Save(v *T, to Version) ([]byte, error) { return k.EncodeAs(nil, v, to) }

// Load is [Kind.DecodeFrom] for programs that use this package without a node.
func (k *Kind[T]) Load(b []byte, from Version) (*T, error) {
	v, err := k.c.decodeFrom(nil, b, from)
	if p, ok := v.(*T); ok {
		return p, nil
	}

	return nil, err
}

func (k *Kind[T]) core() *chain { return k.c }
