package protocol

import (
	"bytes"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// takenBlock returns a target with one block of ten members, and the keys that it has unpacked.
// Member i must be unpacked i times wake after its arrival.
func takenBlock(t *testing.T, wake time.Duration) (*Replica, *[]string) {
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
	a.Check(func(key string, in frame.Contents) (frame.Contents, bool) {
		in.Wake = time.Duration(key[0]-'0') * wake

		return in, true
	})
	a.Seal()
	r.Checked(a, &out)
	r.frameAsTarget(&frame.Frame{Kind: frame.KindTake, Block: &frame.Block{ID: 1}}, Moment{}, &out)

	return r, unpacked
}

// Members stay packed until they are used, or until they alone keep their block in memory.
func TestSweepUnpacksSparseBlocks(t *testing.T) {
	r, unpacked := takenBlock(t, 0)
	r.become(Owner)

	for _, step := range []struct {
		use  []string
		want int
	}{{nil, 0}, {[]string{"0", "1", "2", "3"}, 4}, {[]string{"4", "5"}, 10}} {
		for _, key := range step.use {
			r.find(segue.Address{Kind: "p", Key: key})
		}

		r.Sweep(0)
		if len(*unpacked) != step.want || r.Count() != 10 || r.Report() != 10 {
			t.Errorf("after using %v, %v are unpacked and %d counted; want %d and 10", step.use, *unpacked, r.Count(), step.want)
		}
	}
}

// A member with a timer is unpacked one sweep ahead of the last one that would be in time.
func TestMembersAreUnpackedBeforeTheyAreDue(t *testing.T) {
	r, unpacked := takenBlock(t, SweepInterval)
	if want := []string{"1", "2"}; !slices.Equal(*unpacked, want) {
		t.Errorf("TAKE unpacked %v, want %v", *unpacked, want)
	}

	r.become(Owner)
	r.Sweep(int64(SweepInterval))

	if want := []string{"1", "2", "3"}; !slices.Equal(*unpacked, want) {
		t.Errorf("the first sweep unpacked %v, want %v", *unpacked, want)
	}
}

func TestSourceAbortsOnAnotherDigest(t *testing.T) {
	r := NewReplica(ReplicaConfig{})
	r.role = Flipping
	r.session.ID = 1
	r.source.blocks = map[uint32]sentBlock{1: {hash: segue.Digest{1}}}

	var out Effects

	r.checkedAtTarget(&frame.Frame{Session: 1, Block: &frame.Block{ID: 1}, Hash: segue.Digest{2}}, Moment{}, &out)

	if r.role != Aborting || slices.ContainsFunc(out, func(e Effect) bool { return e.Kind != EffectAbort }) {
		t.Errorf("the source is %s with effects %+v, want only an abort", r.role, out)
	}
}
