package record

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
)

// A digest has the schema version of a body in its high 16 bits, and a hash of the body's name and bytes in the
// low 48. It is part of the wire format.
const digestHashBits = 48

// Digest returns the [Request].Digest of a message, which reveals a request ID that is reused for other content.
// Call it before the message is converted to a peer's schema version.
func (b *Body) Digest() uint64 {
	version := uint64(b.Version)
	if b.Codec == CodecJSON {
		version = math.MaxUint16
	}

	h := sha256.New()
	h.Write(append([]byte(b.Name), 0))
	h.Write(b.Bytes)

	return version<<digestHashBits | binary.BigEndian.Uint64(h.Sum(nil))>>(64-digestHashBits)
}

// Conflict reports whether two digests prove that their messages differ. Digests of different
// schema versions prove nothing: a conversion may add and drop fields.
func Conflict(a, b uint64) bool {
	return a != 0 && b != 0 && a != b && a>>digestHashBits == b>>digestHashBits
}

// Stamp records the digest of a request in its reply, which carries it to mirrors, stores and
// later owners. It uses a field that the reply leaves empty, and that older releases pass on
// unread: the fingerprint of an absent body, or else the error text.
func Stamp(r *Reply, digest uint64) {
	switch {
	case digest == 0:
	case r.Body.Codec == CodecNone:
		binary.BigEndian.PutUint64(r.Body.Fingerprint[:], digest)
	case r.Code == "":
		r.Detail = fmt.Sprintf("%x", digest)
	}
}

// StampOf returns the digest that [Stamp] recorded, or 0.
func StampOf(r *Reply) uint64 {
	if r.Body.Codec == CodecNone {
		return binary.BigEndian.Uint64(r.Body.Fingerprint[:])
	}

	if r.Code != "" || r.Detail == "" {
		return 0
	}

	var digest uint64

	//stylecheck:prose the field holds a number here
	_, _ = fmt.Sscanf(r.Detail, "%x", &digest) // only Stamp gives a successful reply a text

	return digest
}
