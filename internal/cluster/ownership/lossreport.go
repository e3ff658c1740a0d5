package ownership

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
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
		i := slices.IndexFunc(t.Losses, c.repeats)
		if i < 0 {
			return c
		}

		if l := &t.Losses[i]; l.Accepted == 0 {
			further := slices.DeleteFunc(slices.Clone(c.Names), func(name string) bool { return slices.Contains(l.Names, name) })
			whole := len(l.Names) == 0 && t.Shards[l.Shard].Lost > 0 // l already counts the whole shard, until a reset

			if (len(further) == 0 && !c.All) || whole {
				return c
			}

			c.Count -= uint64(len(c.Names) - len(further))
			c.Names = further
		}

		c.Inc += nextLoss
	}
}

// Next returns the report to propose under the current epoch, and false if t already has all that c says.
//
// The row of a quarantined process takes only one report, which tells whether the process survived a takeover. Any
// other loss of such a process is reported under its home shard.
func (c ReportLoss) Next(t *Table) (next ReportLoss, due bool) {
	if q := t.Isolated(c.Shard.Shard); q != nil {
		if q.Process != "" && q.Shard.LastOutcome == OutcomeRecovered && q.Shard.Lost == 0 {
			c.Shard.Epoch = q.Shard.Epoch

			return c, true
		}

		c.Shard.Shard = q.Home
	}

	row := &t.Shards[c.Shard.Shard]
	c.Shard.Epoch = row.Epoch

	if c.All && row.Known == 0 { // the table would count nothing
		c.All, c.Count = false, 1
		c.Names = []string{string(coverage.NotReceived)}
	}

	c = c.Distinct(t)
	repeated := slices.ContainsFunc(t.Losses, c.repeats)

	return c, !repeated && (c.All || c.Count > 0)
}

// repeats reports whether the table would treat c as a retry of the report that recorded l.
func (c ReportLoss) repeats(l Loss) bool {
	return l.Shard == c.Shard.Shard && l.Node == c.Node && l.Inc == c.Inc
}
