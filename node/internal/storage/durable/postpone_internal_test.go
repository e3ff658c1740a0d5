package durable

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/internal/store/diskstore"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
)

func TestOnlyOtherShardsOvertakeADeletion(t *testing.T) {
	deletion := func(id segue.ShardID) job {
		return job{Op: handoff.WriteClear, Shard: id, Home: id}
	}
	write := func(id, home segue.ShardID, size int) job {
		return job{Op: handoff.WriteUpdate, Shard: id, Home: home, Data: make([]byte, size)}
	}

	flush := job{flushed: make(chan struct{})}

	for name, test := range map[string]struct {
		jobs []job
		want [][]uint64 // positions in jobs, by group
	}{
		"other shard":         {[]job{deletion(1), deletion(2), write(3, 3, 1)}, [][]uint64{{2, 0}, {1}}},
		"same shard":          {[]job{deletion(1), deletion(2), write(2, 2, 1)}, [][]uint64{{1, 2, 0}}},
		"quarantined process": {[]job{deletion(1), deletion(2), write(9, 2, 1)}, [][]uint64{{1, 2, 0}}},
		"flush":               {[]job{deletion(1), deletion(2), flush}, [][]uint64{{0, 1, 2}}},
		"write after a flush": {[]job{deletion(1), deletion(2), flush, write(3, 3, 1)}, [][]uint64{{3, 0, 1, 2}}},
		"flush after a backlog": {
			[]job{write(2, 2, maxGroupBytes), write(2, 2, maxGroupBytes), write(2, 2, 1), deletion(1), flush}, [][]uint64{{0, 3}, {1}, {2, 4}},
		},
		"earlier write": {[]job{write(2, 2, maxGroupBytes), write(1, 1, 1), deletion(1)}, [][]uint64{{0}, {1, 2}}},
		"backlog":       {[]job{deletion(1), write(2, 2, maxGroupBytes), write(2, 2, 1)}, [][]uint64{{1, 0}, {2}}},
	} {
		var (
			q   queue
			got [][]uint64
		)

		for i := range test.jobs {
			j := &test.jobs[i]
			j.Seq, j.last = uint64(i), true

			if j.Op == handoff.WriteClear {
				q.postpone(j)
			} else {
				q.add(j)
			}
		}

		for group := q.take(nil, int64(deleteAfter)); len(group) > 0; group = q.take(nil, int64(deleteAfter)) {
			got = append(got, seqsOf(group))
		}

		if diff := cmp.Diff(test.want, got); diff != "" || q.size != 0 {
			t.Errorf("%s: %d bytes remain; groups (-want +got):\n%s", name, q.size, diff)
		}
	}
}

func TestDeletionsWaitForTheEndOfTheMoves(t *testing.T) {
	var q queue

	for now := time.Duration(0); now < deleteWithin; now += time.Second {
		q.postpone(&job{Op: handoff.WriteClear, Home: segue.ShardID(len(q.postponed)), queued: int64(now)})

		if group := q.take(nil, int64(now)); len(group) > 0 || !q.idle(int64(now)) {
			t.Fatalf("a deletion began after %v of moves", now)
		}

		if wait := q.postponedFor(int64(now + deleteAfter)); wait > 0 {
			t.Fatalf("%v after the last move, deletions wait for %v more", deleteAfter, wait)
		}
	}

	if group := q.take(nil, int64(deleteWithin)); len(group) != 1 || group[0].queued != int64(deleteWithin) {
		t.Errorf("after %v the group is %+v, want the first deletion without a lag", deleteWithin, group)
	}
}

type fixedVolume diskstore.Space

func (v *fixedVolume) Space() diskstore.Space { return diskstore.Space(*v) }

func (v *fixedVolume) MeasureSpace() diskstore.Space { return v.Space() }

func TestNoWriteOvertakesADeletionOnceSpaceIsLow(t *testing.T) {
	volume := &fixedVolume{Available: 300 << 20, Reserve: 128 << 20}
	w := NewWriter(Config{
		Reserve:   &Reserve{Volume: volume},
		Policy:    &Policy{},
		Lifecycle: &lifecycle.State{Clock: func() int64 { return 1 }},
	})
	proof := disposal.Judge(disposal.Evidence{Successor: disposal.Successor{Admitted: true}})

	for id := range segue.ShardID(3) {
		w.Submit([]handoff.Write{{Op: handoff.WriteClear, Shard: id, Home: id, Proof: proof, Seq: uint64(id)}}, true)
	}

	volume.Available = 1 << 20

	w.Submit([]handoff.Write{{Op: handoff.WriteUpdate, Shard: 3, Home: 3, Seq: 3}}, true)

	group, _ := w.take(nil, nil, false)
	if diff := cmp.Diff([]uint64{0, 1, 2, 3}, seqsOf(group)); diff != "" {
		t.Errorf("group (-want +got):\n%s", diff)
	}
}
