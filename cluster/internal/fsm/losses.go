package fsm

import (
	"cmp"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const (
	// The limit of lossLedger.Overflow, which keeps the unaccepted losses that the table has dropped. It is enough
	// for one loss of every shard.
	maxOverflow = ownership.MaxShards
	// The number of node names that are kept for incarnations that the table no longer mentions. A shard's new
	// owner may still report a loss that refers to such an incarnation.
	maxSpareNames = 64
)

// A NamedLoss is a loss with the name that its node had when it failed.
type NamedLoss struct {
	Loss ownership.Loss `msgpack:"l"`
	Name string         `msgpack:"n"` // the node ID if the name is unknown
}

// lossLedger keeps the information about losses that the table discards. Every node derives it from the log, and
// no command depends on it. It is stored in the auxiliary part of a snapshot.
type lossLedger struct {
	Names map[segue.Incarnation]string `msgpack:"n"`

	// Evicted counts the losses that the table has dropped from its bounded history, and EvictedProcesses their
	// processes. Overflow holds the dropped losses that await acceptance, without process names.
	Evicted          int         `msgpack:"e"`
	EvictedProcesses uint64      `msgpack:"p"`
	Overflow         []NamedLoss `msgpack:"o"`

	Summaries map[segue.ShardID]ownership.LossSummary `msgpack:"s,omitempty"` // the table's field Evicted
}

// apply applies an entry to the table and records what the table drops.
func (l *lossLedger) apply(t *ownership.Table, index uint64, cmd ownership.Command) ownership.Result {
	var oldest ownership.Loss
	if len(t.Losses) > 0 {
		oldest = t.Losses[0]
	}

	result := t.Apply(index, cmd)

	if oldest.Index != 0 && t.Losses[0].Index != oldest.Index { // an entry records at most one loss
		l.Evicted++
		l.EvictedProcesses += oldest.Count

		if oldest.Accepted == 0 && (len(oldest.Names) > 0 || t.Shards[oldest.Shard].Lost > 0) {
			if len(oldest.Names) > 0 {
				l.summarize(t, t.Evicted[oldest.Shard].With(&oldest), oldest.Shard)
			}

			oldest.Names = nil
			l.Overflow = append(l.Overflow[max(0, len(l.Overflow)+1-maxOverflow):], l.named(t, oldest))
		}
	}

	accepts := cmd.Type() == ownership.TypeAcceptLosses
	if accepts {
		l.accept(t, &result)
	}

	if accepts || slices.ContainsFunc(result.Changes, func(c ownership.Change) bool { return c.After.Lost < c.Before.Lost }) {
		l.Overflow = slices.DeleteFunc(l.Overflow, func(n NamedLoss) bool {
			return t.Shards[n.Loss.Shard].Lost == 0 && !t.Evicted[n.Loss.Shard].Unaccepted
		})
	}

	if cmd.Type() == ownership.TypeJoin {
		l.updateNames(t)
	}

	return result
}

// accept extends an acceptance to the losses that the table has dropped.
func (l *lossLedger) accept(t *ownership.Table, r *ownership.Result) {
	var shards []segue.ShardID

	for _, v := range r.Verdicts {
		if v.Refusal == ownership.Done && t.Evicted[v.Shard].Unaccepted {
			shards = append(shards, v.Shard)
		}
	}

	if len(shards) > 0 {
		l.summarize(t, ownership.LossSummary{Accepted: r.Index}, shards...)
	}
}

// summarize sets the summary of the dropped losses of some shards.
func (l *lossLedger) summarize(t *ownership.Table, s ownership.LossSummary, shards ...segue.ShardID) {
	l.Summaries = map[segue.ShardID]ownership.LossSummary{}
	maps.Copy(l.Summaries, t.Evicted)

	for _, id := range shards {
		l.Summaries[id] = s
	}

	t.Evicted = l.Summaries
}

// changedLosses returns the shards and quarantined processes whose losses an applied entry has recorded or accepted.
func changedLosses(t *ownership.Table, typ ownership.Type, r *ownership.Result) (shards []segue.ShardID) {
	if n := len(t.Losses); n > 0 && t.Losses[n-1].Index == r.Index {
		return []segue.ShardID{t.Losses[n-1].Shard}
	}

	if typ != ownership.TypeAcceptLosses {
		return nil
	}

	for id := range t.All() {
		if t.LossesOf(id).Accepted == r.Index {
			shards = append(shards, id)
		}
	}

	return shards
}

// updateNames records the names of the members and drops those that no loss can refer to.
func (l *lossLedger) updateNames(t *ownership.Table) {
	if l.Names == nil {
		l.Names = map[segue.Incarnation]string{}
	}

	spare := maps.Clone(l.Names)

	for _, m := range t.Members {
		l.Names[m.Inc] = m.Name
		delete(spare, m.Inc)
	}

	for _, s := range t.All() {
		delete(spare, s.OwnerInc)
	}

	for _, loss := range t.Losses {
		delete(spare, loss.Holder())
	}

	for _, inc := range slices.Sorted(maps.Keys(spare))[:max(0, len(spare)-maxSpareNames)] {
		delete(l.Names, inc)
	}
}

func (l *lossLedger) named(t *ownership.Table, loss ownership.Loss) NamedLoss {
	return NamedLoss{Loss: loss, Name: cmp.Or(l.Names[loss.Holder()], t.Members[loss.Node].Name, loss.Node.String())}
}

// Losses returns the recent and the unaccepted losses, oldest first.
func (m *Machine) Losses() []NamedLoss {
	m.mu.RLock()
	defer m.mu.RUnlock()

	l, t := &m.losses, m.table
	list := slices.Clone(l.Overflow)

	for _, loss := range t.Losses {
		loss.Names = slices.Clone(loss.Names)
		list = append(list, l.named(t, loss))
	}

	return list
}

// LossTotals counts all losses and lost processes, including those no longer listed.
func (m *Machine) LossTotals() (losses int, processes uint64) {
	m.mu.RLock()
	defer m.mu.RUnlock()

	l, t := &m.losses, m.table
	for _, loss := range t.Losses {
		processes += loss.Count
	}

	return l.Evicted + len(t.Losses), l.EvictedProcesses + processes
}

func (l *lossLedger) clone() *lossLedger {
	c := *l
	c.Names, c.Overflow = maps.Clone(l.Names), slices.Clone(l.Overflow)

	return &c
}

// restore replaces the ledger by that of a snapshot, which is nil if Segue 0.1.0 wrote it.
func (l *lossLedger) restore(saved *lossLedger, t *ownership.Table) {
	*l = *cmp.Or(saved, &lossLedger{Names: l.Names})
	t.Evicted = l.Summaries
	l.Overflow = slices.DeleteFunc(l.Overflow, func(n NamedLoss) bool { return int(n.Loss.Shard) >= len(t.Shards) })
	l.updateNames(t)
}
