package clustertime_test

import (
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clustertime"
)

const hour = time.Hour

// A machine has a wall clock that is ahead of the true time by skew.
type machine struct {
	*clustertime.Clock

	uptime, skew time.Duration
}

func newMachine(skew time.Duration) *machine {
	m := &machine{skew: skew}
	m.Clock = clustertime.New(func() time.Time { return m.at(m.skew) }, func() int64 { return int64(m.uptime) })

	return m
}

func (m *machine) at(skew time.Duration) time.Time { return time.Unix(1e9, 0).Add(m.uptime + skew) }

func (m *machine) want(t *testing.T, skew time.Duration) {
	t.Helper()

	if off := m.Now().Sub(m.at(skew)); off.Abs() > clustertime.Tolerance || (m.skew == skew && off != 0) {
		t.Errorf("the time is ahead by %v, want %v", off+skew, skew)
	}
}

func TestLeaderFollowsOnlyAMajority(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		fresh, undecided bool
		own, delay, want time.Duration
		peers            []time.Duration
		silent           int
	}{
		"alone":                       {own: hour, want: hour},
		"wrong leader":                {own: hour, peers: []time.Duration{0, 0}},
		"wrong founder":               {fresh: true, own: hour, peers: []time.Duration{0, 0}},
		"one of two":                  {own: hour, peers: []time.Duration{0}},
		"opposite errors":             {own: hour, peers: []time.Duration{-hour, 0}},
		"majority ahead":              {peers: []time.Duration{hour, 2 * hour}, want: hour},
		"majority behind":             {peers: []time.Duration{-hour, -2 * hour}, want: -hour},
		"isolated":                    {own: hour, silent: 2},
		"majority of the respondents": {own: hour, peers: []time.Duration{hour, 0}, silent: 2},
		"delayed responses":           {peers: []time.Duration{0, 0}, delay: time.Minute},
		"restart with a tie":          {fresh: true, own: hour, peers: []time.Duration{0}, silent: 1, want: hour, undecided: true},
		"restart of two":              {fresh: true, own: hour, peers: []time.Duration{0}, want: hour, undecided: true},
		"restart with agreement":      {fresh: true, peers: []time.Duration{0}, silent: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			m := newMachine(0)
			if !tt.fresh {
				m.Lead(nil)
			}

			m.skew, m.uptime = tt.own, tt.delay
			others := slices.Repeat([]segue.NodeID{{}}, tt.silent)

			for i, skew := range tt.peers {
				id := segue.NodeID{byte(i + 1)}
				m.Observe(id, newMachine(skew).Read(), 0)
				others = append(others, id)
			}

			m.Lead(others)
			m.want(t, tt.want)

			if undecided := m.Read().Cluster == 0; undecided != tt.undecided {
				t.Errorf("undecided = %v", undecided)
			}
		})
	}
}

func TestFollowerIgnoresItsWallClock(t *testing.T) {
	t.Parallel()

	leader, m := newMachine(0), newMachine(-hour)
	leader.Lead(nil)

	m.Follow(clustertime.Reading{}, 0) // from an older version
	m.want(t, -hour)
	m.Follow(leader.Read(), 0)
	m.want(t, 0)

	m.skew, m.uptime = hour, time.Minute
	m.want(t, 0)
	m.Follow(leader.Read(), 0) // delayed by a minute
	m.want(t, 0)

	if m.Skew() != hour {
		t.Errorf("Skew() = %v, want %v", m.Skew(), hour)
	}
}

func TestRestartedLeaderContinuesTheTime(t *testing.T) {
	t.Parallel()

	peer, m := newMachine(0), newMachine(hour)
	peer.Lead(nil)

	m.Observe(segue.NodeID{1}, peer.Read(), 0)
	m.Lead([]segue.NodeID{{1}})
	m.want(t, 0)
}

func TestMarginCoversDisputedClocks(t *testing.T) {
	t.Parallel()

	m, peer := newMachine(0), newMachine(0)
	observe := func(what string, r clustertime.Reading, sent time.Duration, want clustertime.Margin) {
		t.Helper()
		m.Observe(segue.NodeID{1}, r, int64(sent))

		if got := m.Instant().Margin; got != want {
			t.Errorf("%s: the margin is %+v, want %+v", what, got, want)
		}
	}

	observe("fast peer", newMachine(hour).Read(), 0, clustertime.Margin{Ahead: hour})
	observe("corrected peer", newMachine(clustertime.MaxSkew).Read(), 0, clustertime.Margin{})
	observe("slow peer", newMachine(-hour).Read(), 0, clustertime.Margin{Behind: hour})

	m.uptime = time.Minute
	observe("only an older version", clustertime.Reading{}, m.uptime, clustertime.Margin{})
	observe("delayed response", peer.Read(), 0, clustertime.Margin{})

	peer.uptime, peer.skew = m.uptime, hour
	observe("undecided peer", peer.Read(), m.uptime, clustertime.Margin{Ahead: hour})
	peer.Lead(nil)
	observe("known time", peer.Read(), m.uptime, clustertime.Margin{})
}
