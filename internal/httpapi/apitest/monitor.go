package apitest

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/admin"
)

// Trouble implements [httpapi.AdminBackend].
func (b *Backend) Trouble(context.Context) admin.Trouble {
	b.mu.Lock()
	defer b.mu.Unlock()

	return b.c.Trouble
}

// Forecast implements [httpapi.AdminBackend]. Its answer is the same for every cluster.
func (*Backend) Forecast(context.Context) admin.LossForecast {
	return admin.LossForecast{Predictions: []admin.Prediction{
		{Kind: "campaign", Scenario: admin.NodeCrash, Loses: admin.LosesNothing},
		{Kind: "campaign", Scenario: admin.PowerFailure, Loses: admin.LosesProcesses, Why: "it is in memory", Next: "--durability sync"},
	}}
}

// Top implements [httpapi.AdminBackend]. It returns at once.
func (b *Backend) Top(_ context.Context, window time.Duration, limit int) admin.Top {
	b.mu.Lock()
	defer b.mu.Unlock()

	t := b.c.Top
	t.WindowMS, t.Busiest = window.Milliseconds(), t.Busiest[:min(len(t.Busiest), limit)]

	return t
}

// AddFaults gives a cluster one fault of each type, and a ranking of its processes. Some texts contain HTML, shell
// syntax and terminal escapes, to test that clients escape them.
func AddFaults(c *Cluster) {
	const hostile = "campaign/<img src=x onerror=alert(1)>'; rm \x1b[2J"

	c.Status.Trouble = admin.TroubleCounts{Poisoned: 1, Stuck: 1, FullMailboxes: 1, DeadLetters: 3}
	c.Trouble = admin.Trouble{Counts: c.Status.Trouble, Faults: []admin.Fault{
		{
			Type:    admin.FaultPoisoned,
			Process: hostile,
			Node:    Name(0),
			Detail:  "the handler of \"donate\" panicked: </td><script>\x1b[2J\nboom",
		},
		{
			Type: admin.FaultStuck, Process: "campaign/slow", Node: Name(1), Detail: `"donate" has been running for 42s`,
			Stack: "time.Sleep\n    /go/src/runtime/time.go:363\nmain.donate\n    /app/main.go:17\n",
		},
		{Type: admin.FaultMailboxFull, Process: "campaign/slow", Node: Name(1), Detail: "12 requests refused: 1024 requests are queued"},
		{Type: admin.FaultDeadLetters, Process: "campaign/forest", Node: Name(0), Detail: "3 undeliverable messages"},
	}}

	hot := admin.ProcessLoad{Process: "campaign/hot", Node: Name(0), TurnsPerSecond: 12000, MeanMS: 0.02, MaxMS: 1.5, Message: "donate"}
	slow := admin.ProcessLoad{Process: hostile, Node: Name(1), TurnsPerSecond: 0.5, MeanMS: 800, MaxMS: 1200, Message: "total"}

	c.Top = admin.Top{
		Busiest: []admin.ProcessLoad{hot, slow}, Slowest: []admin.ProcessLoad{slow, hot},
		Largest: []admin.ProcessSize{{Process: "campaign/forest", Node: Name(0), Bytes: 5 << 20}}, Sized: 90, Processes: 100,
	}
}
