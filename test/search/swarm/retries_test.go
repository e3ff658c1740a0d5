//go:build scenarios

package swarm_test

import (
	"errors"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// Some timers and echoes fail until a time that their post names. Each must still take effect
// once: by a retry or, if its attempts run out first, as a dead letter that the audit retries.

const maxOutage = 8 * time.Second

var (
	accountRetry  = node.RetryPolicy{Attempts: 4, Delay: 500 * time.Millisecond}
	errDependency = errors.New("a dependency is down")
)

// An outage has the times until which the timer and the echo of a post fail, in Unix nanoseconds.
type outage struct{ Timer, Echo int64 }

// drawRetries has a source of its own, which keeps the steps of known seeds.
func drawRetries(seed uint64) bool { return chance(rand.New(rand.NewPCG(seed, 1<<33)), 50) }

// drawOutage returns the outage of a post that is made now.
func (w *world) drawOutage(m post) (o outage) {
	if !w.Retries || m.To == "" {
		return o
	}

	now := time.Now()
	r := rand.New(rand.NewPCG(w.plan.seed, uint64(now.UnixNano())))

	if chance(r, 30) {
		o.Timer = now.Add(m.Delay + upTo(r, maxOutage)).UnixNano()
	}

	if chance(r, 30) {
		o.Echo = now.Add(m.Delay + upTo(r, maxOutage)).UnixNano()
	}

	return o
}

func downUntil(t *node.Turn, end int64) error {
	if t.Now().UnixNano() < end {
		return errDependency
	}

	return nil
}

// exhausted reports whether a dead letter is one that an outage explains.
func exhausted(letter admin.DeadLetter) bool {
	return strings.HasSuffix(letter.Reason, errDependency.Error())
}
