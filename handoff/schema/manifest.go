package schema

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// Limits of a peer's [Manifest].
const (
	// MaxReason is the maximum length of a reason, in bytes.
	MaxReason = 1024
	// MaxManifestExt is the maximum number of entries in [Manifest].Ext.
	MaxManifestExt = 16
)

// A Manifest describes one kind in one release. Nodes exchange manifests in their handshake,
// and both derive the same plan from them. It is part of the wire format: fields never change,
// and additions go in Ext.
type Manifest struct {
	// Kind is the name of the schema.
	Kind string `msgpack:"kind"`
	// Oldest and Head are the range of supported versions.
	Oldest Version `msgpack:"oldest"`
	Head   Version `msgpack:"head"`
	// Fingerprints of Oldest to Head, in this order.
	Fingerprints []Fingerprint `msgpack:"prints"`
	// Exits are the irreversible steps, sorted by From.
	Exits []Exit `msgpack:"exits,omitempty"`
	// Unknown says what a peer that does not define the kind does with its processes: store them undecoded ("" or
	// [VerdictPark]), discard them ([VerdictDrop]), or have them restart empty ([VerdictRestart]).
	Unknown Verdict `msgpack:"unknown,omitempty"`
	// Ext is for later releases. Unknown entries are ignored.
	Ext map[string][]byte `msgpack:"ext,omitempty"`
}

// An Exit is an irreversible step. It is part of the wire format.
type Exit struct {
	// From is the older version of the step.
	From Version `msgpack:"from"`
	// Verdict is [VerdictOneWay] or [VerdictRestart].
	Verdict Verdict `msgpack:"verdict"`
	// Reason is for the operator, at most [MaxReason] bytes.
	Reason string `msgpack:"reason"`
}

// Fingerprint returns the fingerprint of v, and false if m does not have it.
func (m Manifest) Fingerprint(v Version) (Fingerprint, bool) {
	if v < m.Oldest || v > m.Head || int64(v-m.Oldest) >= int64(len(m.Fingerprints)) {
		return Fingerprint{}, false
	}

	return m.Fingerprints[v-m.Oldest], true
}

// Validate reports every problem of m, which may come from a peer.
func (m Manifest) Validate() error {
	var errs []error

	if err := validateName(m.Kind); err != nil {
		errs = append(errs, err)
	}

	n := int64(m.Head) - int64(m.Oldest) + 1

	switch {
	case m.Oldest < 1 || n < 1 || n > MaxVersions:
		errs = append(errs, fmt.Errorf("invalid version range %d to %d: want 1 to %d versions, starting at 1 or later",
			m.Oldest, m.Head, MaxVersions))
	case n != int64(len(m.Fingerprints)):
		errs = append(errs, fmt.Errorf("%d fingerprints for %d versions", len(m.Fingerprints), n))
	}

	if slices.Contains(m.Fingerprints, Fingerprint{}) {
		errs = append(errs, errors.New("a fingerprint is zero"))
	}

	switch m.Unknown { //nolint:exhaustive // the default case rejects all other verdicts
	case "", VerdictPark, VerdictDrop, VerdictRestart:
	default:
		errs = append(errs, fmt.Errorf("invalid verdict %.64q for an unknown kind", string(m.Unknown)))
	}

	for i, e := range m.Exits {
		if e.From < m.Oldest || e.From >= m.Head || (i > 0 && e.From <= m.Exits[i-1].From) {
			errs = append(errs, fmt.Errorf("exit %d leaves version %d: out of order or outside the supported versions", i, e.From))
		}

		if e.Verdict != VerdictOneWay && e.Verdict != VerdictRestart {
			errs = append(errs, fmt.Errorf("exit %d: invalid step verdict %.64q", i, string(e.Verdict)))
		}

		if len(e.Reason) > MaxReason {
			errs = append(errs, fmt.Errorf("exit %d has a reason of %d bytes, at most %d are allowed", i, len(e.Reason), MaxReason))
		}
	}

	if len(m.Ext) > MaxManifestExt {
		errs = append(errs, fmt.Errorf("%d unknown entries, at most %d are allowed", len(m.Ext), MaxManifestExt))
	}

	return errors.Join(errs...)
}

// manifest describes c to a peer.
func (c *chain) manifest() Manifest {
	m := Manifest{Kind: c.name, Oldest: c.oldest, Head: c.head, Fingerprints: make([]Fingerprint, len(c.versions))}
	for i := range c.versions {
		m.Fingerprints[i] = c.versions[i].print
	}

	if c.division != nil {
		m.Ext = map[string][]byte{extChunks: binary.BigEndian.AppendUint32(nil, uint32(c.division.oldest))}
	}

	for _, s := range c.steps {
		if s.exit != "" {
			m.Exits = append(m.Exits, Exit{From: s.from, Verdict: s.exit, Reason: s.note})
		}
	}

	return m
}
