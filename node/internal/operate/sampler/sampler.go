package sampler

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// stopGrace is how long a stopping node waits for a sync, which hangs on a stalled disk.
const stopGrace = time.Second

// A Sampler measures this node, and keeps the findings about the cluster.
type Sampler struct {
	Cluster    *cluster.Cluster
	Peers      *peer.Client
	Processors *memlimit.Processors
	Zone       string
	Sync       func(context.Context) error // nil without a disk
	Store      func() fitness.Condition    // describes the embedded store; nil without one
	Log        *slog.Logger

	suspected atomic.Bool // a peer was late since the last examination
	dropped   atomic.Pointer[droppedMirror]

	report   atomic.Pointer[Report]
	readings peer.Announcements[fitness.Reading]
	verdicts peer.Announcements[Verdict]

	// Run owns the fields below.
	delays   series[time.Duration]
	backlogs series[int]
	disk     probe
	links    map[segue.NodeID]*probe
	moved    time.Time // when a shard last moved
	probing  sync.WaitGroup
}

// A Report holds this node's latest samples, and the findings about the cluster. It is read-only.
type Report struct {
	Sync     time.Duration // 0 if unknown
	Trips    map[segue.NodeID]time.Duration
	Findings []fitness.Finding
}

// Report returns the result of the latest interval.
func (s *Sampler) Report() Report {
	if r := s.report.Load(); r != nil {
		return *r
	}

	return Report{}
}

// Run measures until ctx is done.
func (s *Sampler) Run(ctx context.Context) {
	var asking sync.WaitGroup
	defer asking.Wait()

	asking.Go(func() { s.examineOften(ctx) })
	asking.Go(func() { s.inquire(ctx) })

	s.links = map[segue.NodeID]*probe{}

	for clock.Pause(ctx, interval) {
		leader, _, _ := s.Cluster.Leader()
		peers := s.readTable()

		report := s.collect()
		own := s.reading()
		report.Findings = s.judge(own, leader)
		s.report.Store(&report)

		targets := neighbors(s.Cluster.ID(), peers)
		if slices.Contains(peers, leader) {
			targets = append(targets, leader)
		}

		s.startProbes(ctx, targets, &own)
	}

	ended := make(chan struct{})

	go func() {
		s.probing.Wait()
		close(ended)
	}()

	select {
	case <-ended:
	case <-time.After(stopGrace):
	}
}

// readTable notes moves, forgets former members, and returns the peers that serve. Failed dials to the others would delay
// the first calls after their return.
func (s *Sampler) readTable() (peers []segue.NodeID) {
	absent := s.Cluster.Absent()

	s.Cluster.Table(func(t *ownership.Table) {
		for id, member := range t.Members {
			if id != s.Cluster.ID() && t.Serves(id, member.Inc) && !absent[id] {
				peers = append(peers, id)
			}
		}

		maps.DeleteFunc(s.links, func(id segue.NodeID, _ *probe) bool { return !t.Live(id, t.Members[id].Inc) })

		for _, shard := range t.All() {
			if shard.Session.Moves() {
				s.moved = time.Now()

				break
			}
		}
	})

	return peers
}

func (s *Sampler) startProbes(ctx context.Context, targets []segue.NodeID, own *fitness.Reading) {
	if s.Sync != nil {
		s.disk.start(&s.probing, func() error { return s.Sync(ctx) })
	}

	for _, id := range targets {
		if s.links[id] == nil {
			s.links[id] = &probe{}
		}

		s.links[id].start(&s.probing, func() error { return s.exchange(ctx, id, own) })
	}
}

// collect adds one sample to each series.
func (s *Sampler) collect() Report {
	s.delays.add(s.Processors.Delay())
	s.backlogs.add(s.Processors.Waiting())
	s.disk.collect()

	r := Report{Trips: map[segue.NodeID]time.Duration{}}
	r.Sync, _ = s.disk.latest()

	for id, link := range s.links {
		link.collect()

		if took, ok := link.latest(); ok {
			r.Trips[id] = took
		}
	}

	return r
}

func (s *Sampler) reading() fitness.Reading {
	backlog, _ := s.backlogs.quartiles(longWindow)
	r := fitness.Reading{Zone: s.Zone, Delay: spreadOf(s.delays), Backlogged: backlog > 0, Sync: spreadOf(s.disk.samples)}

	if r.Delay != nil {
		lasting, _ := s.delays.quartiles(longWindow)
		r.Delay.Low = min(r.Delay.Low, lasting)
	}

	for id, link := range s.links {
		if spread := spreadOf(link.samples); spread != nil {
			r.Trips = append(r.Trips, fitness.Trip{To: id, Time: *spread, Best: link.best})
		}
	}

	return r
}

// judge prefers the findings of the leader, because in a large cluster no other node has all readings.
func (s *Sampler) judge(own fitness.Reading, leader segue.NodeID) (findings []fitness.Finding) {
	if v, ok := s.verdicts.Current()[leader]; ok {
		return v.Findings
	}

	readings := s.readings.Current()
	readings[s.Cluster.ID()] = own

	survey := fitness.Survey{Readings: readings, Previous: s.Report().Findings, Moving: time.Since(s.moved) < window*interval}

	s.Cluster.Judge(func(_ *fitness.Judge, t *ownership.Table) {
		survey.Table = t
		findings = survey.Findings()
	})

	return findings
}
