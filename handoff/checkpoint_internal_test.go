package handoff

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// One log entry can both end a process's quarantine and return it to the node that kept it.
func TestKeptProcessesComeHome(t *testing.T) {
	t.Parallel()

	const apart = segue.ShardID(testShards)

	var (
		self   = Peer{Node: nodeID(nodeA), Inc: 7}
		former = Peer{Node: self.Node, Inc: 3}
		home   = segue.ShardOf(donor, testShards)
		host   = newTestHost()
	)

	d, err := NewDriver(Config{
		Self: self, Shards: testShards, Host: host, Arbiter: &testNode{}, Dial: (&testNode{}).dialPeer, Moment: testMoment,
	})
	if err != nil {
		t.Fatal(err)
	}

	host.driver = d
	d.Applied(apart, view.View{Index: 5, Owner: former, Process: donor})
	d.Applied(home, view.View{Index: 5, Owner: former})
	d.Resumed(home, view.View{Index: 8, Owner: self, Epoch: 8}, nil)
	d.Resumed(apart, view.View{Index: 9, Owner: self, Epoch: 9}, []Kept{{Process: donor, Record: host.seal(donor, 4, []byte("kept"), nil)}})

	d.Inspect(home, func(r *Replica) {
		if ver, _ := r.Version(donor); ver != 4 || r.Count() != 1 {
			t.Errorf("the shard has version %d of the process, and %d processes; want version 4 and one process", ver, r.Count())
		}
	})

	if got := host.procs[donor]; string(got) != "kept" {
		t.Errorf("state = %q, want the checkpointed state", got)
	}
}
