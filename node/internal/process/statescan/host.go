package statescan

import (
	"context"
	"slices"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// Host is what a scan needs of a [host.Host].
type Host interface {
	Driver() *handoff.Driver
	Shards() int
	Entries(shard segue.ShardID) []*host.Entry
	Idle(shard segue.ShardID) bool
	Inspect(ctx context.Context, shard segue.ShardID, addr segue.Address, form host.Form, look func(*host.Entry)) error
}

// small is this package's flag in [host.Entry].Checked. It is set only while the process is idle, and any work on the process
// clears it.
const small uint8 = 1

// busyConcurrency is how many busy processes are awaited at a time.
const busyConcurrency = 32

// entries lists the processes of a shard that have none of the given Checked bits. It omits processes that are
// still encoded in the block in which they arrived, because they have no [host.Entry].
func entries(h Host, shard segue.ShardID, without uint8) (list []*host.Entry) {
	h.Driver().Inspect(shard, func(*handoff.Replica) {
		list = slices.DeleteFunc(h.Entries(shard), func(p *host.Entry) bool { return p.Checked&without != 0 })
	})

	return list
}

// eachBusy calls inspect, which may wait for a running turn, for each process, up to busyConcurrency at a time.
func eachBusy(list []*host.Entry, inspect func(*host.Entry)) {
	slots := make(chan struct{}, busyConcurrency)

	var wg sync.WaitGroup

	for _, p := range list {
		slots <- struct{}{}

		wg.Go(func() {
			defer func() { <-slots }()

			inspect(p)
		})
	}

	wg.Wait()
}
