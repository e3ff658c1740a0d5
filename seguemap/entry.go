package seguemap

import (
	"time"

	"github.com/segue-cluster/segue/internal/base/prompt"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node"
)

// These types are recorded in users' lock files and checkpoints. Their names and fields must never change: a
// change would need a new schema version, but their versions follow that of the user's value type.
type (
	entry struct {
		Key      []byte // the original key, set only if the process key is its hash
		Value    packed
		Revision uint64    // identifies the last write; random, so that a recreated entry repeats none; 0 if absent
		Expires  time.Time // zero for never
	}

	get    struct{}
	expire struct{}

	write struct {
		Key         []byte
		Value       packed // empty to delete
		Conditional bool
		Revision    uint64 // the revision that the entry must have, if Conditional is set
		Expiry      expiry
		TTL         time.Duration
	}

	writeResult struct{ Conflict bool }
)

// An expiry says how a write changes the lifetime of an entry.
type expiry uint8

const (
	expiryKeep expiry = iota
	expiryNever
	expiryTTL
)

const expiryTimer = "ttl"

// KeepsOwnResidue implements [wire.OwnResidue]. A [packed] value contains its residue, so package schema need not
// compute any for the entry.
func (*entry) KeepsOwnResidue(wire.Internal) {}

func entryValue(e *entry) *packed { return &e.Value }
func writeValue(w *write) *packed { return &w.Value }

// live hides an expired entry whose timer has yet to fire.
func (e *entry) live(t *node.Turn) entry {
	if !e.Expires.IsZero() && !t.Instant(wire.Internal{}).Earliest().Before(e.Expires) {
		return entry{}
	}

	return *e
}

// Prompt implements [prompt.Message]. It marks the handler of get as unable to block, so that a node runs it
// directly on the goroutine that reads the connection.
func (get) Prompt(prompt.Mark) {}

// Deletes implements [prompt.Deletion].
func (w write) Deletes(prompt.Mark) bool { return len(w.Value) == 0 }

func handleGet(t *node.Turn, e *entry, _ get) (entry, error) { return e.live(t), nil }

func handleExpire(t *node.Turn, _ *entry, _ expire) (struct{}, error) {
	t.End()

	return struct{}{}, nil
}

func (c *codec) handleWrite(t *node.Turn, e *entry, w write) (writeResult, error) {
	current := e.live(t)

	if err := c.check(w.Value); err != nil || (w.Conditional && w.Revision != current.Revision) {
		if current.Revision == 0 {
			t.End()
		}

		return writeResult{Conflict: err == nil}, err
	}

	next := entry{Key: w.Key, Value: w.Value, Revision: t.Rand().Uint64() | 1}

	switch {
	case len(w.Value) == 0, w.Expiry == expiryTTL && w.TTL <= 0:
		t.End()
	case w.Expiry == expiryTTL:
		if err := t.After(expiryTimer, w.TTL, expire{}); err != nil {
			return writeResult{}, err
		}

		next.Expires = t.Instant(wire.Internal{}).Latest().Add(w.TTL).UTC()
	case w.Expiry == expiryKeep && current.Revision != 0:
		next.Expires = current.Expires
	default:
		t.Cancel(expiryTimer)
	}

	*e = next

	return writeResult{}, nil
}
