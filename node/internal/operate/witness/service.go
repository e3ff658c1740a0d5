package witness

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

const (
	maxWitnesses = 3

	examEvery   = 500 * time.Millisecond // between two examinations of this node, while there is a reason for them
	examTimeout = 4 * time.Second
	// By then, a round trip is known to be slow, even if the witness has waited for its suspect.
	examSuffices = sickTrip + slowTrip

	// How long a sick node must seem healthy, and how long an owner prefers other nodes to a mirror that it has dropped.
	recoverFor = 10 * time.Second
)

var (
	errSuspended = errors.New("it has lost its lease")
	errUnheard   = errors.New("no third node can tell which side is at fault")
	errConvicted = errors.New("another node does not reach it either")
)

// A Question asks a witness how it reaches a suspect, or with a zero Suspect only for an answer. It is part of the wire format.
type Question struct {
	Suspect handoff.Peer `msgpack:"p"`
	// ProbeDisk asks about the witness's disk instead.
	ProbeDisk bool `msgpack:"d,omitempty"`
}

// OpTestify is answered by [Service.Serve].
const OpTestify = peer.Op[Question, Testimony](peer.MethodTestify)

// A Service judges this node and its mirrors, and testifies for other nodes.
type Service struct {
	Cluster *cluster.Cluster
	Peers   *peer.Client
	Store   func() Condition                      // describes the embedded store; nil without one
	Trips   func() map[segue.NodeID]time.Duration // the latest round trips to other nodes
	Log     *slog.Logger

	suspected atomic.Bool // a mirror was late since the last examination
	badLinks  atomic.Bool // the latest examination gave reason to suspect this node's links
	sickness  atomic.Pointer[string]
	dropped   atomic.Pointer[droppedMirror]
}

type droppedMirror struct {
	node segue.NodeID
	at   time.Time
}

// Describe adds the verdicts to this node's profile.
func (s *Service) Describe(p *ownership.Profile) {
	if why := s.sickness.Load(); why != nil {
		p.Sick = *why
	}

	if d := s.dropped.Load(); d != nil && time.Since(d.at) < recoverFor {
		p.Avoids = d.node
	}
}

// Dropping records that this node ends its mirrors on another.
func (s *Service) Dropping(mirror segue.NodeID) { s.dropped.Store(&droppedMirror{mirror, time.Now()}) }

// Serve tries to reach the suspect.
func (s *Service) Serve(ctx context.Context, q *Question) (*Testimony, error) {
	t := &Testimony{Own: s.condition(), Inc: s.Cluster.Inc(), Lapsing: s.Cluster.Lapsing()}

	if q.ProbeDisk {
		t.DiskWorks = s.probeDisk(ctx)
	} else if !q.Suspect.Node.IsZero() {
		h := s.hear(ctx, q.Suspect.Node, Question{}, slowTrip)
		t.Took, t.Reached = h.trip, h.answered() && h.testimony.Inc == q.Suspect.Inc && !h.testimony.Lapsing
	}

	return t, nil
}

// probeDisk reports whether a write to this node's disk is quick.
func (s *Service) probeDisk(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, sickLag/contrast)
	defer cancel()

	took, err := s.Cluster.ProbeDisk(ctx)

	return err == nil && took*contrast <= sickLag
}

// SuspectsOwnLinks implements [cluster.Config].SuspectsOwnLinks.
func (s *Service) SuspectsOwnLinks() bool { return s.badLinks.Load() }

// Blame implements [handoff.Config].Blame.
func (s *Service) Blame(ctx context.Context, mirror handoff.Peer) error {
	s.suspected.Store(true)

	var serves bool

	s.Cluster.Table(func(t *ownership.Table) { serves = t.Serves(mirror.Node, mirror.Inc) })

	witnesses := s.witnesses(mirror.Node)

	switch {
	case !serves:
		return errSuspended
	case len(witnesses) == 0:
		return errUnheard
	}

	hearings, _ := peer.All(ctx, witnesses, func(ctx context.Context, _ int, w handoff.Peer) (hearing, error) {
		return s.hear(ctx, w.Node, Question{Suspect: mirror}, 2*slowTrip), nil
	})

	if slices.ContainsFunc(hearings, hearing.convicts) {
		return errConvicted
	}

	return nil
}

// Run examines this node whenever it may be sick, until ctx is done.
func (s *Service) Run(ctx context.Context) {
	var (
		evidence history
		trips    tripLog
		last     time.Time // of the last examination that found this node sick
	)

	for clock.Pause(ctx, examEvery) {
		if !s.mayBeSick() && evidence == 0 && trips.slowLinks() == 0 && s.sickness.Load() == nil {
			continue
		}

		hearings := s.examine(ctx, s.condition())
		why := cmp.Or(diagnose(s.condition(), hearings), trips.diagnose(hearings, time.Now()))
		evidence = evidence.add(why != "", hearings)
		s.badLinks.Store(trips.suspicious(time.Now()))

		if why != "" {
			last = time.Now()
		}

		switch {
		case why != "" && evidence.suffices() && s.sickness.Swap(&why) == nil:
			s.Log.WarnContext(ctx, "this node is sick; its mirrors will take over", "because", why)
		case evidence == 0 && time.Since(last) >= recoverFor && s.sickness.Swap(nil) != nil:
			s.Log.InfoContext(ctx, "this node has recovered, and accepts shards again")
		}
	}
}

func (s *Service) mayBeSick() bool {
	own := s.condition()
	slow := slices.ContainsFunc(slices.Collect(maps.Values(s.Trips())), func(trip time.Duration) bool { return trip >= sickTrip })

	return s.suspected.Swap(false) || slow || own.StoreFault != "" || max(own.StoreLag, own.ReadLag) >= sickLag || own.LogStalled
}

// examine asks each witness about the next. It takes two to show that this node is the slow one.
func (s *Service) examine(ctx context.Context, own Condition) []hearing {
	if own.ReadLag >= sickLag {
		s.probeDisk(ctx) // a later examination sees it stall
	}

	witnesses := s.witnesses(segue.NodeID{})
	if len(witnesses) < 2 {
		return nil
	}

	return hearAll(ctx, witnesses, func(ctx context.Context, i int) hearing {
		return s.hear(ctx, witnesses[i].Node, Question{Suspect: witnesses[(i+1)%len(witnesses)], ProbeDisk: own.LogStalled}, examTimeout)
	})
}

// hearAll holds the hearings of one examination. Once two witnesses are known to reach each other, the others get only
// examSuffices: over lossy links, one answer is nearly always late, and would delay the next examination.
func hearAll(ctx context.Context, witnesses []handoff.Peer, hear func(ctx context.Context, i int) hearing) []hearing {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	began := time.Now()

	hearings, _ := peer.All(ctx, witnesses, func(ctx context.Context, i int, _ handoff.Peer) (hearing, error) {
		h := hear(ctx, i)
		if h.connected() {
			time.AfterFunc(examSuffices-time.Since(began), cancel)
		}

		return h, nil
	})

	return hearings
}

// witnesses returns some of the other members that serve. Those that stay come first.
func (s *Service) witnesses(except segue.NodeID) []handoff.Peer {
	var staying, leaving []handoff.Peer

	s.Cluster.Table(func(t *ownership.Table) {
		for id, m := range t.Members {
			switch {
			case id == except || id == s.Cluster.ID() || !t.Serves(id, m.Inc):
			case m.Draining:
				leaving = append(leaving, handoff.Peer{Node: id, Inc: m.Inc})
			default:
				staying = append(staying, handoff.Peer{Node: id, Inc: m.Inc})
			}
		}
	})

	all := slices.Concat(staying, leaving)

	return all[:min(len(all), maxWitnesses)]
}

// hear asks a witness a question.
func (s *Service) hear(ctx context.Context, witness segue.NodeID, q Question, limit time.Duration) hearing {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	began := time.Now()
	t, _ := OpTestify.Ask(ctx, s.Peers, witness, &q) // any failure counts as no answer

	h := hearing{witness: witness, trip: time.Since(began), testimony: t}
	if t != nil {
		h.trip -= t.Took
	}

	return h
}

func (s *Service) condition() (c Condition) {
	if s.Store != nil {
		c = s.Store()
	}

	c.Sick, c.LogStalled = s.sickness.Load() != nil, c.Stores && s.Cluster.DiskStalls()

	return c
}
