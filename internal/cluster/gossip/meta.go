package gossip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/segue-cluster/segue"
)

// MaxMetaLen is the longest encoded [Meta], in bytes. It is small because nodes relay each other's metadata in
// packets of 1,400 bytes.
const MaxMetaLen = 200

// metaVersion is the first byte of an encoded Meta, and part of the wire format. A later version may only append
// fields, which this release ignores.
const metaVersion = 1

// metaFixedLen is the length of the fields before the two strings in the wire format.
const metaFixedLen = 1 + 16 + 8 + 2 + 2 + 1 + 2 + 8 + 2

// Flags are a node's boolean metadata.
type Flags uint16

// The flags. They are part of the wire format; only append new ones.
const (
	// FlagVirgin is set while the node belongs to no formed cluster.
	FlagVirgin Flags = 1 << iota
	// FlagDraining is set while the node takes no new shards.
	FlagDraining
	// FlagVoter is reserved. No release sets it.
	FlagVoter
	// FlagLeader is set while the node believes that it leads. A hint.
	FlagLeader
	// FlagStopping is set once the node was told to stop.
	FlagStopping
	// FlagLeaving is set by this package when the node is about to leave gossip. Callers must not set it.
	FlagLeaving
	// FlagConflict is set while the node is in contact with a [ForeignCluster].
	FlagConflict
	// FlagCheckpointed is set once a stopping node has written its state to disk.
	FlagCheckpointed
	// FlagYielding is set while the node has proof that its cluster must yield to a [ForeignCluster].
	FlagYielding
	// FlagDiskStalled is set while the node waits for the disk of its data directory.
	FlagDiskStalled
)

// Has reports whether all flags of x are set in f.
func (f Flags) Has(x Flags) bool { return f&x == x }

// String lists the names of the set flags, separated by commas.
func (f Flags) String() string {
	var names []string

	for i, name := range []string{
		"virgin", "draining", "voter", "leader", "stopping", "leaving", "conflict", "checkpointed", "yielding", "disk-stalled",
	} {
		if f.Has(1 << i) {
			names = append(names, name)
		}
	}

	return strings.Join(names, ",")
}

// Meta is the metadata that a node publishes. It is only a hint: confirm it with the node
// before acting on it.
type Meta struct {
	// Node is the id of the node. Required.
	Node segue.NodeID
	// Cluster is the prefix of the cluster's ID, zero while it is unknown. Nodes with different nonzero prefixes
	// ignore each other.
	Cluster [8]byte
	// DataHost is the host of the data port, 1 to 96 printable ASCII
	// characters; empty stands for the host that the node gossips from.
	DataHost string
	// DataPort is the TCP port of raft, calls and handoffs; 0 is none.
	DataPort uint16
	// Release is the semver of the node's binary, 1 to 64 printable ASCII
	// characters. Required.
	Release string
	// ProtoMin and ProtoMax are the protocol versions that the node speaks.
	ProtoMin, ProtoMax uint16
	// Expect is the number of nodes to wait for before forming a cluster, or 0 if unset.
	Expect uint8
	// Flags are the node's current conditions.
	Flags Flags
	// BootHash identifies the kernel boot that the node runs on, zero if unknown. Nodes with the same hash share a
	// machine, and can confirm each other's death through file locks; see package deathwatch.
	BootHash [8]byte
}

// Limits of the strings of a [Meta], in bytes.
const (
	maxHostLen    = 96
	maxReleaseLen = 64
)

// Validate reports every problem of m at once.
func (m Meta) Validate() error {
	var errs []error
	if m.Node.IsZero() {
		errs = append(errs, errors.New("meta: node ID is required"))
	}

	if m.Release == "" {
		errs = append(errs, errors.New("meta: release is required"))
	}

	if m.ProtoMin > m.ProtoMax {
		errs = append(errs, fmt.Errorf("meta: lowest protocol version %d is above the highest, %d", m.ProtoMin, m.ProtoMax))
	}

	for _, f := range [...]struct {
		what, s string
		limit   int
	}{{"data host", m.DataHost, maxHostLen}, {"release", m.Release, maxReleaseLen}} {
		if len(f.s) > f.limit {
			errs = append(errs, fmt.Errorf("meta: %s %q has %d bytes, at most %d are allowed", f.what, f.s, len(f.s), f.limit))
		}

		if !printable(f.s) {
			errs = append(errs, fmt.Errorf("meta: %s %q contains a space or a non-ASCII character", f.what, f.s))
		}
	}

	if l := m.size(); l > MaxMetaLen {
		errs = append(errs, fmt.Errorf("meta: %d bytes, at most %d are allowed: shorten the data host (%d bytes) or the release (%d bytes)",
			l, MaxMetaLen, len(m.DataHost), len(m.Release)))
	}

	return errors.Join(errs...)
}

func (m Meta) size() int { return metaFixedLen + 1 + len(m.DataHost) + 1 + len(m.Release) }

// Encode returns the wire form of m, at most [MaxMetaLen] bytes, or the error of
// [Meta.Validate].
func (m Meta) Encode() ([]byte, error) {
	if err := m.Validate(); err != nil {
		return nil, err
	}

	b := make([]byte, 0, MaxMetaLen)
	b = append(b, metaVersion)
	b = append(b, m.Node[:]...)
	b = append(b, m.Cluster[:]...)
	b = binary.BigEndian.AppendUint16(b, m.ProtoMin)
	b = binary.BigEndian.AppendUint16(b, m.ProtoMax)
	b = append(b, m.Expect)
	b = binary.BigEndian.AppendUint16(b, uint16(m.Flags))
	b = append(b, m.BootHash[:]...)
	b = binary.BigEndian.AppendUint16(b, m.DataPort)

	for _, s := range [...]string{m.DataHost, m.Release} {
		b = append(b, byte(len(s)))
		b = append(b, s...)
	}

	return b, nil
}

// DecodeMeta reverses [Meta.Encode] and validates the result. Trailing bytes are accepted only from a later
// version of the encoding.
func DecodeMeta(b []byte) (Meta, error) {
	switch {
	case len(b) < metaFixedLen:
		return Meta{}, fmt.Errorf("meta has %d bytes, want at least %d", len(b), metaFixedLen)
	case b[0] < metaVersion:
		return Meta{}, fmt.Errorf("meta has version %d, want %d or later", b[0], metaVersion)
	}

	m := Meta{
		Node: segue.NodeID(b[1:17]), Cluster: [8]byte(b[17:25]),
		ProtoMin: binary.BigEndian.Uint16(b[25:]), ProtoMax: binary.BigEndian.Uint16(b[27:]),
		Expect: b[29], Flags: Flags(binary.BigEndian.Uint16(b[30:])),
		BootHash: [8]byte(b[32:40]), DataPort: binary.BigEndian.Uint16(b[40:]),
	}
	rest := b[metaFixedLen:]

	for _, s := range [...]*string{&m.DataHost, &m.Release} {
		if len(rest) == 0 || len(rest) < 1+int(rest[0]) {
			return Meta{}, errors.New("meta is truncated inside a string")
		}

		*s, rest = string(rest[1:1+int(rest[0])]), rest[1+int(rest[0]):]
	}

	if b[0] == metaVersion && len(rest) > 0 {
		return Meta{}, fmt.Errorf("meta of version %d has %d trailing bytes", metaVersion, len(rest))
	}

	if err := m.Validate(); err != nil {
		return Meta{}, err
	}

	return m, nil
}

// printable reports whether s can be shown and put into an address as it is.
func printable(s string) bool {
	for i := range len(s) {
		if s[i] <= ' ' || s[i] > '~' {
			return false
		}
	}

	return true
}
