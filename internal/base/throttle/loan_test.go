package throttle_test

import (
	"sync"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/internal/base/throttle"
)

func TestLentSlotIsReclaimedBeforeNewWork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := throttle.NewSlots(1, func() {})
		loan := throttle.Loan{Slots: s}
		started, resumed := 0, make(chan struct{}, 1)

		for range 3 {
			s.Enter(func() bool {
				started++

				return true
			})
		}

		loan.Lend()

		go func() {
			loan.Reclaim()

			resumed <- struct{}{}
		}()

		synctest.Wait()

		if started != 2 || len(resumed) != 0 {
			t.Fatalf("%d have started and %d resumed, want the second to run while the first waits", started, len(resumed))
		}

		s.Leave()
		<-resumed

		if started != 2 {
			t.Error("the third has started before the first resumed")
		}
	})
}

func TestLoansBoundNewWork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var group sync.WaitGroup
		defer group.Wait()

		s, replied := throttle.NewSlots(1, func() {}), make(chan struct{})
		defer close(replied)

		for range 100 {
			group.Go(func() {
				s.Do(nil, func() {
					loan := throttle.Loan{Slots: s}
					loan.Lend()
					<-replied
					loan.Reclaim()
				})
			})
			synctest.Wait()
		}

		if u := s.Use(); u.Lent != throttle.LoansPerSlot || u.Held != 0 {
			t.Errorf("Use() = %+v, want %d loans and a free slot", u, throttle.LoansPerSlot)
		}
	})
}

func TestOverlappingLoansLeakNoSlot(t *testing.T) {
	t.Parallel()

	var group sync.WaitGroup

	s := throttle.NewSlots(2, func() {})

	for i := range 2000 {
		group.Go(func() {
			s.Do(nil, func() {
				loan := throttle.Loan{Slots: s}
				defer loan.End()

				call := func() {
					loan.Lend()
					defer loan.Reclaim()

					entered := make(chan bool, 1)

					s.EnterAhead(func() bool {
						close(entered)

						return true
					})
					<-entered
					s.Leave()
				}

				for range i % 4 { // these may outlast the holder
					group.Go(call)
				}

				call()
			})
		})
	}

	group.Wait()

	if u := s.Use(); u.Held != 0 || u.Waiting != 0 || u.Lent != 0 {
		t.Errorf("Use() = %+v, want no holder and no waiter", u)
	}
}

// One goroutine of a holder ends a wait while another already queues for the slot.
func TestHolderDoesNotWaitForItsOwnSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := throttle.NewSlots(1, func() {})
		defer s.Close()

		loan, resumed := throttle.Loan{Slots: s}, make(chan struct{}, 2)

		s.TryEnter()
		s.Enter(func() bool { return true }) // borrows the slot

		for range cap(resumed) {
			go func() {
				loan.Lend()
				loan.Reclaim()

				resumed <- struct{}{}
			}()

			synctest.Wait()
		}

		s.Leave()
		synctest.Wait()

		if u := s.Use(); len(resumed) != cap(resumed) || u.Held != 1 || u.Waiting != 0 {
			t.Errorf("%d have resumed with %+v, want both in one slot", len(resumed), u)
		}
	})
}
