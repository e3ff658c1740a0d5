package sampler

import (
	"context"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// A Question asks a witness how it reaches a suspect, or with a zero Suspect only for an answer. It is part of the wire format.
type Question struct {
	Suspect handoff.Peer `msgpack:"p"`
	// ProbeDisk asks about the witness's disk instead.
	ProbeDisk bool `msgpack:"d,omitempty"`
	// MachineFault tells a node of the sender's machine why that is sick. A node of 0.7.0 refuses such a question.
	MachineFault string `msgpack:"m,omitempty"`
}

// OpTestify is answered by [Sampler.Testify].
const OpTestify = peer.Op[Question, fitness.Testimony](peer.MethodTestify)

type droppedMirror struct {
	node segue.NodeID
	at   time.Time
}

// Describe adds the verdicts to this node's profile.
func (s *Sampler) Describe(p *ownership.Profile) {
	p.Sick = s.sickness()

	if d := s.dropped.Load(); d != nil && time.Since(d.at) < fitness.RecoverFor {
		p.Avoids = d.node
	}
}

// Dropping records that this node ends its mirrors on another.
func (s *Sampler) Dropping(mirror segue.NodeID) { s.dropped.Store(&droppedMirror{mirror, time.Now()}) }

// Testify tries to reach the suspect.
func (s *Sampler) Testify(ctx context.Context, from segue.NodeID, q *Question) (*fitness.Testimony, error) {
	answer := &fitness.Testimony{Own: s.condition(), Inc: s.Cluster.Inc(), Lapsing: s.Cluster.Lapsing()}

	switch {
	case q.MachineFault != "":
		s.Cluster.Judge(func(j *fitness.Judge, _ *ownership.Table) { j.Told(q.MachineFault, time.Now()) })
	case q.ProbeDisk:
		answer.DiskWorks = s.probeDisk(ctx)
	case !q.Suspect.Node.IsZero():
		h := s.hear(ctx, q.Suspect.Node, Question{}, fitness.SlowTrip)
		reached := h.Testimony != nil && h.Testimony.Inc == q.Suspect.Inc && !h.Testimony.Lapsing
		answer.Took, answer.Reached = h.Trip, reached || s.withholds(from, q.Suspect.Node)
	}

	return answer, nil
}

// withholds reports whether this node must not testify against a suspect, because it shares the failure domain of an older accuser.
//
// Kept for 0.7.0: it believes every witness.
func (s *Sampler) withholds(accuser, suspect segue.NodeID) (biased bool) {
	s.Cluster.Judge(func(_ *fitness.Judge, t *ownership.Table) {
		biased = !fitness.Counts(t, accuser, s.Cluster.ID(), suspect) && s.Cluster.RunsPreviousVersion(t.Members[accuser].Release)
	})

	return biased
}

// Blame implements [handoff.Config].Blame.
func (s *Sampler) Blame(ctx context.Context, suspect handoff.Peer) (fault error) {
	s.suspected.Store(true)

	var witnesses []ownership.Member

	s.Cluster.Judge(func(j *fitness.Judge, t *ownership.Table) { witnesses = j.Witnesses(t, suspect.Node, suspect.Inc) })

	hearings := s.hearAll(ctx, witnesses, Question{Suspect: suspect}, 2*fitness.SlowTrip)

	s.Cluster.Judge(func(j *fitness.Judge, t *ownership.Table) { fault = j.Heard(t, suspect.Node, suspect.Inc, hearings) })

	return fault
}

// inquire asks the witnesses about the members whose silence this node doubts as the leader, until ctx is done.
func (s *Sampler) inquire(ctx context.Context) {
	var asking sync.WaitGroup
	defer asking.Wait()

	for {
		select {
		case m := <-s.Cluster.Suspects():
			asking.Go(func() { _ = s.Blame(ctx, handoff.Peer{Node: m.Node, Inc: m.Inc}) }) // the judge keeps the verdict
		case <-ctx.Done():
			return
		}
	}
}

// hearAll asks several members the same question at once.
func (s *Sampler) hearAll(ctx context.Context, members []ownership.Member, q Question, limit time.Duration) []fitness.Hearing {
	hearings, _ := peer.All(ctx, members, func(ctx context.Context, _ int, m ownership.Member) (fitness.Hearing, error) {
		return s.hear(ctx, m.Node, q, limit), nil
	})

	return hearings
}

// hear asks a witness a question.
func (s *Sampler) hear(ctx context.Context, witness segue.NodeID, q Question, limit time.Duration) fitness.Hearing {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	began := time.Now()
	t, _ := OpTestify.Ask(ctx, s.Peers, witness, &q) // any failure counts as no answer

	h := fitness.Hearing{Witness: witness, Trip: time.Since(began), Testimony: t}
	if t != nil {
		h.Trip -= t.Took
	}

	return h
}
