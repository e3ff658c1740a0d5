package protocol

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A write that the former owner forwarded may have run, even if its answer never comes.
func TestForwardedWriteHasAnUnknownOutcome(t *testing.T) {
	for name, end := range map[string]func(r *Replica, out *Effects){
		"the stream is lost": func(r *Replica, out *Effects) { r.Unlinked(1, nil, out) },
		"the mirror ends": func(r *Replica, out *Effects) {
			r.Applied(view.View{Owner: peer(nodeB), LastSession: 1}, Moment{}, out)
		},
	} {
		w := newWorld(&plan{processes: 1, sessions: 1, bake: true})
		for w.rep[nodeA].role != Mirroring {
			w = w.goOn()
		}

		var sent, out Effects

		r := w.rep[nodeA]
		r.Request(worldKinds[0], w.request(0, 0, 1), 1, Moment{Lease: true}, &sent)

		end(r, &out)
		if len(out) == 0 || out[0].Refusal != segue.ErrOutcomeUnknown.Code() {
			t.Errorf("%s: effects = %+v, want an unknown outcome", name, out)
		}
	}
}
