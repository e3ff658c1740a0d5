package liveness

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/cluster/internal/lease"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A leader that dies takes its own shards with it: the next one must know how
// many processes were in them.
func TestNextLeaderKnowsCounts(t *testing.T) {
	words := map[segue.ShardID]fsm.Usage{3: {Index: 8, Used: true}, 4: {Index: 10, Used: true}}
	l := newLeases(&local.Config{Clock: func() int64 { return 1 }}, nil, nil, func(shard segue.ShardID) fsm.Usage { return words[shard] })
	l.lead(&local.Grant{Index: 9, Shards: []request.CountBody{
		{Shard: 0}, {Shard: 1, Processes: 7}, {Shard: 3}, {Shard: 4},
	}})

	for shard, want := range map[segue.ShardID]uint64{0: 0, 1: 7, 2: 1, 3: 0, 4: 1} {
		if got := l.Reports.Count(shard); got != want {
			t.Errorf("count(%d) = %d, want %d", shard, got, want)
		}
	}

	l.lead(nil)

	if got := l.Reports.Count(1); got != 1 {
		t.Errorf("count() of a leader that was told nothing = %d, want 1", got)
	}
}

// If the log announces a process after the owner reported none, its loss must be counted. An announcement from
// before the report is of a process that has ended.
func TestAnnouncedSinceTheReport(t *testing.T) {
	table := ownership.New()
	table.Index = 20
	table.Shards = []ownership.Shard{{Owner: segue.NodeID{1}, OwnerInc: 7}, {Owner: segue.NodeID{2}, OwnerInc: 8}}
	table.Members[segue.NodeID{1}] = ownership.Member{Node: segue.NodeID{1}, Inc: 7}
	var last fsm.Usage

	l := newLeases(&local.Config{Clock: func() int64 { return 1 }, Lease: 5 * time.Second},
		func(context.Context) error { return nil }, func(f func(*ownership.Table)) { f(table) },
		func(shard segue.ShardID) fsm.Usage { return map[segue.ShardID]fsm.Usage{0: last}[shard] })
	l.lead(nil)

	report := func(what string, processes, want uint64) {
		t.Helper()

		_, err := l.renew(t.Context(), segue.NodeID{1}, &request.RenewBody{
			Node: segue.NodeID{1}, Inc: 7, Counts: []request.CountBody{{Shard: 0, Processes: processes}, {Shard: 1}},
		})
		if got := l.Reports.Count(0); err != nil || got != want {
			t.Errorf("%s: count(0) = %d, want %d; renew: %v", what, got, want, err)
		}
	}

	report("nothing yet", 0, 0)

	last, table.Index = fsm.Usage{Index: 21, Used: true}, 21
	if got := l.Reports.Count(0); got != 1 {
		t.Errorf("count(0) after the announcement = %d, want 1", got)
	}

	report("perhaps sent before the announcement", 0, 1)
	report("sent after it: the process has ended", 0, 0)
	report("there are three", 3, 3)

	last = fsm.Usage{Index: 22, Lost: 22}
	if got := l.Reports.Count(0); got != 0 {
		t.Errorf("count(0) after all three were reported as lost = %d, want 0", got)
	}

	last = fsm.Usage{Index: 23, Used: true, Lost: 22}
	if got := l.Reports.Count(0); got != 1 {
		t.Errorf("count(0) after the first one since that loss was announced = %d, want 1", got)
	}

	if got := l.Reports.Count(1); got != 1 {
		t.Errorf("count(1) = %d by the word of a node that does not own it, want 1: nobody knows", got)
	}
}

// A leader that leads for a year keeps nothing of the nodes that have left.
func TestLeftNodesAreForgotten(t *testing.T) {
	table := ownership.New()
	l := newLeases(&local.Config{Clock: func() int64 { return 1 }, Lease: 5 * time.Second},
		func(context.Context) error { return nil }, func(f func(*ownership.Table)) { f(table) }, nil)
	l.lead(nil)

	stays, leaves := ownership.Member{Node: segue.NodeID{1}, Inc: 7}, ownership.Member{Node: segue.NodeID{2}, Inc: 8}

	for _, m := range []ownership.Member{stays, leaves} {
		table.Members[m.Node] = m

		if _, err := l.renew(t.Context(), m.Node, &request.RenewBody{Node: m.Node, Inc: m.Inc}); err != nil {
			t.Fatal(err)
		}
	}

	delete(table.Members, leaves.Node)
	l.ForgetLeavers(table)

	if !l.Leased(&stays, l.Now()) {
		t.Error("a node that stays has no lease any more")
	}

	if _, known := l.Silence(&leaves, l.Now()); known || len(l.Reports.latest) != 1 {
		t.Errorf("the leader keeps %d reports, want 1; it knows the former member: %v", len(l.Reports.latest), known)
	}
}

// A node's silence counts from its last contact, or from when the leader first saw it, however long the leader has
// led.
func TestExpired(t *testing.T) {
	const (
		length = 5 * time.Second
		after  = 30 * time.Second
	)

	now := time.Hour
	m := ownership.Member{Node: segue.NodeID{1}, Inc: 7}
	l := newLeases(&local.Config{Clock: func() int64 { return int64(now) }, Lease: length},
		func(context.Context) error { return nil }, func(f func(*ownership.Table)) {
			f(&ownership.Table{Members: map[segue.NodeID]ownership.Member{m.Node: m}})
		}, nil)

	look := func(what string, pass time.Duration, leased, expired bool) {
		t.Helper()

		for ; pass > lease.MaxListenGap; pass -= lease.MaxListenGap { // the leader checks the leases without a gap
			now += lease.MaxListenGap
			l.Silence(&m, l.Now())
		}

		now += pass

		if got := l.Leased(&m, l.Now()); got != leased {
			t.Errorf("%s: leased = %v, want %v", what, got, leased)
		}

		if why, got := l.RevokeToFence(&m, after, l.Now()); got != expired {
			t.Errorf("%s: expired = %v (%s), want %v", what, got, why, expired)
		}
	}

	l.lead(nil)
	look("joins late", 2*after, false, false)
	look("was never heard", after-1, false, false)
	look("was never heard for too long", 1, false, true)

	m.Inc++
	look("started again", 0, false, false)

	if _, err := l.renew(t.Context(), m.Node, &request.RenewBody{Node: m.Node, Inc: m.Inc}); err != nil {
		t.Fatal(err)
	}

	look("was heard", length-1, true, false)
	look("has no lease any more", 1, false, false)
	look("is silent for too long", after-length, false, true)
}

// Time in which the leader was stopped or its machine slept does not count towards a fence, because all nodes may
// have slept.
func TestSleepIsNoSilence(t *testing.T) {
	now := time.Hour
	l := newLeases(&local.Config{Clock: func() int64 { return int64(now) }, Lease: 5 * time.Second}, nil, nil, nil)
	m := ownership.Member{Node: segue.NodeID{1}, Inc: 7}

	l.lead(nil)
	l.RevokeToFence(&m, 30*time.Second, l.Now())

	now += 8 * time.Hour

	if why, expired := l.RevokeToFence(&m, 30*time.Second, l.Now()); expired {
		t.Errorf("a member is given up after the leader slept: %s", why)
	}

	if silent, _ := l.Silence(&m, l.Now()); silent > lease.MaxListenGap {
		t.Errorf("a member counts as silent for %v, want at most %v", silent, lease.MaxListenGap)
	}
}

// A leader cannot grant leases while the log cannot be written, as on full disks. Afterwards it hears the voters
// just before the other members, whose silence must count from zero.
func TestDeafLeaderGivesNobodyUp(t *testing.T) {
	now := time.Hour
	l := newLeases(&local.Config{Clock: func() int64 { return int64(now) }, Lease: 5 * time.Second}, nil, nil, nil)
	m := ownership.Member{Node: segue.NodeID{1}, Inc: 7}

	l.lead(nil)
	l.RevokeToFence(&m, 30*time.Second, l.Now())

	silent := func(d time.Duration, look func()) {
		for range d / lease.MaxListenGap {
			now += lease.MaxListenGap
			look()
		}
	}

	silent(time.Hour, func() { l.ResetSilence(l.Now()) })

	if why, expired := l.RevokeToFence(&m, 30*time.Second, l.Now()); expired || l.RevokeToSuspend(&m, l.Now()) {
		t.Errorf("a member is given up or suspended by a leader that heard nobody: %s", why)
	}

	silent(30*time.Second, func() { l.Silence(&m, l.Now()) })

	if _, expired := l.RevokeToFence(&m, 30*time.Second, l.Now()); !expired {
		t.Error("a member that stays silent is not given up")
	}
}

// An expired lease is not renewed until its holder has resumed, even while the suspension is being committed. The
// next grant names the index that the node's log must reach.
func TestLeaseAfterSuspend(t *testing.T) {
	const length = 5 * time.Second

	now := time.Hour
	m := ownership.Member{Node: segue.NodeID{1}, Inc: 7}
	l := newLeases(&local.Config{Clock: func() int64 { return int64(now) }, Lease: length},
		func(context.Context) error { return nil }, func(f func(*ownership.Table)) {
			f(&ownership.Table{Members: map[segue.NodeID]ownership.Member{m.Node: m}})
		}, nil)
	l.lead(nil)

	renew := func(what string, after uint64, want error) {
		t.Helper()

		got, err := l.renew(t.Context(), m.Node, &request.RenewBody{Node: m.Node, Inc: m.Inc})
		if got != after || !errors.Is(err, want) || l.Leased(&m, l.Now()) != (want == nil) {
			t.Errorf("%s: renew = %d, %v, leased: %v; want %d, %v", what, got, err, l.Leased(&m, l.Now()), after, want)
		}
	}

	silence := func() {
		for range length / lease.MaxListenGap { // the leader checks the leases without a gap
			now += lease.MaxListenGap
			l.Silence(&m, l.Now())
		}
	}

	renew("it joined", 0, nil)
	silence()

	if l.Leased(&m, l.Now()) {
		t.Error("the lease has not ended")
	}

	renew("nothing was decided", 0, nil)

	if l.RevokeToSuspend(&m, l.Now()) {
		t.Error("the lease has ended, and was renewed")
	}

	silence()

	if !l.RevokeToSuspend(&m, l.Now()) || l.Readmit(&m, l.Now()) {
		t.Error("the lease has not ended, or the node is back")
	}

	renew("it is being suspended", 0, segue.ErrRetry)

	m.Suspended = true
	renew("it is suspended", 0, segue.ErrRetry)

	if !l.Readmit(&m, l.Now()) {
		t.Error("the node was heard, and is not back")
	}

	m.Suspended, m.Resumed = false, 99
	if l.RevokeToSuspend(&m, l.Now()) {
		t.Error("the node has resumed, and has no time to ask for a lease")
	}

	renew("it has resumed", 99, nil)
}
