package consensus_test

import (
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// onDisk makes a cluster whose first node keeps its log on a disk and leads.
func onDisk(t *testing.T, n *network, s *consensus.Store) (leader *peer, rest []*peer) {
	t.Helper()

	peers := []*peer{newPeer(t, n, s)}
	for range 2 {
		peers = append(peers, newPeer(t, n, consensus.MemoryStore()))
	}

	must(t, peers[0].Bootstrap(t.Context(), ids(peers...)))

	for _, p := range peers {
		p.run(t)
	}

	if l := leaderOf(t, peers...); l != peers[0] {
		must(t, l.TransferTo(t.Context(), peers[0].ID()))
	}

	return peers[0], peers[1:]
}

// wantFatal checks that a node stopped with its store's error, and that the other nodes continue.
func wantFatal(t *testing.T, p *peer, want error, rest []*peer) {
	t.Helper()

	if err := <-p.ended; !errors.Is(err, want) {
		t.Errorf("Run() = %v, want %v", err, want)
	}

	p.fatal.want(t, p.store, want)

	leader := leaderOf(t, rest...)
	_, _, err := leader.Propose(t.Context(), []byte("after the failure"))
	must(t, err)
	stopAll(t, rest...)
}

// only returns a fault hook that affects only matching operations.
func only(what string, fault func() error) func(string) error {
	return func(got string) error {
		if strings.Contains(got, what) {
			return fault()
		}

		return nil
	}
}

func TestLeaderLosesDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		leader, rest := onDisk(t, newNetwork(), s)

		consensus.SetFault(s, only("appending", func() error { return errors.New("input/output error") }))

		_, _, err := leader.Propose(t.Context(), []byte("x"))
		wantErr(t, "Propose without a disk", err, segue.ErrOutcomeUnknown, consensus.ErrDisk)
		wantFatal(t, leader, consensus.ErrDisk, rest)
	})
}

// Raft panics if it cannot write its term. The process must live to see OnFatal.
func TestFollowerLosesDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		p, rest := onDisk(t, newNetwork(), s)

		time.Sleep(time.Second)                                                                   // until it has written all entries
		consensus.SetFault(s, only("", func() error { return errors.New("input/output error") })) // any write may carry the term

		_ = p.TransferTo(t.Context(), rest[0].ID()) // it may learn of its successor before it writes the term

		wantFatal(t, p, consensus.ErrDisk, rest)
	})
}

// A follower that continued after a failed write would be stuck at the gap, despite healthy heartbeats. It stops
// instead, and receives the whole log after a restart.
func TestFollowerMissesOneWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, dir := newNetwork(), t.TempDir()
		s := open(t, dir)
		follower, rest := onDisk(t, n, s)
		must(t, follower.TransferTo(t.Context(), rest[0].ID()))
		leader := leaderOf(t, append(rest, follower)...)
		propose(t, leader, 0, 10)

		var missed atomic.Bool

		consensus.SetFault(s, only("appending", func() error {
			if missed.Swap(true) {
				return nil
			}

			return errors.New("input/output error")
		}))
		propose(t, leader, 10, 10)

		if err := <-follower.ended; !errors.Is(err, consensus.ErrDisk) {
			t.Errorf("Run() = %v, want %v", err, consensus.ErrDisk)
		}

		must(t, s.Close())

		back := newPeer(t, n, open(t, dir)).run(t)
		wantRecords(t, propose(t, leader, 20, 10), 30, append(rest, back)...)
		stopAll(t, append(rest, back)...)
	})
}

// A second transfer would wait behind the first, without a timeout, and Raft would refuse all proposals meanwhile.
func TestTransfersToAStalledVoterThatThenDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, s := newNetwork(), open(t, t.TempDir())
		stalled, rest := onDisk(t, n, s)
		leader := rest[0]

		must(t, stalled.TransferTo(t.Context(), leader.ID()))
		propose(t, leaderOf(t, leader), 0, 1)
		time.Sleep(time.Second)

		back := make(chan struct{})

		consensus.SetFault(s, only("appending", func() error { <-back; return nil }))
		propose(t, leader, 1, 1)

		for range 2 {
			wantErr(t, "transfer to a stalled voter", leader.TransferTo(t.Context(), stalled.ID()), segue.ErrRetry)
			synctest.Wait()
		}

		n.isolate(stalled.ID())
		time.Sleep(time.Minute / 4)
		propose(t, leader, 2, 1)

		close(back)
		stopAll(t, append(rest, stalled)...)
	})
}

func TestTransferUnderLoadAfterAFailedOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		target, rest := onDisk(t, newNetwork(), s)
		leader := rest[0]

		must(t, target.TransferTo(t.Context(), leader.ID()))
		propose(t, leaderOf(t, leader), 0, 1)
		time.Sleep(time.Second)

		var (
			delay atomic.Int64
			done  atomic.Bool
			load  sync.WaitGroup
		)

		delay.Store(int64(1500 * time.Millisecond))
		consensus.SetFault(s, only("appending", func() error { time.Sleep(time.Duration(delay.Load())); return nil }))
		propose(t, leader, 1, 1)
		wantErr(t, "transfer to a slow voter", leader.TransferTo(t.Context(), target.ID()), segue.ErrRetry)
		delay.Store(int64(30 * time.Millisecond))

		load.Go(func() {
			for ; !done.Load(); time.Sleep(20 * time.Millisecond) {
				_, _, _ = leader.Propose(t.Context(), []byte("x")) // the transfer fails some
			}
		})
		time.Sleep(5 * time.Second)

		err := leader.TransferTo(t.Context(), target.ID())

		done.Store(true)
		load.Wait()
		must(t, err)
		stopAll(t, append(rest, target)...)
	})
}

// A node with a stalled disk catches up when the disk recovers. If it was the leader, another node takes over
// within seconds. If the disk does not recover, the node stops.
func TestDiskStalls(t *testing.T) {
	for _, tt := range []struct {
		name        string
		leads, ends bool
		stall       time.Duration
	}{
		{"a follower's disk is back", false, false, consensus.LongStallLimit - time.Second},
		{"a follower's disk stays away", false, true, consensus.LongStallLimit + time.Second},
		{"the leader's disk is back", true, false, consensus.LongStallLimit - 2*consensus.DefaultWait},
		{"the leader's disk stays away", true, true, consensus.LongStallLimit + time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := open(t, t.TempDir())
				p, rest := onDisk(t, newNetwork(), s)

				if !tt.leads {
					must(t, p.TransferTo(t.Context(), rest[0].ID()))
				}

				propose(t, leaderOf(t, append(rest, p)...), 0, 10)

				back := make(chan struct{})

				consensus.SetFault(s, only("appending", func() error { <-back; return nil }))

				if tt.leads {
					began, outcome := time.Now(), make(chan error, 1)

					go func() {
						_, _, err := p.Propose(t.Context(), []byte("x"))
						outcome <- err
					}()

					leaderOf(t, rest...)
					wantErr(t, "Propose with a disk that stalls", <-outcome, segue.ErrOutcomeUnknown)

					if took := time.Since(began); took > consensus.StallLimit {
						t.Errorf("another node leads, and the proposal ends, after %v, want it before leases end", took)
					}
				}

				propose(t, leaderOf(t, rest...), 10, 10)

				if now, ok := p.Leader(); !ok || now != leaderOf(t, rest...).ID() {
					t.Errorf("the node without a disk takes %v for the leader", now)
				}

				time.Sleep(tt.stall)

				if tt.ends {
					wantFatal(t, p, consensus.ErrStalled, rest)
					close(back) // releases the blocked goroutines
					synctest.Wait()

					return
				}

				close(back)
				wantRecords(t, propose(t, leaderOf(t, append(rest, p)...), 20, 10), 30, append(rest, p)...)
				stopAll(t, append(rest, p)...)
			})
		})
	}
}

func TestStallIsFatalOnlyWithoutState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var holds atomic.Bool

		holds.Store(true)

		s := open(t, t.TempDir())
		p := newPeer(t, newNetwork(), s, func(c *consensus.Config) { c.HoldsState = holds.Load })
		must(t, p.Bootstrap(t.Context(), ids(p)))
		p.run(t)
		leaderOf(t, p)
		propose(t, p, 0, 1)

		back := make(chan struct{})

		consensus.SetFault(s, only("appending", func() error { <-back; return nil }))

		_, _, err := p.Propose(t.Context(), []byte("x"))
		wantErr(t, "Propose with a disk that stalls", err, segue.ErrOutcomeUnknown)
		time.Sleep(10 * consensus.LongStallLimit) // a node without state would have stopped by now

		if len(p.ended) > 0 {
			t.Error("a node that holds state has stopped")
		}

		holds.Store(false)
		wantErr(t, "Run", <-p.ended, consensus.ErrStalled)
		close(back)
		synctest.Wait()
	})
}

// A sole voter waits just as long before it stops, because no other node could lead.
func TestOnlyVoterStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		p := newPeer(t, newNetwork(), s)
		must(t, p.Bootstrap(t.Context(), ids(p)))
		p.run(t)
		leaderOf(t, p)
		propose(t, p, 0, 10)

		consensus.SetFault(s, only("appending", func() error { time.Sleep(consensus.LongStallLimit / 2); return nil }))

		_, _, err := p.Propose(t.Context(), []byte("x"))
		wantErr(t, "Propose with a disk that stalls", err, segue.ErrOutcomeUnknown)

		if !s.Stalls() {
			t.Error("the store does not say that its disk stalls")
		}

		time.Sleep(consensus.LongStallLimit)

		if s.Stalls() {
			t.Error("the store says that its disk stalls, and it is back")
		}

		consensus.SetFault(s, func(string) error { return nil })

		if _, _, err := p.Propose(t.Context(), []byte("y")); err != nil {
			t.Errorf("Propose when the disk is back = %v, want nil", err)
		}

		stopAll(t, p)
	})
}

// TestLeaderFindsDamage has a leader read a damaged entry for a new node.
func TestLeaderFindsDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		n := newNetwork()
		leader, rest := onDisk(t, n, open(t, dir))
		_, _, err := leader.Propose(t.Context(), []byte("the damaged entry"))
		must(t, err)
		synctest.Wait() // until the slowest follower has it

		file, err := os.OpenFile(dir+"/"+consensus.FileName, os.O_RDWR, 0)
		must(t, err)
		b, err := io.ReadAll(file)
		must(t, err)
		_, err = file.WriteAt(flip(b, "the damaged entry"), 0) // a freed page may have the entry too
		must(t, errors.Join(err, file.Close()))

		fresh := newPeer(t, n, consensus.MemoryStore()).run(t)
		if err := leader.AddNonvoter(t.Context(), fresh.ID()); err != nil {
			wantErr(t, "AddNonvoter", err, segue.ErrOutcomeUnknown)
		}

		wantFatal(t, leader, consensus.ErrDamaged, rest)
		stopAll(t, fresh)
	})
}

// A full disk stops no node. A leader steps down, and a follower runs without new entries and catches up when
// there is space.
func TestFullDiskInCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		p, rest := onDisk(t, newNetwork(), s)
		all := append(rest, p)

		var (
			isFull atomic.Bool
			failed atomic.Int32
		)

		consensus.SetFault(s, only("appending", func() error {
			if !isFull.Load() {
				return nil
			}

			failed.Add(1)

			return syscall.ENOSPC
		}))
		propose(t, p, 0, 10)
		isFull.Store(true)

		_, _, err := p.Propose(t.Context(), []byte("on a full disk"))
		wantErr(t, "Propose on a full disk", err, segue.ErrOutcomeUnknown)

		leader := leaderOf(t, all...)
		for leader == p {
			time.Sleep(time.Second)

			leader = leaderOf(t, all...)
		}

		propose(t, leader, 10, 100)
		time.Sleep(time.Minute)

		select {
		case err := <-p.ended:
			t.Fatalf("Run() = %v on a full disk, want it to go on", err)
		default:
		}

		if n := failed.Load(); n < 10 {
			t.Errorf("entries found no space %d times, want that again and again", n)
		}

		isFull.Store(false)
		wantRecords(t, propose(t, leader, 110, 10), 120, all...)
		stopAll(t, all...)
	})
}
