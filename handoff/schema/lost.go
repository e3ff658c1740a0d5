package schema

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/segue-cluster/segue/internal/wire"
)

// maxLostDepth is the depth to which states are compared part by part. Deeper values are compared whole.
const maxLostDepth = 12

// A lost is a part of a state that a step discarded: a whole value, or parts inside one. It is restored only if
// the value at its position still matches Guard. It is part of the wire format: a change needs a new
// residueFormat.
type lost struct {
	// Name is a field name, an encoded map key, or a digest that identifies a list element; see [node.parts]. It
	// is empty for the whole state and for a group.
	Name []byte `msgpack:"n,omitempty"`
	// Value is the original encoding, or empty if the part was absent.
	Value []byte `msgpack:"v,omitempty"`
	// Guard is the digest of the value that the reverse step produced instead of Value.
	Guard uint64 `msgpack:"g,omitempty"`
	// Inner lists the lost parts of a value that was not saved whole.
	Inner []lost `msgpack:"i,omitempty"`
	// Group is set if the inner parts are restored together or not at all.
	Group bool `msgpack:"t,omitempty"`
	// After is set for a list element that the reverse step omits. Name then identifies the preceding element, and
	// is empty at the start of the list.
	After bool `msgpack:"a,omitempty"`
}

// digest hashes an encoded value, and returns 0 for an absent one. It is part of the wire format. It ignores time
// zones, so that guards still match in state that Segue 0.1.0 has stored, which has only UTC times.
func digest(b []byte) uint64 {
	if len(b) == 0 {
		return 0
	}

	sum := sha256.Sum256(wire.StripZones(b))

	return binary.BigEndian.Uint64(sum[:]) | 1
}

// lacks returns the parts of an original value (was) that its round trip (is) did not reproduce, and whether there
// are any. Both values have shape n.
func (n *node) lacks(was, is []byte, depth int) (lost, bool) {
	if bytes.Equal(was, is) {
		return lost{}, false
	}

	n = n.deref()
	old, ok := n.parts(was)
	now, also := n.parts(is)

	if !ok || !also || none(was) || depth == maxLostDepth || (n.ordered() && len(old) < len(now)) {
		return lost{Value: was, Guard: digest(is)}, true
	}

	var (
		parts  []lost
		before []byte
	)

	for len(old)+len(now) > 0 {
		var a, b wire.Field // the next part in old and in now; zero where it is missing

		order := n.order(old, now)
		if order <= 0 {
			a, old = old[0], old[1:]
		}

		name := a.Name
		if order >= 0 { // prefer the name in now, because restore searches the round-tripped value
			b, now = now[0], now[1:]
			name = b.Name
		}

		if n.ordered() && order < 0 {
			parts = append(parts, lost{Name: before, Value: a.Value, After: true})

			continue
		}

		before = name

		if part, differs := n.inner(name).lacks(a.Value, b.Value, depth+1); differs {
			part.Name = name
			parts = append(parts, part)
		}
	}

	if len(parts) == 0 { // for example, an empty map became nil
		return lost{Value: was, Guard: digest(is)}, true
	}

	return lost{Inner: n.together(parts, was, is)}, true
}

// order reports which list has the next part: negative for old, positive for now, 0 for both. While old has more
// elements, a mismatching element is assumed to be missing from now.
func (n *node) order(old, now []wire.Field) int {
	switch {
	case len(old) == 0:
		return 1
	case len(now) == 0:
		return -1
	case !n.ordered():
		return bytes.Compare(old[0].Name, now[0].Name)
	case len(old) > len(now) && !bytes.Equal(old[0].Name, now[0].Name):
		return -1
	}

	return 0
}

// together replaces the lost fields that belong to a [Group] by one part that holds all fields of that group, so
// that they are restored together or not at all.
func (n *node) together(parts []lost, was, is []byte) []lost {
	groups := map[string]lost{}

	for _, p := range parts {
		if name := n.fields[string(p.Name)].group; name != "" {
			groups[name] = lost{Group: true}
		}
	}

	if len(groups) == 0 {
		return parts
	}

	old, _ := n.parts(was)
	now, _ := n.parts(is)

	parts = slices.DeleteFunc(parts, func(p lost) bool { return n.fields[string(p.Name)].group != "" })

	for _, field := range slices.Sorted(maps.Keys(n.fields)) {
		if g, ok := groups[n.fields[field].group]; ok {
			name := []byte(field)
			g.Inner = append(g.Inner, lost{Name: name, Value: valueOf(old, name), Guard: digest(valueOf(now, name))})
			groups[n.fields[field].group] = g
		}
	}

	for _, name := range slices.Sorted(maps.Keys(groups)) {
		parts = append(parts, groups[name])
	}

	return parts
}
