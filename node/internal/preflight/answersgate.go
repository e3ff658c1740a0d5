package preflight

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster/ownership"
)

// jobIdle is how long a job is kept, running or not, after its last caller has left.
const jobIdle = time.Minute

// An AnswersGate runs the rehearsals of the gate "answers". They outlast a request, so a caller
// that repeats its request finds the same one.
type AnswersGate struct {
	Preflight  *Checker
	Background *sync.WaitGroup
	Closing    <-chan struct{}

	mu   sync.Mutex // guards jobs and their fields
	jobs map[jobKey]*job
}

// A jobKey names one attempt to roll out one deployment of a release.
type jobKey struct {
	release  string
	revision segue.Revision
	oldest   segue.Incarnation // of the release's nodes
}

type job struct {
	done   chan struct{}
	asked  time.Time
	report admin.Rehearsal
	err    error
}

// Await returns the complete rehearsal of a release, which it starts if necessary, and calls
// progress meanwhile. If ctx ends first, the error matches [segue.ErrRetry].
func (g *AnswersGate) Await(ctx context.Context, release string, progress func(admin.Rehearsal)) (admin.Rehearsal, error) {
	key := jobKey{release: release}

	g.Preflight.Cluster.Table(func(t *ownership.Table) {
		key.revision = t.NextRevision()

		for _, m := range t.Members {
			if m.Release == release && !m.Fenced && (key.oldest == 0 || m.Inc < key.oldest) {
				key.oldest = m.Inc
			}
		}
	})

	j := g.find(context.WithoutCancel(ctx), key)

	news := time.NewTicker(progressInterval)
	defer news.Stop()

	for {
		select {
		case <-j.done:
			return g.result(key, j)
		case <-news.C:
			progress(g.poll(j))
		case <-ctx.Done():
			r := g.poll(j)

			return r, fmt.Errorf("waiting for gate answers: compared %d of %d processes: %w", r.Rehearsed, r.Processes, segue.ErrRetry)
		}
	}
}

func (g *AnswersGate) poll(j *job) admin.Rehearsal {
	g.mu.Lock()
	defer g.mu.Unlock()

	j.asked = time.Now()

	return j.report
}

// result returns the outcome of a job, and forgets one without a verdict.
func (g *AnswersGate) result(key jobKey, j *job) (admin.Rehearsal, error) {
	r, err := g.poll(j), j.err

	switch {
	case err != nil, len(r.Unfinished) == 0:
	case r.Answers.Verdict == admin.AnswersFail:
		r.Unfinished = nil // the rest cannot change the verdict
	default:
		err = fmt.Errorf("gate answers: the rehearsal is incomplete: %s: %w", r.Unfinished[0], segue.ErrRetry)
	}

	if err != nil {
		g.forget(key, j)
	}

	return r, err
}

func (g *AnswersGate) forget(key jobKey, j *job) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.jobs[key] == j {
		delete(g.jobs, key)
	}
}

func (g *AnswersGate) find(ctx context.Context, key jobKey) *job {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.jobs[key] != nil {
		return g.jobs[key]
	}

	if g.jobs == nil {
		g.jobs = map[jobKey]*job{}
	}

	j := &job{done: make(chan struct{}), asked: time.Now()}
	g.jobs[key] = j

	ctx, cancel := context.WithTimeout(ctx, admin.MaxRehearsal)

	g.Background.Go(func() { g.run(ctx, key.release, j) })
	g.Background.Go(func() {
		defer cancel()

		g.awaitIdle(j)
		g.forget(key, j)
	})

	return j
}

func (g *AnswersGate) run(ctx context.Context, release string, j *job) {
	defer close(j.done)

	update := func(r admin.Rehearsal) {
		g.mu.Lock()
		defer g.mu.Unlock()

		j.report = r
	}

	r, err := g.Preflight.Rehearse(ctx, admin.RehearsalRequest{To: release}, update)
	j.err = err

	update(r)
}

// awaitIdle returns when a job has had no caller for jobIdle, or the node stops.
func (g *AnswersGate) awaitIdle(j *job) {
	for {
		g.mu.Lock()
		left := jobIdle - time.Since(j.asked)
		g.mu.Unlock()

		if left <= 0 {
			return
		}

		select {
		case <-time.After(left):
		case <-g.Closing:
			return
		}
	}
}
