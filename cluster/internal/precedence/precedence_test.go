package precedence_test

import (
	"testing"
	"time"

	"github.com/segue-cluster/segue/cluster/internal/precedence"
)

const (
	retention = time.Minute
	day       = 24 * time.Hour
)

var (
	empty   = precedence.Contents{FormedEmpty: true, NeverUsed: true}
	used    = precedence.Contents{FormedEmpty: true, Used: true}
	lost    = precedence.Contents{FormedEmpty: true}
	resumed = precedence.Contents{Used: true}
)

// A past describes a cluster at the first contact.
type past struct {
	age, usedFor time.Duration
	contents     precedence.Contents
}

type side struct {
	*precedence.Tracker

	id  precedence.ID
	now time.Duration
}

func (p past) side(id byte, now time.Duration) *side {
	s := &side{precedence.New(retention), precedence.ID{id}, now}
	s.Founding(now-p.age, s.id)
	s.Observe(now-p.age, s.id, empty)

	if p.usedFor > 0 {
		s.Observe(now-p.usedFor, s.id, used)
	}

	s.Observe(now, s.id, p.contents)

	return s
}

func (s *side) restarted() *side {
	next := &side{precedence.New(retention), s.id, time.Second}
	next.Observe(next.now, s.id, used)

	return next
}

// meet exchanges claims after some time, and returns which sides yield.
func meet(a, b *side, after time.Duration) [2]bool {
	a.now += after
	b.now += after
	fromA, _ := a.Claim(a.now)
	fromB, _ := b.Claim(b.now)
	a.Hear(a.now, &fromB)
	b.Hear(b.now, &fromA)

	return [2]bool{a.Yields(a.now, b.id), b.Yields(b.now, a.id)}
}

var neither, first, second = [2]bool{}, [2]bool{true, false}, [2]bool{false, true}

func TestWhichClusterYields(t *testing.T) {
	t.Parallel()

	established, stray := past{day, day, used}, past{time.Minute, time.Second, used}

	for name, tt := range map[string]struct {
		older, newer past
		want         [2]bool
	}{
		"the newer is empty":            {established, past{time.Hour, 0, empty}, second},
		"the newer has taken writes":    {established, stray, second},
		"both are empty":                {past{day, 0, empty}, past{time.Second, 0, empty}, second},
		"the older is empty":            {past{day, 0, empty}, stray, first},
		"the older was used only later": {past{day, time.Second, used}, stray, neither},
		"the older has lost its state":  {past{day, day, lost}, stray, neither},
		"the newer is established":      {established, past{precedence.Window, time.Minute, used}, neither},
		"the newer resumed a store":     {established, past{time.Minute, time.Minute, resumed}, neither},
		"the newer is loading a store":  {established, past{time.Second, 0, precedence.Contents{NeverUsed: true}}, neither},
	} {
		for _, skew := range []time.Duration{-300 * day, 0, 300 * day} {
			a, b := tt.older.side(1, 400*day), tt.newer.side(2, 400*day+skew)

			for range 2 {
				if got := meet(a, b, time.Second); got != tt.want {
					t.Errorf("%s, skew %v: yields = %v, want %v", name, skew, got, tt.want)
				}
			}
		}
	}
}

func TestVerdictLastsAsLongAsTheContact(t *testing.T) {
	t.Parallel()

	a, b := past{day, day, used}.side(1, day), past{time.Minute, time.Second, used}.side(2, day)

	for i := range 100 {
		switch i {
		case 40:
			b = b.restarted()
		case 80:
			a = a.restarted()
		}

		if got := meet(a, b, retention/2); got != second {
			t.Fatalf("exchange %d: yields = %v, want %v", i, got, second)
		}
	}

	if got := meet(a, b, retention); got != neither {
		t.Errorf("after a silence: yields = %v, want %v", got, neither)
	}
}

func TestMembersLearnTheAgeFromEachOther(t *testing.T) {
	t.Parallel()

	a, b := past{day, day, used}.side(1, day), past{time.Minute, time.Second, used}.side(2, day)
	peerOfA, peerOfB := a.restarted(), b.restarted()
	meet(a, peerOfA, 0)
	meet(b, peerOfB, 0)

	if got := meet(peerOfA, peerOfB, 0); got != second {
		t.Errorf("yields = %v, want %v", got, second)
	}
}

func TestOnlyAnEmptyClusterYieldsWithoutAClaim(t *testing.T) {
	t.Parallel()

	for _, c := range []precedence.Contents{empty, used, lost, resumed, {}} {
		if got := (past{time.Second, 0, c}).side(1, day).Yields(day, precedence.ID{2}); got != (c == empty) {
			t.Errorf("Yields with %+v = %v", c, got)
		}
	}
}
