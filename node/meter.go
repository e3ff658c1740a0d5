package node

import (
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/release/resources"
)

// newMeter connects the measurements of the resources gate.
func (n *Node) newMeter() *resources.Meter {
	return &resources.Meter{
		Turns:       func() uint64 { return n.metrics.Turns.Sum().Count() },
		Requests:    n.routes.Requests,
		Connections: func() int { return n.connLimiter.Open() + n.routes.Open() },
		Processes: func() (sum uint64) {
			for _, count := range n.lifecycle.Counts() {
				sum += count
			}

			return sum
		},
	}
}

// timerObserver counts the timers that fire.
func timerObserver(m *resources.Meter) host.Observer {
	return host.Observer{Received: func(_ *host.Entry, _ *kind.Handler, timer string, _ *handoff.Body, _ any) {
		if timer != "" {
			m.TimerFired()
		}
	}}
}
