package outbox

import (
	"context"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/wake"
)

// A Dispatcher runs one delivery goroutine for each local process that has pending work, such as sent messages.
type Dispatcher struct {
	deliver func(ctx context.Context, from segue.Address, sent <-chan struct{}) // returns when no work is left

	mu      sync.Mutex                      // guards the fields below
	senders map[segue.Address]chan struct{} // the scheduled processes; a channel signals further work
	due     []segue.Address                 // senders whose goroutine has not started yet
	wake    chan struct{}
}

// Notify reports that a process has work to deliver, now or when its turn has ended.
func (p *Dispatcher) Notify(sender segue.Address) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if sent, served := p.senders[sender]; served {
		wake.Signal(sent)

		return
	}

	p.senders[sender] = make(chan struct{}, 1)
	p.due = append(p.due, sender)
	wake.Signal(p.wake)
}

// leave removes a sender and reports true, unless the sender has been notified again.
func (p *Dispatcher) leave(sender segue.Address) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	select {
	case <-p.senders[sender]:
		return false
	default:
		delete(p.senders, sender)

		return true
	}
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
			sent := p.senders[sender]

			wg.Go(func() {
				for over := false; !over; over = p.leave(sender) {
					p.deliver(ctx, sender, sent)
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
func NewDispatcher(deliver func(context.Context, segue.Address, <-chan struct{})) *Dispatcher {
	return &Dispatcher{deliver: deliver, senders: map[segue.Address]chan struct{}{}, wake: make(chan struct{}, 1)}
}
