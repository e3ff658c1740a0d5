package core

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/handoff"
)

// A Task is a main loop of a component. It runs from the start of the node until its drain has ended.
type Task struct {
	// Name prefixes the error of Run, which stops the node. It is empty for a loop that cannot fail.
	Name string
	Run  func(context.Context) error
}

// Tasks returns everything that was added. Nothing may be added afterwards.
func (s *Subsystem) Tasks() []Task { return s.tasks }

// AddTask adds a loop whose error stops the node.
func (s *Subsystem) AddTask(name string, run func(context.Context) error) {
	s.tasks = append(s.tasks, Task{Name: name, Run: run})
}

// AddLoop adds a loop that cannot fail. A node that only rehearses leaves it out, since it might fire a timer, deliver
// a message or run a hook.
func (s *Subsystem) AddLoop(run func(context.Context)) {
	if !s.RehearsalOnly {
		s.AddPassiveLoop(run)
	}
}

// AddPassiveLoop is [Subsystem.AddLoop] for a loop that changes no process, and so runs on every node.
func (s *Subsystem) AddPassiveLoop(run func(context.Context)) {
	s.AddTask("", func(ctx context.Context) error {
		run(ctx)

		return nil
	})
}

// AddSweep adds a function that periodically frees expired data.
func (s *Subsystem) AddSweep(sweep func(now time.Time)) {
	s.AddPassiveLoop(func(ctx context.Context) {
		tick := time.NewTicker(handoff.Retention / 2)
		defer tick.Stop()

		for {
			select {
			case now := <-tick.C:
				sweep(now)
			case <-ctx.Done():
				return
			}
		}
	})
}
