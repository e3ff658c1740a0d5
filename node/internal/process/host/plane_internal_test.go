package host

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/pending"
)

// row is a state of 20 fields.
type row struct {
	A, B, C, D, E, F, G, H int64
	I, J                   float64
	K, L                   bool
	M, N, O, P, Q, R, S    string
	Body                   []byte
}

// rowSize is the approximate size of a row without a body, in bytes.
const rowSize = 240

func newRow(i, size int) row {
	n, s := int64(i), func(text string) string { return strings.Clone(text) }

	return row{
		A: n, B: 1_700_000_000_000 + n, C: 1_700_000_000_000 + 2*n, D: n / 10, E: n % 7, F: -n % 101, G: 2 * n, H: n % 1_000_003,
		I: float64(n) / 3, J: float64(n) * 1.5, K: i%2 == 0, M: fmt.Sprint("row ", i), N: s("a row like the others"),
		O: s("somebody@example.org"), P: s("Springfield"), Q: s("Nowhere"), R: s("en"), S: s("made to be measured"), Body: make([]byte, size-rowSize),
	}
}

// rowKind returns a kind whose row i has size(i) bytes.
func rowKind(size func(i int) int) *kind.Kind {
	k := testKind(schema.MustDefine[row]("row", 1), testOn("fill", func(t *Turn, r *row, _ struct{}) (struct{}, error) {
		i, err := strconv.Atoi(t.Key())
		*r = newRow(i, size(i))

		return struct{}{}, err
	}))

	return &k
}

// plane is the data plane of two nodes over TLS. It has no control plane, and accepts every proposal at once.
type plane struct {
	shards uint32
	peers  [2]handoff.Peer
	hosts  [2]*Host
	keys   *identity.Keys
	ln     net.Listener

	mu    sync.Mutex // guards the fields below
	index uint64
	views []view.View
	moved uint64
	done  chan struct{} // every shard has moved, or a session was aborted
	why   string        // the reason for an abort
}

func newPlane(tb testing.TB, shards uint32, k *kind.Kind) *plane {
	tb.Helper()

	cookie, err := identity.ParseCookie(identity.GenerateCookie(), identity.RequireStrong)
	if err != nil {
		tb.Fatal(err)
	}

	keys, err := identity.Derive(cookie, "plane")
	if err != nil {
		tb.Fatal(err)
	}

	p := &plane{shards: shards, keys: keys, index: 1, done: make(chan struct{}), views: make([]view.View, shards)}

	registry, err := schema.NewRegistry(kind.Schemas(k)...)
	if err != nil {
		tb.Fatal(err)
	}

	for x := range p.hosts {
		p.peers[x] = handoff.Peer{Node: segue.NewNodeID(), Inc: segue.Incarnation(x + 1)}
		h := New(Standalone([]*kind.Kind{k}, registry, clock.Boot(), slog.New(slog.DiscardHandler)))
		h.Token = func(view.Token) segue.Token { return segue.Token{} }
		h.images.TrimResidue = func(_ schema.Schema, r schema.Residue) schema.Residue { return r }

		d, err := handoff.NewDriver(handoff.Config{
			Self: p.peers[x], Shards: shards, Host: h, Arbiter: p, Dial: p.dial,
			Moment:  func() handoff.Moment { return handoff.Moment{Now: h.now(), Lease: true} },
			Silence: time.Minute, // other tests may keep the machine busy
		})
		if err != nil {
			tb.Fatal(err)
		}

		h.Attach(d, shards)
		p.hosts[x] = h
	}

	p.run(tb)

	return p
}

func (p *plane) run(tb testing.TB) {
	tb.Helper()

	server, err := p.keys.NewIdentity(p.peers[1].Node)
	if err != nil {
		tb.Fatal(err)
	}

	p.ln, err = tls.Listen("tcp", "127.0.0.1:0", server.Server("plane/1"))
	if err != nil {
		tb.Fatal(err)
	}

	var group sync.WaitGroup

	ctx, stop := context.WithCancel(context.Background())

	for _, h := range p.hosts {
		group.Go(func() { _ = h.driver.Run(ctx) })
	}

	group.Go(func() {
		for conn, err := p.ln.Accept(); err == nil; conn, err = p.ln.Accept() {
			group.Go(func() {
				defer context.AfterFunc(ctx, func() { conn.Close() })()
				p.hosts[1].driver.Serve(ctx, conn, p.peers[0].Node)
			})
		}
	})

	tb.Cleanup(func() {
		p.ln.Close()
		stop()
		group.Wait()
	})
	p.entry(func(v *view.View) { v.Owner, v.Epoch = p.peers[0], 1 })
}

func (p *plane) dial(ctx context.Context, _ segue.NodeID) (net.Conn, error) {
	client, err := p.keys.NewIdentity(p.peers[0].Node)
	if err != nil {
		return nil, err
	}

	return (&tls.Dialer{Config: client.Client(p.peers[1].Node, "plane/1")}).DialContext(ctx, "tcp", p.ln.Addr().String())
}

// entry changes the views of some shards, of all if none are given, and tells both nodes.
func (p *plane) entry(change func(*view.View), shards ...segue.ShardID) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.index++

	for i := range p.views {
		if len(shards) > 0 && !slices.Contains(shards, segue.ShardID(i)) {
			continue
		}

		change(&p.views[i])
		p.views[i].Index = p.index

		for _, h := range p.hosts {
			h.driver.Applied(segue.ShardID(i), p.views[i])
		}
	}

	for _, h := range p.hosts {
		h.driver.Advanced(p.index)
	}
}

// Open implements [handoff.Arbiter].
func (p *plane) Open(_ context.Context, s handoff.Session, shards []handoff.ShardEpoch) ([]bool, error) {
	opened := make([]bool, len(shards))

	for i, e := range shards {
		opened[i] = true

		p.entry(func(v *view.View) { s.Index = p.index; v.Session, v.LastSession = s, s.ID }, e.Shard)
	}

	return opened, nil
}

// Commit implements [handoff.Arbiter].
func (p *plane) Commit(_ context.Context, _ segue.SessionID, shards []handoff.ShardTally, _ []byte, _ map[handoff.Rule]uint64) ([]bool, error) {
	done := make([]bool, len(shards))

	for i, t := range shards {
		done[i] = true

		p.entry(func(v *view.View) {
			v.Owner = v.Session.To
			v.Epoch = segue.Epoch(p.index)
			v.Session = handoff.Session{}
			v.Assigned = handoff.Peer{}
			p.moved += t.Tally.Processes
		}, t.Shard)
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if p.why == "" && !slices.ContainsFunc(p.views, func(v view.View) bool { return v.Owner != p.peers[1] }) {
		close(p.done)
	}

	return done, nil
}

// Abort implements [handoff.Arbiter]. No test expects an abort.
func (p *plane) Abort(_ context.Context, _ segue.SessionID, _ []segue.ShardID, reason string) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.why == "" {
		p.why = reason
		close(p.done)
	}

	return nil
}

// OutOfSync implements [handoff.Arbiter].
func (*plane) OutOfSync(context.Context, segue.SessionID, []segue.ShardID) error { return nil }

// Quarantine implements [handoff.Arbiter].
func (*plane) Quarantine(context.Context, segue.SessionID, segue.ShardID, segue.Address, string) (bool, error) {
	return false, nil
}

// Hold implements [handoff.Arbiter].
func (*plane) Hold(context.Context, segue.ShardID, string, string) error { return nil }

// ReportLoss implements [handoff.Arbiter].
func (*plane) ReportLoss(context.Context, handoff.Loss) error { return nil }

// move moves all processes to the second node and fails if that is not n.
func (p *plane) move(tb testing.TB, n int) {
	tb.Helper()

	p.entry(func(v *view.View) { v.Assigned = p.peers[1] })

	select {
	case <-p.done:
	case <-time.After(5 * time.Minute):
		tb.Fatal("the processes have not moved within 5 minutes")
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if p.why != "" || p.moved != uint64(n) {
		tb.Fatalf("%d processes moved, want %d; aborted: %q", p.moved, n, p.why)
	}
}

// fill runs a turn that creates process i on the first node.
func (p *plane) fill(i int) {
	addr, done := segue.Address{Kind: "row", Key: strconv.Itoa(i)}, make(chan struct{})
	shard := segue.ShardOf(addr, p.shards)

	p.hosts[0].driver.Request(shard, addr, &handoff.Request{
		Client: handoff.ClientID{handoff.ClientLane}, N: 1, Base: 1, Body: handoff.Body{Name: "fill"},
	}, p.hosts[0].pending.Add(shard, nil, func(*pending.Outcome) { close(done) }))
	<-done
}

// Large processes behind small ones are not encoded all at once. Those that are left
// for later move as well.
func TestLargeProcessesAreLeftForLater(t *testing.T) {
	t.Parallel()

	const small, large = 100, 60

	p := newPlane(t, 1, rowKind(func(i int) int {
		if i < 500 {
			return 1 << 10
		}

		return 100 << 10
	}))

	for i := range small {
		p.fill(i + 100)
	}

	for i := range large {
		p.fill(i + 500)
	}

	p.move(t, small+large)
}
