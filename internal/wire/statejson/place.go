package statejson

import (
	"cmp"
	"regexp"
	"strconv"
)

// A place is a position in a JSON value. Its path is built only on demand.
type place struct {
	parent     *place // nil at the root
	name       string
	index      int // the index in a list, or -1 for a member of an object
	depth      int
	positional bool // the path contains a list index
}

var identifier = regexp.MustCompile(`^[A-Za-z_]\w*$`)

func (p place) member(name string) place { return place{&p, name, -1, p.depth + 1, p.positional} }

func (p place) element(i int) place { return place{&p, "", i, p.depth + 1, true} }

func (p place) inner() place {
	p.depth++

	return p
}

// String returns the path in the syntax of jq.
func (p place) String() string { return cmp.Or(string(p.path()), ".") }

func (p place) path() []byte {
	if p.parent == nil {
		return nil
	}

	b := p.parent.path()
	if p.index < 0 || len(b) == 0 {
		b = append(b, '.')
	}

	switch {
	case p.index >= 0:
		return append(b, "["+strconv.Itoa(p.index)+"]"...)
	case identifier.MatchString(p.name):
		return append(b, p.name...)
	}

	return strconv.AppendQuote(b, p.name)
}
