//go:build scenarios

package swarm_test

import (
	"errors"
	"sync/atomic"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// These are the addresses of the processes of a trip. Most trips have one shard, which then holds them all.
const (
	subject   = "tally/subject" // the process that is put into the route's condition
	misfit    = "tally/misfit"  // the process that is quarantined if the way needs a quarantine
	straggler = "tally/straggler"
	busy      = "tally/busy" // the process that a client writes throughout the trip
	crossing  = "round/crossing"
	volatile  = "scratch/volatile" // a process that is not durable, so that a node with a store writes a checkpoint
)

var bystanders = []string{"tally/1", "tally/2", "tally/3", "tally/4", "tally/5", "tally/6", "tally/7"}

type (
	tally struct {
		N    int
		Mark int // a faulty release cannot convert the tally to this schema version
	}
	increment struct{}
	setMark   struct{ Version int }
	stallRead struct{}
	stallTurn struct{}
)

// A stall blocks one turn until it is released.
type stall struct {
	address  string
	entered  atomic.Bool
	released chan struct{}
	release  func()
}

func tallySteps(r release) (parts []schema.Part) {
	to := func(version int) func(int) (int, error) {
		return func(mark int) (int, error) {
			if r.faulty && mark == version {
				return 0, errors.New("the tally does not fit this version")
			}

			return mark, nil
		}
	}

	for from := 1; from < r.version; from++ {
		parts = append(parts, schema.Lens(schema.Version(from), "Marked tallies do not fit.", schema.Convert("Mark", to(from+1), to(from))))
	}

	return parts
}

func (x *trip) tallyKinds(r release) []node.Kind {
	block := func() {
		if s := x.nextStall.Swap(nil); s != nil {
			s.entered.Store(true)
			<-s.released
		}
	}

	mirrors := 0
	if x.Mirrors && r.serial >= x.firstProtected {
		mirrors = 1
	}

	options := []node.KindOption{
		node.Mirrors(mirrors),
		node.Query("read", func(_ *node.Turn, s *tally, _ readAll) (int, error) { return s.N, nil }),
		node.On("panic", func(*node.Turn, *tally, panicNow) (int, error) { panic("as requested") }),
		node.On("increment", func(_ *node.Turn, s *tally, _ increment) (int, error) {
			s.N++

			return s.N, nil
		}),
		node.On("mark", func(_ *node.Turn, s *tally, m setMark) (int, error) {
			s.Mark = m.Version

			return s.N, nil
		}),
		node.On("stall-turn", func(_ *node.Turn, s *tally, _ stallTurn) (int, error) {
			block()

			return s.N, nil
		}),
		node.Query("stall-read", func(*node.Turn, *tally, stallRead) (int, error) {
			block()

			return 0, nil
		}),
	}

	kinds := []node.Kind{node.NewKind(schema.MustDefine[tally]("tally", schema.Version(r.version), tallySteps(r)...), options...)}

	switch {
	case r.major:
		return append(kinds, node.NewKind(schema.MustDefine[tally]("round", 2, schema.Was[tally](1), schema.Restart(1, "New rules.")), options...))
	case x.route.condition == acrossMajor:
		return append(kinds, node.NewKind(schema.MustDefine[tally]("round", 1), options...))
	case x.partlyDurable():
		return append(kinds, node.NewKind(schema.MustDefine[tally]("scratch", 1), append(options, node.Durable(node.DurabilityOff))...))
	}

	return kinds
}
