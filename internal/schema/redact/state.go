package redact

import (
	"crypto/rand"
	"fmt"
	"reflect"
	"slices"

	"github.com/segue-cluster/segue/handoff/schema"
)

// State redacts an encoded state of the current version. Kept lists the paths of the fields that could not be
// redacted, such as "Items[].Price".
func State(s schema.Schema, state []byte) (redacted []byte, kept []string, err error) {
	var r replacer
	if _, err := rand.Read(r.secret[:]); err != nil {
		return nil, nil, fmt.Errorf("redact: %w", err)
	}

	return r.state(s, state)
}

func (r *replacer) state(s schema.Schema, state []byte) (redacted []byte, kept []string, err error) {
	v, err := s.Decode(state)
	if err != nil {
		return nil, nil, err
	}

	r.walk(reflect.ValueOf(v).Elem(), "") // collect the paths
	slices.Sort(r.paths)

	reachable := reachableVersions(s, state)

	for _, path := range r.paths {
		r.only = path

		next, err := r.replace(s, state)
		if err != nil || !slices.Equal(reachableVersions(s, next), reachable) {
			kept = append(kept, path)

			continue
		}

		state = next
	}

	return state, kept, nil
}

// replace returns state with the data at the path r.only replaced. It fails if the result is not valid.
func (r *replacer) replace(s schema.Schema, state []byte) ([]byte, error) {
	v, err := s.Decode(state)
	if err != nil {
		return nil, err
	}

	r.failed = false
	r.walk(reflect.ValueOf(v).Elem(), "")

	if r.failed {
		return nil, errSame
	}

	b, err := s.Encode(v)
	if err != nil {
		return nil, err
	}

	_, err = s.Decode(b)

	return b, err
}

// reachableVersions returns the older versions to which a state of the current version converts.
func reachableVersions(s schema.Schema, state []byte) []schema.Version {
	m := s.Manifest()

	var reachable []schema.Version

	for v := m.Oldest; v < m.Head; v++ {
		if _, err := s.Migrate(nil, state, m.Head, v); err == nil {
			reachable = append(reachable, v)
		}
	}

	return reachable
}
