package slowness

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/operate/outlier"
)

// stopGrace is how long a stopping node waits for a sync, which hangs on a stalled disk.
const stopGrace = time.Second

// A Monitor measures this node and keeps the findings about the cluster.
type Monitor struct {
	Cluster    *cluster.Cluster
	Peers      *peer.Client
	Processors *memlimit.Processors
	Zone       string
	Sync       func(context.Context) error // nil without a disk

	report   atomic.Pointer[Report]
	readings peer.Announcements[outlier.Reading]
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
	Findings []outlier.Finding
}

// Report returns the result of the latest interval.
func (m *Monitor) Report() Report {
	if r := m.report.Load(); r != nil {
		return *r
	}

	return Report{}
}

// Run measures until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	m.links = map[segue.NodeID]*probe{}

	for clock.Pause(ctx, interval) {
		leader, _, _ := m.Cluster.Leader()
		peers := m.readTable()

		report := m.collect()
		own := m.reading()
		report.Findings = m.judge(own, leader)
		m.report.Store(&report)

		targets := neighbors(m.Cluster.ID(), peers)
		if slices.Contains(peers, leader) {
			targets = append(targets, leader)
		}

		m.startProbes(ctx, targets, &own)
	}

	ended := make(chan struct{})

	go func() {
		m.probing.Wait()
		close(ended)
	}()

	select {
	case <-ended:
	case <-time.After(stopGrace):
	}
}

// readTable notes moves, forgets former members, and returns the peers that serve. Failed dials to the others would delay
// the first calls after their return.
func (m *Monitor) readTable() (peers []segue.NodeID) {
	absent := m.Cluster.Absent()

	m.Cluster.Table(func(t *ownership.Table) {
		for id, member := range t.Members {
			if id != m.Cluster.ID() && t.Serves(id, member.Inc) && !absent[id] {
				peers = append(peers, id)
			}
		}

		maps.DeleteFunc(m.links, func(id segue.NodeID, _ *probe) bool { return !t.Live(id, t.Members[id].Inc) })

		for _, shard := range t.All() {
			if shard.Session.Moves() {
				m.moved = time.Now()

				break
			}
		}
	})

	return peers
}

func (m *Monitor) startProbes(ctx context.Context, targets []segue.NodeID, own *outlier.Reading) {
	if m.Sync != nil {
		m.disk.start(&m.probing, func() error { return m.Sync(ctx) })
	}

	for _, id := range targets {
		if m.links[id] == nil {
			m.links[id] = &probe{}
		}

		m.links[id].start(&m.probing, func() error { return m.exchange(ctx, id, own) })
	}
}

// collect adds one sample to each series.
func (m *Monitor) collect() Report {
	m.delays.add(m.Processors.Delay())
	m.backlogs.add(m.Processors.Waiting())
	m.disk.collect()

	r := Report{Trips: map[segue.NodeID]time.Duration{}}
	r.Sync, _ = m.disk.latest()

	for id, link := range m.links {
		link.collect()

		if took, ok := link.latest(); ok {
			r.Trips[id] = took
		}
	}

	return r
}

func (m *Monitor) reading() outlier.Reading {
	backlog, _ := m.backlogs.quartiles(longWindow)
	r := outlier.Reading{Zone: m.Zone, Delay: spreadOf(m.delays), Backlogged: backlog > 0, Sync: spreadOf(m.disk.samples)}

	if r.Delay != nil {
		lasting, _ := m.delays.quartiles(longWindow)
		r.Delay.Low = min(r.Delay.Low, lasting)
	}

	for id, link := range m.links {
		if spread := spreadOf(link.samples); spread != nil {
			r.Trips = append(r.Trips, outlier.Trip{To: id, Time: *spread, Best: link.best})
		}
	}

	return r
}

// judge prefers the findings of the leader, because in a large cluster no other node has all readings.
func (m *Monitor) judge(own outlier.Reading, leader segue.NodeID) []outlier.Finding {
	if v, ok := m.verdicts.Current()[leader]; ok {
		return v.Findings
	}

	readings := m.readings.Current()
	readings[m.Cluster.ID()] = own

	return outlier.Judge(outlier.Survey{Readings: readings, Previous: m.Report().Findings, Moving: time.Since(m.moved) < window*interval})
}
