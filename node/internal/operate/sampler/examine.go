package sampler

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

const examTimeout = 4 * time.Second

// examineOften examines this node whenever it may be sick, and logs when that changes, until ctx is done.
func (s *Sampler) examineOften(ctx context.Context) {
	for wasSick := false; clock.Pause(ctx, fitness.ExamEvery); {
		s.examine(ctx)

		why := s.sickness()

		switch {
		case why != "" && !wasSick:
			s.Log.WarnContext(ctx, "this node is sick; its mirrors will take over", "because", why)
		case why == "" && wasSick:
			s.Log.InfoContext(ctx, "this node has recovered, and accepts shards again")
		}

		wasSick = why != ""
	}
}

// examine hears the node's panel, if there is a reason for that.
func (s *Sampler) examine(ctx context.Context) {
	var (
		panel fitness.Panel
		tell  Question
	)

	own, due := s.condition(), s.suspected.Swap(false)

	s.Cluster.Judge(func(j *fitness.Judge, t *ownership.Table) {
		due = due || j.NeedsExamination(own, s.Report().Trips)
		if due {
			panel, tell.MachineFault = j.Panel(t), j.MachineFault()
		}
	})

	if !due {
		return
	}

	if own.ReadsStall() {
		s.probeDisk(ctx) // a later examination sees it stall
	}

	mates, hosts := make(chan []fitness.Hearing), make(chan []fitness.Hearing)

	go func() { mates <- s.hearAll(ctx, panel.Mates, tell, fitness.QuickTrip) }()
	go func() {
		hosts <- s.hearAll(ctx, panel.Hosts, Question{ProbeDisk: own.LogStalled}, fitness.ExamSuffices)
	}()

	witnesses := hearRound(ctx, panel.Witnesses, func(ctx context.Context, witness, next ownership.Member) fitness.Hearing {
		q := Question{ProbeDisk: own.LogStalled}
		if next.Node != witness.Node {
			q.Suspect = handoff.Peer{Node: next.Node, Inc: next.Inc}
		}

		return s.hear(ctx, witness.Node, q, examTimeout)
	})
	exam := &fitness.Examination{Witnesses: witnesses, Mates: <-mates, Hosts: <-hosts, Own: s.condition()}

	s.Cluster.Judge(func(j *fitness.Judge, t *ownership.Table) { j.Examined(t, exam, time.Now()) })
}

// hearRound asks each witness about the next. Once two are known to reach each other, the others get only [fitness.ExamSuffices]:
// over lossy links, one answer is nearly always late, and would delay the next examination.
func hearRound(
	ctx context.Context, witnesses []ownership.Member, hear func(ctx context.Context, witness, next ownership.Member) fitness.Hearing,
) []fitness.Hearing {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	began := time.Now()

	hearings, _ := peer.All(ctx, witnesses, func(ctx context.Context, i int, witness ownership.Member) (fitness.Hearing, error) {
		h := hear(ctx, witness, witnesses[(i+1)%len(witnesses)])
		if h.Connected() {
			time.AfterFunc(fitness.ExamSuffices-time.Since(began), cancel)
		}

		return h, nil
	})

	return hearings
}

// probeDisk reports whether a write to this node's disk is quick.
func (s *Sampler) probeDisk(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, fitness.QuickWrite)
	defer cancel()

	took, err := s.Cluster.ProbeDisk(ctx)

	return err == nil && took <= fitness.QuickWrite
}

func (s *Sampler) condition() (c fitness.Condition) {
	if s.Store != nil {
		c = s.Store()
	}

	c.Sick, c.LogStalled = s.sickness() != "", c.Stores && s.Cluster.DiskStalls()

	return c
}

func (s *Sampler) sickness() (why string) {
	s.Cluster.Judge(func(j *fitness.Judge, _ *ownership.Table) { why = j.Sickness(time.Now()) })

	return why
}
