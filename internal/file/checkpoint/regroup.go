package checkpoint

import (
	"cmp"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// Regroup puts each saved process where the log has it: under its quarantine's ID, or else in its home shard. A
// quarantine can begin or end after the checkpoint was cut. Coverage moves with the processes, and is not recomputed.
// A process stays where it is if its home shard is not in saved.
func Regroup(saved map[segue.ShardID]Shard, shards uint32, quarantined map[segue.ShardID]segue.Address) {
	for id, s := range saved {
		if uint32(id) < shards {
			continue
		}

		addr, err := segue.ParseAddress(s.sole())
		if err != nil { // an older version saved the quarantine of a process that had ended
			delete(saved, id)

			continue
		}

		// A process that was moving may have run on another node since, and rejoined the shard that this one mirrored.
		home, held := saved[segue.ShardOf(addr, shards)]
		if held && quarantined[id] != addr && (!home.Stated().Mirror || s.Stated().Session == 0) {
			saved[home.ID] = home.with(&s)
			delete(saved, id)
		}
	}

	for id, addr := range quarantined {
		if _, apart := saved[id]; apart {
			continue
		}

		home, name := saved[segue.ShardOf(addr, shards)], addr.String()
		if i := slices.IndexFunc(home.Processes, func(p Process) bool { return p.Address == name }); i >= 0 {
			saved[home.ID], saved[id] = home.split(i, addr, id)
		}
	}
}

// Stated returns a copy of the shard's coverage, or the zero value if an older version of Segue saved the shard without one.
func (s *Shard) Stated() coverage.Coverage { return *cmp.Or(s.Coverage, &coverage.Coverage{}) }

// sole returns the name of the quarantined process that s stands for.
func (s *Shard) sole() string {
	if len(s.Processes) > 0 {
		return s.Processes[0].Address
	}

	return s.Stated().Process
}

// with returns the shard after a quarantined process has rejoined it.
func (s *Shard) with(apart *Shard) Shard {
	joined := Shard{ID: s.ID, Processes: slices.Concat(s.Processes, apart.Processes)}
	if s.Coverage == nil {
		return joined
	}

	c, part := s.Stated(), apart.Stated()
	c.Keys.Count += part.Keys.Count
	c.Keys.Sum += part.Keys.Sum
	c.Lacks = slices.DeleteFunc(slices.Clone(c.Lacks), func(name string) bool { return name == apart.sole() })
	c.Lacks = append(c.Lacks, part.Lacks...)
	c.Ended = slices.Concat(c.Ended, part.Ended)
	c.Lost = slices.Concat(c.Lost, part.Lost)
	joined.Coverage = &c

	return joined
}

// split returns the shard without its i-th process, and that process under the ID of its quarantine.
func (s *Shard) split(i int, addr segue.Address, id segue.ShardID) (rest, apart Shard) {
	rest = Shard{ID: s.ID, Processes: slices.Concat(s.Processes[:i], s.Processes[i+1:])}
	apart = Shard{ID: id, Processes: []Process{s.Processes[i]}}

	if s.Coverage != nil {
		rest.Coverage, apart.Coverage = new(s.Stated()), &coverage.Coverage{Process: addr.String(), Ended: s.Coverage.Ended}
		rest.Coverage.Keys.Remove(addr)
		rest.Coverage.Lacks = append(slices.Clip(rest.Coverage.Lacks), addr.String())
		apart.Coverage.Keys.Add(addr)
	}

	return rest, apart
}
