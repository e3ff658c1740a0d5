package ownership

import (
	"slices"

	"github.com/segue-cluster/segue"
)

// nextLoss is added to the incarnation of each further loss of one node and shard. No log reaches this index.
const nextLoss segue.Incarnation = 1 << 40

// Holder returns the incarnation that held or wrote the lost processes.
func (l *Loss) Holder() segue.Incarnation { return l.Inc % nextLoss }

// Distinct returns the report to propose, so that t records what it does not know yet.
//
// The table ignores a second report for the same shard and incarnation, because it may be a retry. A report of
// further processes, or one that follows an acceptance, therefore gets a number of its own in Inc.
func (c ReportLoss) Distinct(t *Table) ReportLoss {
	for {
		i := slices.IndexFunc(t.Losses, func(l Loss) bool { return l.Shard == c.Shard.Shard && l.Node == c.Node && l.Inc == c.Inc })
		if i < 0 {
			return c
		}

		if l := &t.Losses[i]; l.Accepted == 0 {
			further := slices.DeleteFunc(slices.Clone(c.Names), func(name string) bool { return slices.Contains(l.Names, name) })
			if (len(further) == 0 && !c.All) || len(l.Names) == 0 { // a loss without names counts the whole shard
				return c
			}

			c.Count -= uint64(len(c.Names) - len(further))
			c.Names = further
		}

		c.Inc += nextLoss
	}
}
