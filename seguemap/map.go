package seguemap

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node"
)

const (
	minBackoff = 200 * time.Microsecond
	maxBackoff = 50 * time.Millisecond
	// This many conflicting attempts of [Map.Update] add up to about 25 seconds of backoff.
	maxAttempts = 1000

	hashPrefix = "#"
)

var (
	// ErrDelete may be returned by the function of [Map.Update] to delete the entry atomically.
	// Update then returns the zero value and no error.
	ErrDelete = errors.New("delete this entry")

	// ErrConflict is returned by [Map.Update] if other writers kept changing the entry. Nothing
	// was written.
	ErrConflict = errors.New("too many concurrent writes to the key")
)

// A Map is a cluster-wide map from strings to values of type V. It is safe for concurrent use.
type Map[V any] struct {
	def  *Definition[V]
	node *node.Node
}

// A WriteOption sets the lifetime of an entry.
type WriteOption func(*write)

// TTL makes the entry expire d after the write, or immediately if d is not positive.
func TTL(d time.Duration) WriteOption {
	return func(w *write) { w.Expiry, w.TTL = expiryTTL, d }
}

// NoExpiry removes the entry's TTL.
func NoExpiry() WriteOption {
	return func(w *write) { w.Expiry = expiryNever }
}

// Get returns the value of a key, and whether the key exists.
func (m *Map[V]) Get(ctx context.Context, key string) (value V, found bool, err error) {
	s, err := m.read(ctx, m.processKey(key))

	return s.value, s.found(), m.wrap("get", err)
}

// Put replaces the value of a key. Without [TTL], the entry does not expire.
func (m *Map[V]) Put(ctx context.Context, key string, value V, options ...WriteOption) error {
	p, err := m.def.encode(&value, nil)
	if err == nil {
		_, err = m.write(ctx, key, write{Value: p, Expiry: expiryNever}, options)
	}

	return m.wrap("put", err)
}

// Delete removes a key if it exists.
func (m *Map[V]) Delete(ctx context.Context, key string) error {
	_, err := m.write(ctx, key, write{}, nil)
	if errors.Is(err, segue.ErrMemoryLimit) { // deleting an absent key takes a new process, which a full node refuses
		if s, unread := m.read(ctx, m.processKey(key)); unread == nil && !s.found() {
			return nil
		}
	}

	return m.wrap("delete", err)
}

// Update atomically changes the value of a key and returns the result. The entry keeps its
// expiry time unless an option sets another.
//
// The function receives a copy of the value, or the zero value if the key is absent. It runs on
// the caller's goroutine, and runs again if another write intervenes, so it should have no side
// effects. If it returns an error other than [ErrDelete], nothing is written and Update returns
// that error unchanged.
func (m *Map[V]) Update(ctx context.Context, key string, change func(value *V, found bool) error, options ...WriteOption) (V, error) {
	var zero V

	backoff := clock.Backoff{Min: minBackoff, Max: maxBackoff}

	for range maxAttempts {
		value, result, err := m.tryUpdate(ctx, key, change, options)
		if err != nil {
			return zero, err
		}

		if !result.Conflict {
			return value, nil
		}

		if !clock.Pause(ctx, rand.N(backoff.Next())) {
			return zero, m.wrap("update", fmt.Errorf("%w: %w", ErrConflict, context.Cause(ctx)))
		}
	}

	return zero, m.wrap("update", ErrConflict)
}

func (m *Map[V]) tryUpdate(
	ctx context.Context, key string, change func(*V, bool) error, options []WriteOption,
) (value V, result writeResult, err error) {
	s, err := m.read(ctx, m.processKey(key))
	if err != nil {
		return value, result, m.wrap("update", err)
	}

	w := write{Conditional: true, Revision: s.revision}

	if err := change(&s.value, s.found()); !errors.Is(err, ErrDelete) {
		if err != nil {
			return value, result, err
		}

		w.Value, err = m.def.encode(&s.value, s.residue)
		if err != nil {
			return value, result, m.wrap("update", err)
		}

		value = s.value
	}

	result, err = m.write(ctx, key, w, options)

	return value, result, m.wrap("update", err)
}

// Range calls visit for each entry, in no particular order, until it returns false. The
// function may use the map.
//
// Range is not a snapshot: an entry that exists throughout is visited once, and others may be
// skipped. It costs a [node.Node.Keys] scan and one read per entry.
func (m *Map[V]) Range(ctx context.Context, visit func(key string, value V) bool) error {
	for processKey, err := range m.node.Keys(ctx, m.name(), "") {
		if err != nil {
			return m.wrap("range", err)
		}

		s, err := m.read(ctx, processKey)
		if err != nil {
			return m.wrap("range", err)
		}

		if s.found() && !visit(s.key, s.value) {
			break
		}
	}

	return nil
}

// A snapshot is a decoded entry.
type snapshot[V any] struct {
	key      string
	value    V
	residue  schema.Residue
	revision uint64
}

func (s *snapshot[V]) found() bool { return s.revision != 0 }

func (m *Map[V]) read(ctx context.Context, processKey string) (s snapshot[V], err error) {
	e, err := node.Call[entry](ctx, m.node, m.name()+"/"+processKey, get{})
	if errors.Is(err, segue.ErrNotFound) {
		return s, nil
	}

	if err != nil || e.Revision == 0 {
		return s, err
	}

	s.value, s.residue, err = m.def.decode(e.Value)
	if err != nil {
		return s, fmt.Errorf("entry %q: %w", processKey, err)
	}

	s.key, s.revision = processKey, e.Revision
	if strings.HasPrefix(processKey, hashPrefix) {
		s.key = string(e.Key)
	}

	return s, nil
}

func (m *Map[V]) write(ctx context.Context, key string, w write, options []WriteOption) (writeResult, error) {
	for _, o := range options {
		o(&w)
	}

	processKey := m.processKey(key)
	if processKey != key {
		w.Key = []byte(key)
	}

	return node.Call[writeResult](ctx, m.node, m.name()+"/"+processKey, w)
}

// processKey returns the key of the process that holds a map key. A key is hashed if it is not valid in an
// address, or if it starts with hashPrefix and so could collide with a hashed one. The mapping must never change,
// or existing entries would no longer be found.
func (m *Map[V]) processKey(key string) string {
	if !strings.HasPrefix(key, hashPrefix) && (segue.Address{Kind: m.name(), Key: key}).Validate() == nil {
		return key
	}

	sum := sha256.Sum256([]byte(key))

	return hashPrefix + hex.EncodeToString(sum[:])
}

func (m *Map[V]) name() string { return m.def.entries.Name() }

func (m *Map[V]) wrap(operation string, err error) error {
	if err == nil {
		return nil
	}

	return fmt.Errorf("map %s: %s: %w", m.name(), operation, err)
}
