package schema

import (
	"bytes"
	"slices"

	"github.com/segue-cluster/segue/internal/wire"
)

// restore writes the residue l into the encoded value now, of shape n. It restores a part only if the value in its
// place is unchanged, that is, still has the digest saved in the part's Guard. It reports whether it changed
// anything.
func (n *node) restore(now []byte, l *lost) ([]byte, bool) {
	if len(l.Inner) == 0 {
		if digest(now) != l.Guard || bytes.Equal(now, l.Value) {
			return now, false
		}

		return l.Value, true
	}

	n = n.deref()

	parts, ok := n.parts(now)
	if !ok {
		return now, false // the whole value has been replaced
	}

	p := places{n: n, parts: parts, index: make(map[string]int, len(parts))}
	for i, part := range parts {
		p.index[string(part.Name)] = i
	}

	changed := false
	for i := range l.Inner {
		changed = p.put(&l.Inner[i]) || changed
	}

	if !changed {
		return now, false
	}

	return n.whole(p.joined()), true
}

// places holds the parts of a value while residue is restored into it.
type places struct {
	n     *node
	parts []wire.Field
	index map[string]int
	after []*lost // list elements to reinsert
}

// put restores one part, or a group of parts.
func (p *places) put(l *lost) (changed bool) {
	if l.After {
		p.after = append(p.after, l)

		return p.n.ordered()
	}

	if l.Group {
		if slices.ContainsFunc(l.Inner, func(m lost) bool { return digest(p.value(m.Name)) != m.Guard }) {
			return false
		}

		for i := range l.Inner {
			changed = p.put(&l.Inner[i]) || changed
		}

		return changed
	}

	i, ok := p.index[string(l.Name)]
	if !ok && p.n.ordered() {
		return false // the element is gone
	}

	v, changed := p.n.inner(l.Name).restore(p.value(l.Name), l)

	switch {
	case !changed:
	case ok:
		p.parts[i].Value = v
	default:
		p.index[string(l.Name)] = len(p.parts)
		p.parts = append(p.parts, wire.Field{Name: l.Name, Value: v})
	}

	return changed
}

// joined returns all parts. It reinserts each omitted element after its former predecessor, or at the end if the
// predecessor is gone.
func (p *places) joined() []wire.Field {
	if len(p.after) == 0 || !p.n.ordered() {
		return p.parts
	}

	follow := make(map[string][]wire.Field)

	for _, l := range p.after {
		name := string(l.Name)
		if _, ok := p.index[name]; !ok && name != "" {
			name = "\x00" // stands for the end of the list; the name of an element has at least 8 bytes
		}

		follow[name] = append(follow[name], wire.Field{Value: l.Value})
	}

	all := follow[""]
	for _, part := range p.parts {
		all = append(append(all, part), follow[string(part.Name)]...)
	}

	return append(all, follow["\x00"]...)
}

// value returns the value of a part, nil if it is not there.
func (p *places) value(name []byte) []byte {
	if i, ok := p.index[string(name)]; ok {
		return p.parts[i].Value
	}

	return nil
}

// either reports whether each part of the first value equals the corresponding part of a or of b. All three have
// shape n.
func (n *node) either(is, a, b []byte) bool {
	if bytes.Equal(is, a) || bytes.Equal(is, b) {
		return true
	}

	n = n.deref()
	parts, ok := n.parts(is)
	inA, okA := n.parts(a)
	inB, okB := n.parts(b)

	if !ok || !okA || !okB || (n.ordered() && (len(inA) != len(parts) || len(inB) != len(parts))) {
		return false
	}

	for i, p := range parts {
		var x, y []byte
		if n.ordered() {
			x, y = inA[i].Value, inB[i].Value
		} else {
			x, y = valueOf(inA, p.Name), valueOf(inB, p.Name)
		}

		if !n.inner(p.Name).either(p.Value, x, y) {
			return false
		}
	}

	return n.ordered() || !slices.ContainsFunc(inA, func(p wire.Field) bool {
		return valueOf(parts, p.Name) == nil && valueOf(inB, p.Name) != nil
	})
}
