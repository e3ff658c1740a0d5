package protocol

import (
	"bytes"
	"slices"
	"strconv"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// takenBlock returns a target with one block of ten members, and the keys that it has unpacked.
func takenBlock(t *testing.T) (*Replica, *[]string) {
	t.Helper()

	unpacked := new([]string)
	r := NewReplica(ReplicaConfig{Unpack: func(_ segue.ShardID, addr segue.Address, _ frame.Contents) { *unpacked = append(*unpacked, addr.Key) }})
	r.role, r.session.ID = Ready, 1

	job, block := Packing{Processes: make([]Packable, 10)}, &frame.Block{ID: 1, Kind: "p"}

	for i := range job.Processes {
		block.Keys = append(block.Keys, strconv.Itoa(i))

		if err := job.Add(i, frame.Contents{State: bytes.Repeat([]byte{1}, 1000)}, nil, 0); err != nil {
			t.Fatal(err)
		}
	}

	var out Effects

	r.blockFromSource(&frame.Frame{Session: 1, Block: block, Record: record.Sealed{Bytes: job.data}}, &out)

	a := out[0].Arrival
	a.Check(func(_ string, in frame.Contents) (frame.Contents, bool) { return in, true })
	SealArrival(a)
	Checked(r, a, &out)
	r.frameAsTarget(&frame.Frame{Kind: frame.KindTake, Block: &frame.Block{ID: 1}}, Moment{}, &out)

	return r, unpacked
}

// Members stay packed until they are used, or until they alone keep their block in memory.
func TestSweepUnpacksSparseBlocks(t *testing.T) {
	r, unpacked := takenBlock(t)
	r.become(Owner)

	for _, step := range []struct {
		use  []string
		want int
	}{{nil, 0}, {[]string{"0", "1", "2", "3"}, 4}, {[]string{"4", "5"}, 10}} {
		for _, key := range step.use {
			r.find(segue.Address{Kind: "p", Key: key})
		}

		if r.Sweep(0); len(*unpacked) != step.want || r.Count() != 10 || r.Report() != 10 {
			t.Errorf("after using %v, %v are unpacked and %d counted; want %d and 10", step.use, *unpacked, r.Count(), step.want)
		}
	}
}

func TestSourceAbortsOnAnotherDigest(t *testing.T) {
	r := NewReplica(ReplicaConfig{})
	r.role, r.session.ID, r.source.blocks = Flipping, 1, map[uint32]sentBlock{1: {hash: segue.Digest{1}}}

	var out Effects

	r.checkedAtTarget(&frame.Frame{Session: 1, Block: &frame.Block{ID: 1}, Hash: segue.Digest{2}}, &out)

	if r.role != Aborting || slices.ContainsFunc(out, func(e Effect) bool { return e.Kind != EffectAbort }) {
		t.Errorf("the source is %s with effects %+v, want only an abort", r.role, out)
	}
}
