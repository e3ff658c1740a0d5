package fsm

import (
	"fmt"
	"io"
	"maps"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/history"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire"
)

// An Image is the content of a snapshot.
type Image struct {
	Table    *ownership.Table
	Metadata Metadata
}

// Metadata is the state derived from the log that the table does not hold.
type Metadata struct {
	Events history.Past            `msgpack:"e"`
	Usage  map[segue.ShardID]Usage `msgpack:"w"`
	// Gap is set if Usage may be incomplete, so a shard without an entry there may still have held processes.
	Gap bool `msgpack:"g,omitempty"`

	Losses *lossLedger `msgpack:"l,omitempty"`

	Former  formerStorage `msgpack:"f,omitempty"`
	Mirrors formerMirrors `msgpack:"fm,omitempty"`

	Lineage map[segue.ShardID]Lineage `msgpack:"li,omitempty"`

	Notes []ownership.Note `msgpack:"n,omitempty"` // the table's notes, which its own encoding omits
}

// WriteTo implements [io.WriterTo].
func (i Image) WriteTo(w io.Writer) (int64, error) {
	i.Metadata.Notes = i.Table.Notes

	b, err := wire.Marshal(i.Metadata)
	if err != nil {
		return 0, fmt.Errorf("encode event history: %w", err)
	}

	return ownership.Snapshot{Table: i.Table, Past: b}.WriteTo(w)
}

// readImage decodes the output of WriteTo. Snapshots from older versions have no metadata.
func readImage(r io.Reader) (Image, error) {
	s, err := ownership.Read(r)
	if err != nil {
		return Image{}, err
	}

	if len(s.Past) == 0 {
		return Image{s.Table, Metadata{Events: history.Past{From: s.Index}, Gap: true}}, nil
	}

	i := Image{Table: s.Table}

	limits := wire.Limits{Bytes: len(s.Past), Depth: 8, Elements: ownership.MaxShards + ownership.MaxQuarantined}
	if err := wire.UnmarshalOpen(s.Past, &i.Metadata, limits); err != nil {
		return Image{}, fmt.Errorf("decode event history: %w", err)
	}

	i.Table.Notes = i.Metadata.Notes

	return i, nil
}

// Snapshot implements consensus.Machine.
func (m *Machine) Snapshot() (io.WriterTo, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()

	return m.Image(), nil
}

// Image copies the state without locking. While Raft runs, use [Machine.Snapshot].
func (m *Machine) Image() Image {
	i := Image{m.table.Clone(), Metadata{
		Events: m.events.Past(), Usage: map[segue.ShardID]Usage{}, Gap: m.gap.Load(), Losses: m.losses.clone(),
		Former: m.former, Mirrors: m.mirrors.Load().proven(), Lineage: maps.Clone(m.lineage),
	}}

	for shard := range m.table.All() {
		if w := m.Usage(shard); w.Index > 0 {
			i.Metadata.Usage[shard] = w
		}
	}

	return i
}

// Restore implements consensus.Machine.
func (m *Machine) Restore(r io.Reader) error {
	i, err := readImage(r)
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}

	t := i.Table

	m.mu.Lock()
	defer m.mu.Unlock()

	if m.hooks.CheckRestore != nil {
		if err := m.hooks.CheckRestore(m.table, t); err != nil {
			m.hooks.Fatal(err)

			return err
		}
	}

	if t.Index < m.table.Index { // the entries after the snapshot will be applied again
		m.events, m.table = history.Log{}, ownership.New()
		m.usage.Clear()
	}

	m.events.Catch(m.table.Index, i.Metadata.Events)
	m.table, m.former = t, i.Metadata.Former
	m.losses.restore(i.Metadata.Losses, t)
	m.setMirrors(i.Metadata.Mirrors)
	m.gap.Store(i.Metadata.Gap)
	clear(m.switches)
	clear(m.lineage)
	maps.Copy(m.lineage, i.Metadata.Lineage)
	m.shards.Store(int64(len(t.Shards)))

	for shard, last := range i.Metadata.Usage {
		m.usage.Store(shard, last)
	}

	if !t.Formed() {
		return nil
	}

	result := ownership.Result{}
	for i := range len(t.Shards) + len(t.Quarantined) {
		result.Changes = append(result.Changes, ownership.Change{Shard: segue.ShardID(i)})
	}

	for id := range t.Members {
		result.Members = append(result.Members, id)
	}

	m.publish(t.Index, time.Time{}, 0, &result, 0)

	return nil
}
