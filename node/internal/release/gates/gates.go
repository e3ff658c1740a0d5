package gates

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/internal/dashboard/stats"
	"github.com/segue-cluster/segue/node/internal/core/paired"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/release/resources"
	"github.com/segue-cluster/segue/node/internal/release/routestats"
)

// maxRecords is the number of recent rollouts whose verdicts and plots a node keeps.
const maxRecords = 8

// Evaluator evaluates gates on one node and copies the result on the others.
type Evaluator struct {
	Release         string // of this node
	Cluster         *cluster.Cluster
	Peers           *peer.Client
	Catalogs        *peer.Catalogs
	Log             *slog.Logger
	Turns           func() gate.Turns                 // returns this node's turn statistics
	Runs            func() map[string]gate.Runs       // returns the run counts of this node's handlers
	Counters        func() map[string]*paired.Counter // returns each handler's run counts by shard
	Ends            map[string]*paired.Counter        // by kind, a run for each process that a handler has ended
	EarlyExpiries   func(kind string) uint64          // see [paired.Endings]
	Routes          *routestats.Stats
	Declared        []Declaration
	Meter           *resources.Meter
	CredentialsFile string // for URL gates; "" for none

	pairing  atomic.Pointer[pairing] // the active rollout's comparison of both releases by shard, or nil
	declines atomic.Bool             // this node lacks credentials for a gate of the latest rollout

	mu      sync.Mutex // guards records
	records []*record  // oldest first
}

// A record is what this node knows about one rollout.
type record struct {
	judgement rollout.Judgement
	series    series
}

// Run follows rollouts until ctx is done.
func (ev *Evaluator) Run(ctx context.Context) error {
	w := watcher{ev: ev, events: ev.Cluster.Follow(0, false, nil), crashes: newCrashLog()}

	for w.wait(ctx) {
		for _, c := range ev.Routes.Counters() {
			c.Age(interval)
		}

		ev.Meter.Tick()
		w.tick(ctx)
	}

	return nil
}

// Judgement returns the latest verdict.
func (ev *Evaluator) Judgement() rollout.Judgement {
	j, _ := ev.latest()

	return j
}

// Results returns the latest result of each gate of a rollout.
func (ev *Evaluator) Results(revision segue.Revision) []admin.Opinion {
	var list []admin.Opinion

	ev.read(revision, func(r *record) {
		for _, o := range r.judgement.Each {
			list = append(list, admin.Opinion{Gate: o.Gate, Verdict: o.Verdict.String(), Why: o.Why})
		}
	})

	return list
}

// Trend returns the measurements of a rollout that this node has seen.
func (ev *Evaluator) Trend(revision segue.Revision) (t stats.Trend) {
	ev.read(revision, func(r *record) { t = r.series.trend(r.judgement.Each) })

	return t
}

// Load returns the statistics of a node since its start, or false if it does not respond.
func (ev *Evaluator) Load(ctx context.Context, node segue.NodeID) (stats.Load, bool) {
	r, err := ev.turnsOf(ctx, node, &TurnsRequest{})
	if err != nil {
		return stats.Load{}, false
	}

	return load(&TurnsResponse{}, r), true
}

func (ev *Evaluator) turnsOf(ctx context.Context, node segue.NodeID, q *TurnsRequest) (*TurnsResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	return OpTurns.Ask(ctx, ev.Peers, node, q)
}

// OpGates is answered by [Evaluator.ServeVerdict].
const OpGates = peer.Op[VerdictRequest, VerdictResponse](peer.MethodGates)

// ServeVerdict returns the latest verdict and totals.
func (ev *Evaluator) ServeVerdict(context.Context, *VerdictRequest) (*VerdictResponse, error) {
	r := verdictResponse(ev.latest())
	r.Declines, r.Seniority = ev.declines.Load(), true

	return r, nil
}

// OpTurns is answered by [Evaluator.ServeTurns].
const OpTurns = peer.Op[TurnsRequest, TurnsResponse](peer.MethodTurns)

// ServeTurns returns this node's statistics since its start.
func (ev *Evaluator) ServeTurns(_ context.Context, q *TurnsRequest) (*TurnsResponse, error) {
	turns := ev.Turns()
	waits, memory := readRuntime()
	turns.Waits = waits

	r := turnsResponse(turns, memory)
	r.Usage, r.Start = ev.Meter.Read(q.Collect), ev.Cluster.Start()
	r.Handlers = map[string]handlerRuns{}

	for name, runs := range ev.Runs() {
		r.Handlers[name] = handlerRuns(runs)
	}

	return &r, nil
}

func (ev *Evaluator) read(revision segue.Revision, f func(*record)) {
	ev.mu.Lock()
	defer ev.mu.Unlock()

	for _, r := range ev.records {
		if r.judgement.Revision == revision {
			f(r)
		}
	}
}

func (ev *Evaluator) latest() (rollout.Judgement, totals) {
	ev.mu.Lock()
	defer ev.mu.Unlock()

	if len(ev.records) == 0 {
		return rollout.Judgement{}, totals{}
	}

	r := ev.records[len(ev.records)-1]

	return r.judgement, r.series.last.totals
}

func (ev *Evaluator) store(j rollout.Judgement, sum totals) {
	ev.mu.Lock()
	defer ev.mu.Unlock()

	if n := len(ev.records); n == 0 || ev.records[n-1].judgement.Revision != j.Revision {
		ev.records = append(slices.Delete(ev.records, 0, max(n+1-maxRecords, 0)), &record{})
	}

	r := ev.records[len(ev.records)-1]
	r.judgement = j
	r.series.add(sample{totals: sum, at: time.Now()})
}

// view returns the latest rollout [asOrdered], with revision 0 if there is none, and the members, oldest first.
func (ev *Evaluator) view() (ro ownership.Rollout, members []member) {
	ev.Cluster.Table(func(t *ownership.Table) {
		owners := map[segue.NodeID]bool{}

		if n := len(t.Rollouts); n > 0 {
			ro = asOrdered(t, &t.Rollouts[n-1])
		}

		if _, active := t.Active(); active {
			for i := range t.Shards {
				owners[t.Shards[i].Owner] = true
			}
		}

		for id, m := range t.Members {
			if !m.Fenced {
				members = append(members, member{m, owners[id]})
			}
		}
	})
	slices.SortFunc(members, func(a, b member) int { return cmp.Compare(a.Inc, b.Inc) })

	return ro, members
}
