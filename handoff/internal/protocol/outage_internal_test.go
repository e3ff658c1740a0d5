package protocol

import (
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// An outage does not count towards the retention of a request ID, so a retry after it gets the original reply.
func TestOutagesDoNotCount(t *testing.T) {
	t.Parallel()

	var (
		self   = view.Peer{Node: segue.NodeID{1}, Inc: 1}
		at     = Moment{Now: int64(time.Minute), Lease: true}
		limits = record.Limits{}.WithDefaults()
		out    Effects
	)

	r := NewReplica(ReplicaConfig{Self: self, Limits: func(string) *record.Limits { return &limits }})
	r.Applied(view.View{Index: 13, Owner: self, Epoch: 13}, at, &out)

	ask := func(client record.ClientID, age time.Duration) EffectKind {
		out = out[:0]
		r.Request(donor, &record.Request{Client: client, N: 1, Base: 1, Age: int64(age)}, 7, at, &out)

		if len(out) != 1 {
			t.Fatalf("a request does %+v, want one thing", out)
		}

		if out[0].Kind == EffectRun {
			r.Ran(donor, out[0].Turn, &Ran{Exists: true}, at, &out)

			return EffectRun
		}

		return out[0].Kind
	}

	ask(once(1), 0)
	ask(record.ClientID{record.ClientLane, 2}, 0)

	const outage = time.Hour

	at.Now += int64(outage + time.Minute)
	at.Outage += int64(outage)
	r.ExtendRetention(at)
	r.Sweep(at.Now)

	if got := ask(once(1), 0); got != EffectReply {
		t.Errorf("after an outage, a request with an id that came again does %d, want %d: the reply", got, EffectReply)
	}

	if got := ask(record.ClientID{record.ClientLane, 2}, outage+time.Minute); got != EffectRefuse {
		t.Errorf("after an outage, a request of a lane that came again does %d, want %d: it says how old it is", got, EffectRefuse)
	}

	at.Now += int64(record.LateRetention)
	r.ExtendRetention(at)
	r.Sweep(at.Now) // makes it a late ID
	r.Sweep(at.Now)

	if got := ask(once(1), 0); got != EffectRun {
		t.Errorf("an id that was remembered for long enough does %d, want %d: it is new", got, EffectRun)
	}
}
