// Package leader gives the handoff protocol's tests the replicated state machine and the leader's decisions. No package
// can import the internals of both planes directly.
package leader

import (
	"bytes"
	"cmp"
	"time"
	"weak"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/history"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// These aliases export the types of package succession.
type (
	Evidence = succession.Evidence
	Member   = succession.Member
	Offer    = succession.Offer
	Shard    = succession.Shard
)

// These variables export the functions of package succession.
var (
	Decide           = succession.Decide
	Aborts           = succession.Aborts
	MirroredOwners   = succession.MirroredOwners
	NoteRestores     = succession.NoteRestores
	Suspension       = succession.Suspension
	SuspendWithdrawn = succession.SuspendWithdrawn
)

// A Log is an immutable Raft log of a cluster with one shard, and the state after its last entry. The zero Log is empty.
type Log struct {
	Table        *ownership.Table
	States       []fsm.ShardState
	FormerMirror fsm.FormerMirror
	Owners       [2][]segue.Incarnation // the former owners of the shard and of its first quarantine, newest first
	Err          error                  // why the last entry was refused

	previous *Log // set only if the image omits something
	entry    []byte
	next     map[string]weak.Pointer[Log]
	image    fsm.Image
	snapshot []byte // the encoded image, once it was needed
	latest   *latest
}

// latest caches the state machine of the newest Log among those with a common beginning.
type latest struct {
	log     *Log
	machine *fsm.Machine
}

// Append returns the log with a further entry.
func (l *Log) Append(cmd ownership.Command) *Log {
	entry, err := ownership.Encode(cmd, 1, 1)
	must(err)

	if next := l.next[string(entry)].Value(); next != nil {
		return next
	}

	m := l.take()
	result := apply(m, entry)

	next := &Log{FormerMirror: m.FormerMirror(0), Err: result.Err(), entry: entry, image: m.Image(), latest: cmp.Or(l.latest, &latest{})}
	next.Table = next.image.Table
	next.image.Metadata.Events = history.Past{From: next.Table.Index}
	_, next.States = m.States()
	next.Owners = [2][]segue.Incarnation{m.Lineage(0).Owners, m.Lineage(1).Owners}
	*next.latest = latest{next, m}

	if next.FormerMirror.Resumed {
		next.previous = l
	}

	if l.next == nil {
		l.next = map[string]weak.Pointer[Log]{}
	}

	l.next[string(entry)] = weak.Make(next)

	return next
}

// take returns a machine that has applied the log.
func (l *Log) take() *fsm.Machine {
	if l.latest != nil && l.latest.log == l {
		return l.latest.machine
	}

	if l.previous != nil {
		m := l.previous.take()
		apply(m, l.entry)

		return m
	}

	m := fsm.New(fsm.Hooks{Fatal: must})
	if l.Table == nil {
		return m
	}

	if l.snapshot == nil {
		var b bytes.Buffer

		_, err := l.image.WriteTo(&b)
		must(err)

		l.snapshot = b.Bytes()
	}

	must(m.Restore(bytes.NewReader(l.snapshot)))

	return m
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func apply(m *fsm.Machine, entry []byte) ownership.Result {
	return m.Apply(m.Table().Index+1, time.Time{}, entry).(fsm.Outcome).Result
}
