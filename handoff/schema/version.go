package schema

import (
	"encoding/hex"
	"fmt"
)

// A Version numbers the shapes of a kind: 1, 2, 3 and so on, never reused. Every change of
// encoded shape or of meaning needs a new one. It is independent of release numbers. Zero
// means "no version".
type Version uint32

// next returns the neighbor of v in direction d.
func (v Version) next(d Direction) Version {
	if d == Down {
		return v - 1
	}

	return v + 1
}

// MaxVersions is the maximum number of versions that a kind supports, including its head. It
// also bounds a peer's manifest.
const MaxVersions = 1024

// A Fingerprint identifies the wire shape of one version: the first 8 bytes of
// a SHA-256 over [Shape.String]. Two releases that show different fingerprints
// for one version have diverged histories. The zero value means "unknown".
type Fingerprint [8]byte

// ParseFingerprint parses the format of [Fingerprint.String].
//
// Unsupported: only Segue's own packages may use it.
func ParseFingerprint(s string) (Fingerprint, error) {
	var f Fingerprint
	if len(s) != hex.EncodedLen(len(f)) {
		return Fingerprint{}, fmt.Errorf("fingerprint %q has %d characters, want %d hex digits", s, len(s), hex.EncodedLen(len(f)))
	}

	if _, err := hex.Decode(f[:], []byte(s)); err != nil {
		return Fingerprint{}, fmt.Errorf("fingerprint %q: %w", s, err)
	}

	return f, nil
}

// IsZero reports whether f is unknown.
func (f Fingerprint) IsZero() bool { return f == Fingerprint{} }

// String returns 16 lower-case hex digits.
func (f Fingerprint) String() string { return hex.EncodeToString(f[:]) }

// MarshalText returns [Fingerprint.String].
func (f Fingerprint) MarshalText() ([]byte, error) { return []byte(f.String()), nil }

// UnmarshalText parses the format of [Fingerprint.MarshalText].
func (f *Fingerprint) UnmarshalText(b []byte) error {
	v, err := ParseFingerprint(string(b))
	if err != nil {
		return err
	}

	*f = v

	return nil
}

// A Direction is the direction in which a step runs.
type Direction uint8

// The directions.
const (
	// Up leads to the next version, as in an upgrade.
	Up Direction = iota + 1
	// Down leads to the previous version, as in a rollback.
	Down
)

// reverse returns the other direction.
func (d Direction) reverse() Direction { return Up + Down - d }

// String returns "up" or "down", and "none" for the zero value.
func (d Direction) String() string {
	switch d {
	case Up:
		return "up"
	case Down:
		return "down"
	}

	return "none"
}
