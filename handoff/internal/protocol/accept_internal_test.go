package protocol

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A lost process, named or not, can start again once an operator has accepted the loss. That does not cover losses
// that a new owner has yet to report.
func TestAcceptedLossesBeginAnew(t *testing.T) {
	var (
		dead, self = view.Peer{Node: segue.NodeID{1}, Inc: 1}, view.Peer{Node: segue.NodeID{2}, Inc: 2}
		session    = view.Session{ID: 27, From: dead, To: self, Index: 20}
		at         = Moment{Lease: true}
		limits     = record.Limits{}.WithDefaults()
	)

	for _, tt := range []struct {
		name   string
		roster bool // the source named what it has before it died
		views  []view.View
		runs   bool
	}{
		{"named", true, nil, false},
		{"named, accepted", true, []view.View{{Accepted: 31}}, true},
		{"not reported yet", false, nil, false},
		{"reported", false, []view.View{{Lost: 5}}, false},
		{"reported, accepted", false, []view.View{{Lost: 5}, {Accepted: 32}}, true},
		{"an older loss is accepted", false, []view.View{{Lost: 2}, {Accepted: 32}}, false},
		{"an older loss is accepted, and this one after its report", false, []view.View{{Lost: 2}, {Accepted: 32}, {Lost: 3, Accepted: 32}, {Accepted: 34}}, true},
	} {
		var out Effects

		r := NewReplica(ReplicaConfig{Self: self, Limits: func(string) *record.Limits { return &limits }})
		applied := func(v view.View) {
			v.Lossy = v.Lost > 0
			r.Applied(v, at, &out)
		}

		applied(view.View{Index: 20, Owner: dead, Epoch: 13, Session: session, LastSession: 27, Lost: 2})
		r.Frame(&frame.Frame{Kind: frame.KindHello, Session: 27, Index: 20}, at, &out)

		if tt.roster {
			r.Frame(&frame.Frame{Kind: frame.KindRoster, Session: 27, Names: []string{donor.String()}}, at, &out)
		}

		after := view.View{Owner: self, Epoch: 30, LastSession: 27, Recovered: true, Known: 3, Lost: 2}
		applied(after)

		for _, v := range tt.views {
			after.Lost, after.Accepted = v.Lost, v.Accepted
			applied(after)
		}

		out = out[:0]
		r.Request(donor, &record.Request{Client: record.ClientID{record.ClientLane}, N: 1, Base: 1}, 7, at, &out)

		if runs := len(out) == 1 && out[0].Kind == EffectRun; runs != tt.runs || (!runs && out[0].Refusal != segue.ErrProcessLost.Code()) {
			t.Errorf("%s: effects %+v, want a turn: %v", tt.name, out, tt.runs)
		}
	}
}
