package fsm

import (
	"math"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Usage is what the log records about whether a shard holds processes. It changes when the owner announces the
// shard's first process (with an empty [ownership.ReportLoss]), a handoff moves processes, a process returns from
// quarantine, or processes are reported lost.
type Usage struct {
	Index uint64 `msgpack:"x"` // index of the entry that recorded the usage; 0 for none
	Used  bool   `msgpack:"u"`
	Lost  uint64 `msgpack:"l,omitempty"` // index of the last report that all processes were lost

	// Unused is set if the shard has never held a process.
	Unused bool `msgpack:"-"`

	// DeadOwner and Missing describe the last loss that an heir reported: the dead owner's incarnation, and how
	// many of its processes the heir lacks. They correct the leader's process count for the shard until the heir
	// sends its own count with a lease renewal.
	DeadOwner segue.Incarnation `msgpack:"-"`
	Missing   uint64            `msgpack:"-"`
}

// After returns u after an announcement or a loss report at an index.
func (u Usage) After(c *ownership.ReportLoss, index uint64) Usage {
	switch {
	case c.Announces():
		u.Index, u.Used = index, true
	case c.All:
		u.DeadOwner, u.Missing = c.Inc, math.MaxUint64
	default:
		u.DeadOwner, u.Missing = c.Inc, c.Count
	}

	return u
}

// Surviving returns how many of the processes that an owner counted at an index have not
// been reported lost since.
func (u Usage) Surviving(processes uint64, owner segue.Incarnation, index uint64) uint64 {
	dead := u.Missing > 0 && u.DeadOwner == owner

	switch {
	case u.Lost > index, dead && u.Missing == math.MaxUint64:
		return 0
	case dead: // at least one, because the heir may have processes that were created after the count
		return max(processes, u.Missing+1) - u.Missing
	}

	return processes
}

// recordUsage updates the usage for an applied entry. The lock is held.
func (m *Machine) recordUsage(cmd ownership.Command, r *ownership.Result) {
	index := r.Index
	m.shards.Store(int64(len(m.table.Shards)))

	switch c := cmd.(type) {
	case ownership.ReportLoss:
		if r.Err() == nil && !c.Reset {
			m.usage.Store(c.Shard.Shard, m.Usage(c.Shard.Shard).After(&c, index))
		}
	case ownership.Reassign:
		if c.Lost > 0 && r.Err() == nil {
			m.usage.Store(c.Shard.Shard, Usage{Index: index, Lost: index})
		}
	case ownership.Commit:
		// Moved processes prove that the shard is in use, even without an announcement: older versions of Segue
		// made none if the shard's first process was created during a handoff.
		for _, s := range c.Shards {
			if s.Processes > 0 && m.Usage(s.Shard).Index == 0 {
				m.usage.Store(s.Shard, Usage{Index: index, Used: true})
			}
		}
	}

	// A process that returns from quarantine may be the only one of its shard.
	for _, change := range r.Changes {
		if q := m.table.Isolated(change.Shard); q != nil && q.Process == "" {
			u := m.Usage(q.Home)
			u.Index, u.Used = index, true
			m.usage.Store(q.Home, u)
		}
	}
}

// Usage returns the usage of a shard. For the ID of a quarantined process, Unused is always false.
func (m *Machine) Usage(shard segue.ShardID) Usage {
	u, _ := m.usage.Load(shard)
	last, _ := u.(Usage)

	last.Unused = last.Index == 0 && !m.gap.Load() && int64(shard) < m.shards.Load()

	return last
}
