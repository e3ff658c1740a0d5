package rollout_test

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
)

func TestSupersede(t *testing.T) {
	undo := func(s *sim) {
		s.begin(next)
		s.last().Phase = ownership.Completed
		s.must(ownership.RolloutStart{Request: "back", From: next, To: old, Stages: []uint8{100}, Undoes: 1})
	}
	in := func(phase ownership.Phase) func(s *sim) {
		return func(s *sim) {
			s.begin(next)
			s.last().Phase, s.last().Bake = phase, 1000
		}
	}

	tests := []struct {
		name  string
		setup func(s *sim)
		to    string
		then  ownership.Phase // 0 if the rollout ends without a command
		want  error
		says  string
	}{
		{"none", func(*sim) {}, third, 0, nil, ""},
		{"one that moves", in(ownership.Progressing), third, ownership.Aborting, nil, ""},
		{"one that moves to the same release", in(ownership.Progressing), next, ownership.Aborting, nil, ""},
		{"one that is paused", in(ownership.Paused), third, ownership.Aborting, nil, ""},
		{"one that rests", in(ownership.Gating), third, ownership.Aborting, nil, ""},
		{"one that bakes", in(ownership.Baking), third, ownership.Finalizing, nil, ""},
		{"one whose bake ends", in(ownership.Finalizing), third, 0, nil, ""},
		{"one that goes back", in(ownership.RollingBack), third, 0, nil, ""},
		{"an undo", undo, third, 0, nil, ""},
		{"an undo that waits", func(s *sim) { undo(s); s.last().Phase = ownership.Paused }, third, ownership.Progressing, nil, ""},
		{"by its own way back", in(ownership.Progressing), old, 0, segue.ErrRefused, "started from release 1.0.0; use abort"},
		{"by its own undo", in(ownership.Baking), old, 0, segue.ErrRefused, "started from release 1.0.0; use undo"},
		{"by a release without nodes", in(ownership.Progressing), "9.9.9", 0, segue.ErrNotFound, "start one and retry"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := newSim(t, 4)
			s.join(old, true)
			s.place()
			s.join(next, true)
			s.join(third, true)
			tt.setup(s)

			cmd, done, err := rollout.Supersede(s.table, rollout.Request{ID: "new", To: tt.to}, "by ops", 5)
			if tt.want != nil {
				wantError(t, err, tt.want, tt.says)

				return
			}

			if err != nil || done != (tt.then == 0) || cmd.Phase != tt.then {
				t.Fatalf("Supersede() = %+v, %v, %v, want the phase %s", cmd, done, err, tt.then)
			}

			if tt.then != 0 {
				s.must(cmd)
			}

			if ends := tt.then == ownership.Aborting || tt.then == ownership.Finalizing; ends &&
				(s.last().Successor != tt.to || s.last().Message != "superseded with "+tt.to+" by ops") {
				t.Errorf("the rollout is %+v, want it superseded with %s", s.last(), tt.to)
			}
		})
	}
}

// A repeated request does not supersede a later rollout.
func TestSupersedeAgain(t *testing.T) {
	s := cluster(t, 2, 1, 1, 100)
	id := s.last().Request
	s.last().Phase = ownership.Completed
	s.join(third, true)
	s.begin(third)

	if cmd, done, err := rollout.Supersede(s.table, rollout.Request{ID: id, To: next}, "", 5); !done || err != nil {
		t.Errorf("Supersede() of a request that is done = %+v, %v, want nothing to do", cmd, err)
	}
}
