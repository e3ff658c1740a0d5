package protocol

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A shard that lost processes moves on. The source has seen the Commit and passes
// a straggler on; the target has not. A process that is absent there may be one
// of the lost: it is not made anew.
func TestNoBirthInALossyShard(t *testing.T) {
	var (
		source, target = view.Peer{Node: segue.NodeID{1}, Inc: 1}, view.Peer{Node: segue.NodeID{2}, Inc: 2}
		session        = view.Session{ID: 27, From: source, To: target, Index: 20}
		at             = Moment{Lease: true}
		addr           = segue.Address{Kind: "k", Key: "p"}
		limits         = record.Limits{}.WithDefaults()
		forward        = frame.Frame{
			Kind: frame.KindForward, Session: 27, Process: addr, Call: 1, Request: record.Request{Client: record.ClientID{record.ClientLane}, N: 1, Base: 1},
		}
	)

	for _, c := range []struct {
		name  string
		lossy bool
		empty bool // may start empty
		want  EffectKind
	}{
		{"nothing was lost", false, false, EffectRun},
		{"lost", true, false, EffectSend},
		{"lost, and the kind starts anew", true, true, EffectRun},
	} {
		r := NewReplica(ReplicaConfig{
			Self: target, Limits: func(string) *record.Limits { return &limits }, StartEmpty: func(string) bool { return c.empty },
		})

		var out Effects

		r.Applied(view.View{Index: 20, Owner: source, Epoch: 13, Session: session, LastSession: 27, Lossy: c.lossy}, at, &out)
		r.Frame(&frame.Frame{Kind: frame.KindHello, Session: 27, Index: 20}, at, &out)

		if r.Role() != Ready {
			t.Fatalf("role = %s, want %s", r.Role(), Ready)
		}

		out = out[:0]
		r.Frame(&forward, at, &out)

		if len(out) != 1 || out[0].Kind != c.want || (c.want == EffectSend && out[0].Frame.Refusal != segue.ErrProcessLost.Code()) {
			t.Errorf("%s: %+v, want effect %d", c.name, out, c.want)
		}
	}
}
