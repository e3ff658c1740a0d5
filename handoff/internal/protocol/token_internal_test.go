package protocol

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A later owner answers a request that was forwarded before the own log showed
// the Commit. The reply has the token of that owner's turn, not one that is lower
// than what the owner itself gave to others meanwhile.
func TestTokenOfALaterOwner(t *testing.T) {
	var (
		source, target = view.Peer{Node: segue.NodeID{1}, Inc: 1}, view.Peer{Node: segue.NodeID{2}, Inc: 2}
		session        = view.Session{ID: 27, From: source, To: target, Index: 20}
		at             = Moment{Lease: true}
		addr           = segue.Address{Kind: "k", Key: "p"}
		limits         = record.Limits{}.WithDefaults()
		out            Effects
	)

	r := NewReplica(ReplicaConfig{Self: source, Limits: func(string) *record.Limits { return &limits }})
	r.Applied(view.View{Index: 13, Owner: source, Epoch: 13, Assigned: target}, at, &out)

	if !r.Move(session) {
		t.Fatal("no session was begun")
	}

	r.Applied(view.View{Index: 20, Owner: source, Epoch: 13, Assigned: target, Session: session, LastSession: 27}, at, &out)
	r.Frame(&frame.Frame{Kind: frame.KindWelcome, Session: 27, Index: 20}, at, &out)

	if r.Role() != Committing {
		t.Fatalf("role = %s, want %s", r.Role(), Committing)
	}

	req := &record.Request{Client: record.ClientID{record.ClientLane}, N: 1, Base: 1}

	for _, c := range []struct {
		name  string
		frame frame.Frame
		want  view.Token
	}{
		{"as a delegate", frame.Frame{Kind: frame.KindResult, Ver: 1, Exists: true, Record: record.Sealed{Ver: 1, Bytes: []byte{1}}}, view.Token{Epoch: 13, Session: 27}},
		{"as the owner", frame.Frame{Kind: frame.KindFinal, Ver: 2, Token: view.Token{Epoch: 31, Session: 0}}, view.Token{Epoch: 31, Session: 0}},
	} {
		out = out[:0]
		r.Request(addr, req, 7, at, &out)

		if len(out) != 1 || out[0].Frame.Kind != frame.KindForward {
			t.Fatalf("a request at the source: %+v, want it forwarded", out)
		}

		c.frame.Session = 27
		c.frame.Process = addr
		c.frame.Call = out[0].Frame.Call
		c.frame.Request = record.Request{Client: req.Client, N: req.N}
		out = out[:0]
		r.Frame(&c.frame, at, &out)

		if last := len(out) - 1; last < 0 || out[last].Kind != EffectReply || out[last].Token != c.want {
			t.Errorf("the target answered %s: %+v, want a reply with token %+v", c.name, out, c.want)
		}

		req = &record.Request{Client: req.Client, N: req.N + 1, Base: req.N + 1}
	}
}

// A process ran at the target, which gave it back in the same session. The source's
// token for it is not lower than the one that clients and stores know already.
func TestTokenOfWhatCameBack(t *testing.T) {
	p := newPair(t)
	p.request(1, 1)
	p.ranAtSource(Ran{Exists: true})

	// Another process keeps the source from the Commit.
	other := record.Request{Client: record.ClientID{record.ClientLane, 2}, N: 1, Base: 1}
	p.atSource(func(out *Effects) { p.source.Request(segue.Address{Kind: "donor", Key: "2"}, &other, 9, p.at, out) })
	p.take(&p.sent, EffectRun)

	p.open()
	p.applied(view.View{
		Index: 3, Owner: pairSource, Epoch: 1, Assigned: pairTarget, LastSession: 5, Divisible: true,
		Session: view.Session{ID: 5, From: pairSource, To: pairTarget, Index: 2},
	})
	p.flip()
	p.request(2, 2)
	p.carry()
	p.ranAtTarget(Ran{Exists: true, Record: encode(nil, 2)})
	p.request(3, 3)
	p.carry()
	p.ranAtTarget(Ran{Exists: true, Failed: "no way back"})
	p.carry()

	if p.source.Role() != Flipping {
		t.Fatalf("the source is %s, want flipping", p.source.Role())
	}

	p.ranAtSource(Ran{Exists: true})

	var got []view.Token
	for _, e := range p.sent {
		if e.Kind == EffectReply {
			got = append(got, e.Token)
		}
	}

	if want := []view.Token{{Epoch: 1}, {Epoch: 1, Session: 5}, {Epoch: 1, Session: 5}}; !slices.Equal(got, want) {
		t.Errorf("tokens of the replies = %v, want %v", got, want)
	}
}
