package checkpoint

import (
	"cmp"
	"fmt"
	"os"
	"reflect"

	"github.com/segue-cluster/segue"
)

// read is like [Read], but keeps records only from the latest checkpoint, which must be read first.
func (d *Dir) read(path string) (segue.Incarnation, []Shard, error) {
	switch {
	case isUsed(path):
		return collect(path, d.node, firstAddress)
	case len(d.files) > 0:
		return collect(path, d.node, outline(d.files[0].pending))
	}

	return Read(path, d.node)
}

// firstAddress reduces a shard to the data of a [UsedShard].
func firstAddress(s Shard) Shard {
	if len(s.Processes) > 0 {
		s.Processes = []Process{{Address: s.Processes[0].Address}}
	}

	return s
}

// outline returns a function that drops the records from each shard of an earlier checkpoint in turn. A shard that
// the latest checkpoint repeats shares its records instead.
func outline(latest map[segue.ShardID]Shard) func(Shard) Shard {
	position := 0

	return func(s Shard) Shard {
		if repeated := latest[s.ID].Processes; reflect.DeepEqual(s.Processes, repeated) {
			s.Processes = repeated
		} else {
			for i, p := range s.Processes {
				s.Processes[i] = Process{Address: p.Address, Ver: p.Ver, Unread: position + i + 1}
			}
		}

		position += len(s.Processes)

		return s
	}
}

// LoadEarlier reads the records of the shards that are still pending in earlier checkpoints. Call it after
// [Dir.Resolve] has withdrawn the outdated copies. Until it succeeds, no pending shard may be restored or written
// again: its processes would count as lost.
//
// It rarely reads anything, because each checkpoint repeats the pending shards. It reads without the lock, which
// lease renewals need, so the caller must not regroup or use the pending processes meanwhile.
func (d *Dir) LoadEarlier() error {
	unread := map[string]map[int]*Process{} // by path

	d.mu.Lock()
	for _, f := range d.files {
		unread[f.path] = f.unread()
	}
	d.mu.Unlock()

	for path, wanted := range unread {
		if err := d.loadRecords(path, wanted); err != nil {
			return err
		}
	}

	return nil
}

// unread returns the pending processes whose records have not been read. The key is the position in the file, because
// Regroup may have moved a process to another shard.
func (f *file) unread() map[int]*Process {
	wanted := map[int]*Process{}

	for _, s := range f.pending {
		for i := range s.Processes {
			if p := &s.Processes[i]; p.Unread != 0 {
				wanted[p.Unread] = p
			}
		}
	}

	return wanted
}

func (d *Dir) loadRecords(path string, wanted map[int]*Process) error {
	if len(wanted) == 0 {
		return nil
	}

	d.log.Info("reading an earlier checkpoint", "file", path, "processes", len(wanted))

	position := 0

	_, err := Each(path, d.node, func(s Shard) {
		for _, saved := range s.Processes {
			position++

			if p := wanted[position]; p != nil && p.Address == saved.Address && p.Ver == saved.Ver {
				*p = saved

				delete(wanted, position)
			}
		}
	})
	if len(wanted) > 0 { // damage to other shards does not matter
		return fmt.Errorf("checkpoint: failed to read %s again; restart this node: %w", path, cmp.Or(err, os.ErrNotExist))
	}

	return nil
}
