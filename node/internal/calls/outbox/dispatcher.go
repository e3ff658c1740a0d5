package outbox

import (
	"context"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/wake"
)

// A Dispatcher runs one goroutine for each local process that has work to retry after a crash.
type Dispatcher struct {
	deliver func(ctx context.Context, from segue.Address) // returns when no work is left

	mu      sync.Mutex             // guards the fields below
	senders map[segue.Address]bool // the scheduled processes; true if notified again
	due     []segue.Address        // senders whose goroutine has not started yet
	wake    chan struct{}
}

// Notify reports that a process has work to deliver, now or when its turn has ended.
func (p *Dispatcher) Notify(sender segue.Address) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if _, served := p.senders[sender]; served {
		p.senders[sender] = true

		return
	}

	p.senders[sender] = false
	p.due = append(p.due, sender)
	wake.Signal(p.wake)
}

// leave removes a sender and reports true, unless the sender has been notified again.
func (p *Dispatcher) leave(sender segue.Address) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.senders[sender] {
		p.senders[sender] = false

		return false
	}

	delete(p.senders, sender)

	return true
}

// Run starts delivery goroutines until ctx is done, and then waits for them.
func (p *Dispatcher) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()

	for {
		p.mu.Lock()
		due := p.due
		p.due = nil

		for _, sender := range due {
			wg.Go(func() {
				for over := false; !over; over = p.leave(sender) {
					p.deliver(ctx, sender)
				}
			})
		}
		p.mu.Unlock()

		select {
		case <-p.wake:
		case <-ctx.Done():
			return
		}
	}
}

// NewDispatcher returns a dispatcher that runs deliver for each notified process.
func NewDispatcher(deliver func(context.Context, segue.Address)) *Dispatcher {
	return &Dispatcher{deliver: deliver, senders: map[segue.Address]bool{}, wake: make(chan struct{}, 1)}
}
