package handoff

import (
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// scissors is a proxy for a node's port that cuts each connection after a number of bytes in either direction.
type scissors struct {
	to string
	ln net.Listener

	mu    sync.Mutex // guards the fields below
	r     *rand.Rand
	armed map[string]*int // bytes until the cut, by the dialer's address; nil: no cut
	cuts  int
	group sync.WaitGroup
}

func newScissors(t *testing.T, to string) *scissors {
	t.Helper()

	ln, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	s := &scissors{to: to, ln: ln, r: rand.New(rand.NewPCG(1, 2)), armed: map[string]*int{}}
	s.group.Go(s.run)
	t.Cleanup(func() {
		ln.Close()
		s.group.Wait()
	})

	return s
}

func (s *scissors) run() {
	for {
		in, err := s.ln.Accept()
		if err != nil {
			return
		}

		out, err := (&net.Dialer{}).DialContext(context.Background(), "tcp", s.to)
		if err != nil {
			in.Close()

			continue
		}

		who := in.RemoteAddr().String()

		for _, way := range [2][2]net.Conn{{in, out}, {out, in}} {
			s.group.Go(func() {
				defer in.Close()
				defer out.Close()

				s.carry(who, way[0], way[1])
			})
		}
	}
}

func (s *scissors) carry(who string, from, to net.Conn) {
	b := make([]byte, 4096)

	for {
		n, err := from.Read(b)

		s.mu.Lock()
		left := s.armed[who]
		cut := false

		if left != nil {
			cut = *left < n
			if cut {
				n = *left
				s.cuts++
				delete(s.armed, who)
			}

			*left -= n
		}
		s.mu.Unlock()

		if _, e := to.Write(b[:n]); e != nil || err != nil || cut {
			return
		}
	}
}

// arm schedules the cut of a connection.
func (s *scissors) arm(conn net.Conn, most int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	n := s.r.IntN(most)
	s.armed[conn.LocalAddr().String()] = &n
}

// fragile is a connection that schedules its own cut by [scissors] after the session's handshake.
type fragile struct {
	*transport.Conn

	s    *scissors
	once sync.Once
}

func (f *fragile) Read(b []byte) (int, error) {
	n, err := f.Conn.Read(b)
	if err == nil {
		f.once.Do(func() { f.s.arm(f, 20_000) })
	}

	return n, err
}

// overTLS returns a network with the real transport, and a [scissors] proxy in front of each node's port.
func overTLS(t *testing.T) (on network, cut []*scissors) {
	t.Helper()

	cookie, err := identity.ParseCookie(identity.GenerateCookie(), identity.RequireStrong)
	if err != nil {
		t.Fatal(err)
	}

	keys, err := identity.Derive(cookie, "demo")
	if err != nil {
		t.Fatal(err)
	}

	cut = make([]*scissors, 2)

	return func(x int) (net.Listener, dialer, error) {
		id, err := keys.NewIdentity(nodeID(x))
		if err != nil {
			return nil, nil, err
		}

		tr, err := transport.New(transport.Config{
			Bind: "127.0.0.1:0", Identity: id, Protocols: []string{transport.Handoff},
			Intro:   func() transport.Intro { return transport.Intro{Node: nodeID(x), ProtoMin: 1, ProtoMax: 1} },
			Resolve: func(segue.NodeID) (string, bool) { return cut[1-x].ln.Addr().String(), true },
		})
		if err != nil {
			return nil, nil, err
		}

		cut[x] = newScissors(t, tr.Addr().String())

		ln, err := tr.Listen(transport.Handoff)
		if err != nil {
			return nil, nil, err
		}

		ctx, stop := context.WithCancel(context.Background())
		ended := make(chan error, 1)

		go func() { ended <- tr.Run(ctx) }()

		t.Cleanup(func() {
			stop()

			if err := <-ended; err != nil {
				t.Error(err)
			}
		})

		return ln, func(ctx context.Context, _ string) (net.Conn, error) {
			c, err := tr.Dial(ctx, nodeID(1-x), transport.Handoff)
			if err != nil {
				return nil, err
			}

			return &fragile{Conn: c, s: cut[1-x]}, nil
		}, nil
	}, cut
}

// TLS connections are repeatedly cut at random offsets while all shards move under load. No session is aborted, and no
// request is lost or duplicated.
func TestMoveOverConnectionsThatAreCut(t *testing.T) {
	on, cut := overTLS(t)
	c := newTestCluster(t, on, func(_ int, cfg *Config) {
		// The machine may be busy, and a cut is noticed at once.
		cfg.Silence = 20 * time.Second
		cfg.Resume = 20 * time.Second
		cfg.Confirm = time.Minute
	})

	procs := addresses(100)
	k := newClient(c, 1)
	c.populate(k, procs)

	for _, n := range c.nodes {
		n.weight = 2000
	}

	stop := c.load(procs)
	c.assign(nodeB)
	c.await("all shards move", time.Minute, func() bool { return c.owned(nodeB) == testShards })
	c.verify(append(stop(), k), procs)

	cut[nodeB].mu.Lock()
	cuts := cut[nodeB].cuts
	cut[nodeB].mu.Unlock()
	t.Logf("%d connections were cut", cuts)

	if len(c.reasons) > 0 || cuts < 5 {
		t.Errorf("after %d cuts sessions were aborted for: %q", cuts, c.reasons)
	}
}
