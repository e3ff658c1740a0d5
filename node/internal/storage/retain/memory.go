package retain

import (
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/internal/shard/disposal"
)

var errBusy = errors.New("its handler has not returned")

// A memoryShard is a shard in memory that is to be retained.
type memoryShard struct {
	backupfile.RetainedShard

	processes func() []checkpoint.Process
}

// Surrender implements [handoff.Config].Surrender. Without a proof it encodes the processes, which [Service.Run] or
// [Service.Exit] then writes.
func (s *Service) Surrender(r *handoff.Replica, e disposal.Evidence) disposal.Proof {
	e.Successor.Admitted = e.Successor.Admitted && !s.Failing.Load()

	proof := disposal.Judge(e)
	if proof.Valid() || s.DataDir == "" {
		return proof
	}

	if list := s.encode(r); len(list) > 0 {
		stated := r.KeptCoverage()
		shard := backupfile.RetainedShard{Shard: s.homeOf(list[0].Address), Since: e.Copy.Since, Position: stated.HomePosition()}

		s.mu.Lock()
		defer s.mu.Unlock()

		s.dropped = append(s.dropped, memoryShard{shard, func() []checkpoint.Process { return list }})
	}

	return proof
}

// encode returns the processes of a locked replica, except for those that the store has.
func (s *Service) encode(r *handoff.Replica) (list []checkpoint.Process) {
	r.Keep(s.Lifecycle.Moment(), func(e *handoff.Effect) {
		var (
			saved checkpoint.Process
			err   error
		)

		e.Shard = segue.ShardOf(e.Process, s.Cluster.Shards())
		if e.Lost || s.Synced(e.Process.Kind) {
			return
		}

		s.Memory.AwaitCollection()

		switch {
		case r.Works(e.Process): // its state may be half changed
			err = errBusy
		case r.Runs(e.Process):
			saved = s.Host.Export(e)
		default:
			saved, err = s.Host.ExportCopy(e)
		}

		if err == nil {
			list = append(list, saved)
		} else if e.Exists {
			s.skip(e.Process, err)
		}
	})

	return list
}

// Exit writes the processes in a stopped node's memory to a retained copy, unless the evidence proves that they may be
// discarded. It has no time limit. If it wrote a file, the error names the file.
func (s *Service) Exit(e disposal.Evidence) error {
	d := s.Lifecycle.Driver()
	if d == nil || s.DataDir == "" {
		return nil
	}

	s.exiting.Store(true)

	var held []memoryShard
	if !disposal.Judge(e).Valid() {
		held = s.held(d)
	}

	saved, err := s.saveMemory(held)
	if saved.Path == "" || (len(held) == 0 && !s.Failing.Load()) {
		return err
	}

	return fmt.Errorf(`this node's processes are retained in %s; if "segue losses" lists losses, run "segue restore --lost" with that file`,
		saved.Path)
}

// held lists the shards in memory with processes that no store has. It includes those that this node does not own, because
// the other copies may not have survived.
func (s *Service) held(d *handoff.Driver) (list []memoryShard) {
	var rows segue.ShardID

	s.Cluster.Table(func(t *ownership.Table) { rows = segue.ShardID(len(t.Shards) + len(t.Quarantined)) })

	for id := range rows {
		shard := memoryShard{processes: func() (processes []checkpoint.Process) {
			d.Inspect(id, func(r *handoff.Replica) { processes = s.encode(r) })

			return processes
		}}

		d.Inspect(id, func(r *handoff.Replica) {
			stated := r.KeptCoverage()

			shard.RetainedShard = backupfile.RetainedShard{Shard: id, Since: stated.Index, Position: stated.HomePosition()}
			if addr := r.View().Process; addr != (segue.Address{}) {
				shard.Shard = segue.ShardOf(addr, s.Cluster.Shards())
			}

			unsynced := false

			r.Each(func(addr segue.Address, _ handoff.Mode, _ uint64) { unsynced = unsynced || !s.Synced(addr.Kind) })

			if unsynced && r.Role() != handoff.Forwarding {
				list = append(list, shard)
			}
		})
	}

	return list
}

// saveMemory writes the held shards and the dropped ones.
func (s *Service) saveMemory(held []memoryShard) (Saved, error) {
	s.mu.Lock()
	all := slices.Concat(s.dropped, held)
	s.mu.Unlock()

	if len(all) == 0 {
		return Saved{}, nil
	}

	slices.SortStableFunc(all, func(a, b memoryShard) int { return a.Position.Compare(b.Position) })

	var shards []backupfile.RetainedShard
	for _, shard := range all {
		shards = append(shards, shard.RetainedShard)
	}

	saved, err := s.Save(Memory, s.Cluster.Inc(), shards, func(add Sink) error {
		seen := map[string]bool{} // a shard may have been dropped and received again

		for _, shard := range slices.Backward(all) {
			list := slices.DeleteFunc(slices.Clone(shard.processes()), func(p checkpoint.Process) bool { return seen[p.Address] })
			for _, p := range list {
				seen[p.Address] = true
			}

			if err := pour(list, shard.Position, add); err != nil {
				return err
			}
		}

		return nil
	})
	if err == nil {
		s.mu.Lock()
		s.dropped = slices.Delete(s.dropped, 0, len(all)-len(held))
		s.mu.Unlock()
	}

	return saved, err
}
