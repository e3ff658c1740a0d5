//go:build scenarios

package swarm_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

const alarmDelay = 10 * time.Minute

// alarms records the first sign that a wrong clock has reached a process.
type alarms struct{ wrong atomic.Pointer[string] }

type ringAlarm struct{ Due time.Time }

func withClockSkew(p plan) plan {
	a := action{name: "clock skew", run: (*world).skewClock, applies: func(s setup) bool { return s.Nodes == 3 }}

	for _, remainder := range []uint64{1, 10, 18} { // three remainders, because few seeds meet the action's condition
		if extended, added := withStep(p, remainder, a); added {
			p = extended
			p.Alarms = true
		}
	}

	return p
}

func (m *machine) wallClock() time.Time { return time.Now().Add(time.Duration(m.skew.Load())) }

func (w *world) withAlarmKind(r *run, kinds []node.Kind) []node.Kind {
	if !w.Alarms {
		return kinds
	}

	check := func(t *node.Turn, problem string, by time.Duration) {
		if by > time.Second && !r.killed.Load() {
			text := fmt.Sprintf("%s on %s: %s by %v", t.Address(), r.name, problem, by)
			w.alarms.wrong.CompareAndSwap(nil, &text)
		}
	}

	return append(kinds, node.NewKind(schema.MustDefine[cart]("alarm", 1), w.mirrorOption(),
		node.On("set", func(t *node.Turn, _ *cart, _ addItem) (struct{}, error) {
			check(t, "Turn.Now is wrong", time.Since(t.Now()).Abs())

			return struct{}{}, t.After("ring", alarmDelay, ringAlarm{time.Now().Add(alarmDelay)})
		}),
		node.On("ring", func(t *node.Turn, _ *cart, m ringAlarm) (struct{}, error) {
			check(t, "the timer is early", time.Until(m.Due))

			return struct{}{}, nil
		})))
}

// skewClock sets the clock of one machine wrong, and then moves shards by a restart or a crash. No process may observe the wrong time.
func (w *world) skewClock() {
	m, skew := pick(w.rand, w.machines...), pick(w.rand, -15*time.Minute, 15*time.Minute, -48*time.Hour, 48*time.Hour)
	w.notef("set the clock of %s ahead by %v", m, skew)
	m.skew.Store(int64(skew))

	for i := range 12 {
		w.call(fmt.Sprint("alarm/a", i), addItem{}, nil)
	}

	w.await("the skew in the status", func() error {
		return w.ask(func(_ context.Context, _ *admin.Client, s admin.Status) error {
			return unless(strings.Contains(fmt.Sprint(s.Reasons), "the system clock is "+skew.Abs().String()), "the reasons are %q", s.Reasons)
		})
	})

	w.judgeAlarms()

	stops := 0
	if chance(w.rand, 30) {
		stops++

		w.restart()
	} else {
		w.step.disturbed = true
		w.crash(fenceAfter, pick(w.rand, m, pick(w.rand, w.machines...)))
	}

	w.mayStrike(1)
	w.awaitHealed()
	w.sleep(fenceAfter)
	m.skew.Store(0)
	w.settle()

	// With a second node gone, the wrong clock may be the only one left.
	if stops+w.step.kills < 2 && (w.step.fault == nil || w.step.fault.name != "partition") {
		w.judgeAlarms()
	}
}

func (w *world) judgeAlarms() {
	if text := w.alarms.wrong.Load(); text != nil {
		w.violatef("clock skew", "%s", *text)
	}
}
