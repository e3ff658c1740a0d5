package outbox

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/wake"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

const (
	probationTime    = 2 * time.Second // how long a node must survive an activation to clear the suspect
	maxBatches       = 8               // limits the batches into which a group of suspects is divided
	maxNamedSuspects = 16              // limits the addresses in one log record
)

// Probation runs the activation hooks of suspects: processes whose hook was running when a node crashed. After one
// crash it runs them all at once. Those that were running at a further crash go in ever smaller batches, which
// isolates the culprit.
type Probation struct {
	Marker *CrashMarker

	router *router.Router
	log    *slog.Logger
	first  *Dispatcher // activates the suspects with one crash

	mu       sync.Mutex               // guards the fields below
	repeated map[segue.Address]uint32 // the other suspects, with their crashes
	trying   int                      // how many of repeated are in the current batch
	wake     chan struct{}
}

// NewProbation returns a Probation that reaches processes through rt.
func NewProbation(rt *router.Router, marker *CrashMarker, log *slog.Logger) *Probation {
	pr := &Probation{Marker: marker, router: rt, log: log, repeated: map[segue.Address]uint32{}, wake: make(chan struct{}, 1)}
	pr.first = NewDispatcher(func(ctx context.Context, of segue.Address) { pr.try(ctx, of, false) })

	return pr
}

// Suspect schedules the activation of a suspect. The host calls Suspect again if the activation fails.
func (pr *Probation) Suspect(of segue.Address, crashes uint32) {
	if crashes == 1 {
		pr.first.Notify(of)

		return
	}

	pr.mu.Lock()
	defer pr.mu.Unlock()

	pr.repeated[of] = crashes
	wake.Signal(pr.wake)
}

// Stalled describes the suspects that wait for their batch, or returns "". It reports them at once: their wait
// began before the last crash, and this node may not live long enough to measure it again.
func (pr *Probation) Stalled(context.Context, time.Duration) string {
	pr.mu.Lock()
	defer pr.mu.Unlock()

	waiting := len(pr.repeated) - pr.trying
	if waiting == 0 {
		return ""
	}

	return phrase.Plural(waiting, "process is", "processes are") +
		" not served while activation hooks that may have crashed nodes are retried in batches"
}

// Run activates suspects until ctx is done.
func (pr *Probation) Run(ctx context.Context) {
	defer pr.Marker.Close()

	var wg sync.WaitGroup
	defer wg.Wait()

	wg.Go(func() { pr.first.Run(ctx) })

	for {
		select {
		case <-pr.wake:
		case <-ctx.Done():
			return
		}

		// Wait first, so that a crash caused by other work of the shard is not blamed on these hooks.
		if !clock.Pause(ctx, probationTime) {
			return
		}

		groups := pr.groups()
		for _, crashes := range slices.Sorted(maps.Keys(groups)) {
			group := groups[crashes]
			batches := pr.batches(group, crashes)

			for batch := range slices.Chunk(group, (len(group)+batches-1)/batches) {
				pr.tryBatch(ctx, batch, crashes)
			}
		}
	}
}

// batches returns into how many batches a group is divided. More batches find the culprit in fewer crashes, but
// run one after another and so delay the suspects. A crash costs durable processes no state, so their number of
// batches starts at two and doubles with each crash.
func (pr *Probation) batches(group []segue.Address, crashes uint32) int {
	if slices.ContainsFunc(group, func(of segue.Address) bool { return !pr.router.Durable[of.Kind] }) {
		return maxBatches
	}

	return min(1<<min(crashes-1, maxBatches), maxBatches)
}

// groups returns the repeated suspects by their number of crashes.
func (pr *Probation) groups() map[uint32][]segue.Address {
	pr.mu.Lock()
	defer pr.mu.Unlock()

	groups := map[uint32][]segue.Address{}
	for of, crashes := range pr.repeated {
		groups[crashes] = append(groups[crashes], of)
	}

	return groups
}

func (pr *Probation) tryBatch(ctx context.Context, batch []segue.Address, crashes uint32) {
	if ctx.Err() != nil {
		return
	}

	var names []string
	for _, of := range batch[:min(len(batch), maxNamedSuspects)] {
		names = append(names, of.String())
	}

	pr.log.WarnContext(ctx, "retrying activation hooks that may have crashed nodes",
		"processes", names, "count", len(batch), "crashes", crashes)

	pr.mu.Lock()
	pr.trying = len(batch)
	pr.mu.Unlock()

	var wg sync.WaitGroup
	for _, of := range batch {
		wg.Go(func() { pr.try(ctx, of, len(batch) == 1) })
	}

	wg.Wait()

	pr.mu.Lock()
	defer pr.mu.Unlock()

	pr.trying = 0

	for _, of := range batch {
		delete(pr.repeated, of)
	}
}

// try records an attempt, runs the hook, and clears the suspicion if this node survives.
func (pr *Probation) try(ctx context.Context, of segue.Address, alone bool) {
	if !pr.router.Durable[of.Kind] {
		pr.router.AwaitMirror(ctx, of)
	}

	if pr.record(ctx, of, host.ProbationStep{Alone: alone}) != nil {
		return
	}

	_, _ = pr.router.Read(ctx, of, host.ActivateMessage) // the host logs and retries a hook that fails

	// Retry until the suspicion is cleared. Otherwise any later crash would count against the hook.
	for clock.Pause(ctx, probationTime) {
		if err := pr.record(ctx, of, host.ProbationStep{Passed: true}); !transient(err) {
			return
		}
	}
}

func (pr *Probation) record(ctx context.Context, of segue.Address, step host.ProbationStep) error {
	b, err := wire.Marshal(&step)
	if err == nil {
		_, err = pr.router.Write(ctx, of, host.ProbationMessage, b)
	}

	return err
}
