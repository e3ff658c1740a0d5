package statejson

import (
	"bytes"
	"encoding/json"
	"errors"
	"iter"
	"reflect"

	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/wire/wirejson"
)

// A raw is one valid JSON value without surrounding space, or nil for none. It is read in place,
// because a tree of maps would take about 35 times its size.
type raw []byte

// parse checks JSON from a client.
func parse(b []byte, memory *membudget.Claim) (raw, error) {
	if !json.Valid(b) {
		return nil, errors.New("it is not one valid JSON value")
	}

	untyped := reflect.TypeFor[json.RawMessage]()
	if err := memory.Take(wirejson.Footprint(b, untyped)); err != nil {
		return nil, err
	}

	_, err := wirejson.Normalize(b, untyped)

	return bytes.TrimSpace(b), err
}

func (r raw) is(first byte) bool { return len(r) > 0 && r[0] == first }

// text returns the value of a string.
func (r raw) text() (s string, ok bool) {
	switch {
	case !r.is('"'):
		return "", false
	case bytes.IndexByte(r, '\\') < 0:
		return string(r[1 : len(r)-1]), true
	}

	err := json.Unmarshal(r, &s)

	return s, err == nil
}

// A cursor is the unread part of a JSON list or object, without the brackets.
type cursor []byte

func (r raw) open() cursor { return cursor(r[1 : len(r)-1]) }

// next returns an element, a name or the value of a member, and nil at the end.
func (c *cursor) next() raw {
	rest := bytes.TrimLeft(*c, ",: \t\r\n")
	if len(rest) == 0 {
		return nil
	}

	end := wirejson.End(rest, 0)
	*c = rest[end:]

	return rest[:end]
}

// length returns the number of elements of a list.
func (r raw) length() (n int) {
	for c := r.open(); c.next() != nil; {
		n++
	}

	return n
}

// members yields nothing unless r is an object.
func (r raw) members() iter.Seq2[string, raw] {
	return func(yield func(string, raw) bool) {
		if !r.is('{') {
			return
		}

		for c := r.open(); ; {
			name, ok := c.next().text()
			if !ok || !yield(name, c.next()) {
				return
			}
		}
	}
}

// only returns the member of an object that has exactly one.
func (r raw) only() (name string, value raw) {
	for n, v := range r.members() {
		if value != nil {
			return "", nil
		}

		name, value = n, v
	}

	return name, value
}

// canonical returns r as compact JSON with sorted names.
func (r raw) canonical(memory *membudget.Claim) (string, error) {
	if err := memory.Borrow(6*len(r) + wirejson.Footprint(r, reflect.TypeFor[any]())); err != nil {
		return "", err
	}

	var tree any

	dec := json.NewDecoder(bytes.NewReader(r))
	dec.UseNumber()
	err := dec.Decode(&tree)

	return string(format(tree)), err
}

// format encodes a string, or what encoding/json has decoded.
func format(tree any) raw {
	var b bytes.Buffer

	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	_ = enc.Encode(tree) // every tree can be encoded

	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}
