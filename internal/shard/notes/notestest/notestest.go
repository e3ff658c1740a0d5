// Package notestest writes notes to a table that belongs to no cluster.
package notestest

import (
	"context"
	"errors"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// NewTable returns the table of a cluster that has just formed.
func NewTable() *ownership.Table {
	t := ownership.New()
	t.Apply(1, ownership.Genesis{
		Cluster:    "test",
		ID:         ownership.ClusterID{1},
		Generation: 1,
		Shards:     1,
		Hash:       ownership.ShardHash,
		Expect:     1,
	})

	return t
}

// A Log is a notes.Log that applies each proposal to one table at once.
type Log struct {
	// Proposed lists the commands so far.
	Proposed []ownership.Command

	table *ownership.Table
}

// NewLog returns a log on a table that has been formed.
func NewLog(t *ownership.Table) *Log { return &Log{table: t} }

// Table calls f with the table.
func (l *Log) Table(f func(*ownership.Table)) { f(l.table) }

// Propose applies a command.
func (l *Log) Propose(_ context.Context, cmd ownership.Command) (ownership.Result, error) {
	l.Proposed = append(l.Proposed, cmd)

	return l.table.Apply(l.table.Index+1, cmd), nil
}

// Until fails unless done holds, because the table does not change by itself.
func (l *Log) Until(_ context.Context, done func(*ownership.Table) bool) error {
	if !done(l.table) {
		return errors.New("notestest: the condition does not hold")
	}

	return nil
}
