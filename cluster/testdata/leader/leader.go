// Package leader gives the handoff protocol's tests the replicated state machine and the leader's decisions. No package
// can import the internals of both planes directly.
package leader

import (
	"time"

	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/cluster/ownership"
)

// The types of package succession.
type (
	Evidence = succession.Evidence
	Member   = succession.Member
	Shard    = succession.Shard
)

// Its functions.
var (
	Decide         = succession.Decide
	Aborts         = succession.Aborts
	MirroredOwners = succession.MirroredOwners
)

// A Log is an immutable Raft log of a cluster with one shard, and the state after its last entry. The zero Log is empty.
type Log struct {
	Table        *ownership.Table
	States       []fsm.ShardState
	FormerMirror fsm.FormerMirror
	Err          error // why the last entry was refused

	previous *Log
	entry    []byte
	next     map[string]*Log
	machine  *fsm.Machine // nil once a longer log has taken it
}

// Append returns the log with a further entry.
func (l *Log) Append(cmd ownership.Command) *Log {
	entry, err := ownership.Encode(cmd, 1, 1)
	if err != nil {
		panic(err)
	}

	if next := l.next[string(entry)]; next != nil {
		return next
	}

	m := l.take()
	result := apply(m, entry)
	next := &Log{Table: m.Table().Clone(), FormerMirror: m.FormerMirror(0), Err: result.Err(), previous: l, entry: entry, machine: m}
	_, next.States = m.States()

	if l.next == nil {
		l.next = map[string]*Log{}
	}

	l.next[string(entry)] = next

	return next
}

// take returns a machine that has applied the log.
func (l *Log) take() (m *fsm.Machine) {
	switch {
	case l.machine != nil:
		m, l.machine = l.machine, nil
	case l.previous == nil:
		m = fsm.New(fsm.Hooks{Fatal: func(err error) { panic(err) }})
	default:
		m = l.previous.take()
		apply(m, l.entry)
	}

	return m
}

func apply(m *fsm.Machine, entry []byte) ownership.Result {
	return m.Apply(m.Table().Index+1, time.Time{}, entry).(fsm.Outcome).Result
}
