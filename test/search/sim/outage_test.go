//go:build simulation

package sim_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/segue-cluster/segue/node"
)

// outage exceeds the retention of cached replies.
const outage = 3 * time.Minute

// All nodes are partitioned from each other for a long time. Requests in flight still take effect once, and callers
// with a long enough deadline get a reply.
func TestLongOutage(t *testing.T) {
	for s := uint64(1); s <= 3; s++ {
		t.Run(fmt.Sprint("seed ", s), func(t *testing.T) {
			p := draw(s, 0)
			p.old = 3
			p.new = 1
			p.voters = 3
			p.gentle = true
			p.copies = true
			p.clients = 8
			p.rest = 2 * time.Millisecond

			x := round{script: func(ctx context.Context, w *world) error { return w.wait(ctx) }}
			for a := range p.old {
				x.faults = append(x.faults, fault{kind: halved, at: time.Second, last: outage, a: a})
			}

			p.rounds = []round{x}
			simulate(t, p).check(t)
		})
	}
}

// wait calls a process in the middle of the outage, and waits for the reply.
func (w *world) wait(ctx context.Context) error {
	time.Sleep(outage / 6)

	ctx, cancel := context.WithTimeout(ctx, outage+10*time.Second)
	defer cancel()

	_, err := node.Call[struct{}](ctx, w.servers[0].current().Node.Node, copyName+"/patient", entry{At: 1})
	if err != nil {
		return fmt.Errorf("a call that waited for the end of the outage: %w", err)
	}

	return nil
}
