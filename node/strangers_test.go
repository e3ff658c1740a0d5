//go:build scenarios

package node_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// ports are the TCP ports of a node.
func ports(n *testcluster.Node) map[string]string {
	a := n.Addrs()

	return map[string]string{"gossip": a.Gossip, "data": a.Data, "ops": a.Ops, "gateway": a.Gateway, "admin": a.Admin}
}

func dial(t *testing.T, network, addr string) net.Conn {
	t.Helper()

	conn, err := (&net.Dialer{Timeout: soon}).DialContext(t.Context(), network, addr)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { conn.Close() })

	if err := conn.SetDeadline(time.Now().Add(soon)); err != nil {
		t.Fatal(err)
	}

	return conn
}

// garbage are bytes that no port expects.
func garbage() map[string]string {
	r := rand.New(rand.NewPCG(1, 2))

	noise := make([]byte, 1<<16)
	for i := range noise {
		noise[i] = byte(r.Uint32())
	}

	return map[string]string{
		"noise": string(noise), "zeros": string(make([]byte, 4096)), "HTTP": "GET /v1/members HTTP/1.1\r\n\r\n",
		"a record of TLS": "\x16\x03\x01\xff\xff" + string(noise[:100]), "a frame": "SG\x01\x40\x00\x00\xff\xff\xff\xff\xff\xff",
		"a long line": strings.Repeat("A", 1<<17), "SSH": "SSH-2.0-OpenSSH_9.6\r\n",
	}
}

// An unauthenticated peer learns nothing at any port, whether it sends data or stays silent. Its connection ends,
// and the cluster keeps running.
func TestStrangers(t *testing.T) {
	t.Parallel()

	kinds := []node.Kind{counterKind()}
	c := newLoopbackNodes(t, node.Config{Kinds: kinds}, node.Config{Kinds: kinds})
	slow := knock(t, c.Node(1))
	began := time.Now()

	c.goesOn()
	impostors(t, c)
	throwGarbage(t, c.Node(1))
	c.goesOn()

	for _, conn := range slow {
		if answer, err := io.ReadAll(conn); isTimeout(err) {
			t.Errorf("a connection to %s that says no more did not end within %v, the answer so far is %.100q",
				conn.RemoteAddr(), time.Since(began), answer)
		}
	}

	members, err := c.Node(0).Admin().Members(c.ctx)
	if err != nil || len(members) != 2 || members[0].Status != "alive" || members[1].Status != "alive" {
		t.Errorf("members = %+v, %v, want both alive", members, err)
	}

	c.goesOn()
}

// knock opens connections to every port of a node that begin to say something,
// and no more.
func knock(t *testing.T, n *testcluster.Node) []net.Conn {
	t.Helper()

	var slow []net.Conn

	for _, addr := range ports(n) {
		for range 40 {
			conn := dial(t, "tcp", addr)
			io.WriteString(conn, "G")
			slow = append(slow, conn)
		}
	}

	return slow
}

// throwGarbage sends garbage to every port of a node.
func throwGarbage(t *testing.T, n *testcluster.Node) {
	t.Helper()

	for port, addr := range ports(n) {
		for what, text := range garbage() {
			conn := dial(t, "tcp", addr)
			io.WriteString(conn, text) // it may end before all is written

			if tcp, ok := conn.(*net.TCPConn); ok {
				tcp.CloseWrite()
			}

			if answer, err := io.ReadAll(conn); isTimeout(err) {
				t.Errorf("%s to %s: the connection did not end within %v, the answer so far is %.100q", what, port, soon, answer)
			}
		}
	}

	udp := dial(t, "udp", n.Addrs().Gossip)
	for _, text := range garbage() {
		io.WriteString(udp, text[:min(len(text), 1400)])
	}
}

func isTimeout(err error) bool {
	var ne net.Error

	return errors.As(err, &ne) && ne.Timeout()
}

// identityOf is what a node of the cluster with that cookie could show.
func identityOf(tb testing.TB, cookieFile string, id segue.NodeID) *identity.Identity {
	tb.Helper()

	secret, err := identity.ReadCookieFile(cookieFile, identity.RequireStrong)
	if err != nil {
		tb.Fatal(err)
	}

	keys, err := identity.Derive(secret, "test")
	if err != nil {
		tb.Fatal(err)
	}

	who, err := keys.NewIdentity(id)
	if err != nil {
		tb.Fatal(err)
	}

	return who
}

// impostors checks that the data port refuses a peer that has no certificate, uses an old TLS version, or claims
// another identity than its certificate. Both ends learn why.
func impostors(t *testing.T, c *nodes) {
	t.Helper()

	mallory, nobody := segue.NodeID{0xba, 0xd, 15: 1}, segue.NodeID{}
	who := identityOf(t, c.CookieFile(), mallory)

	for i, tt := range []struct {
		name   string
		change func(*tls.Config)
		told   string // the error that the peer receives
		log    []string
	}{
		{
			"TLS 1.2", func(c *tls.Config) { c.MinVersion, c.MaxVersion = tls.VersionTLS12, tls.VersionTLS12 },
			"protocol version not supported",
			[]string{"client offered only unsupported versions"},
		},
		{
			"no certificate", func(c *tls.Config) { c.Certificates = nil },
			"certificate required",
			[]string{"client didn't provide a certificate"},
		},
	} {
		n := c.Node(i) // a node logs a reason once in a while
		cfg := who.Client(nobody, transport.RPC)
		tt.change(cfg)

		conn := tls.Client(dial(t, "tcp", n.Addrs().Data), cfg)

		err := conn.HandshakeContext(c.ctx)
		if err == nil { // in TLS 1.3 the refusal comes after the client's part
			_, err = conn.Read(make([]byte, 1))
		}

		says(t, err, tt.told)
		c.Await(n.Name().String()+" logs "+tt.name, func() bool {
			return n.Log.Has(append(tt.log, "level=WARN", "connection refused", "remote=127.0.0.1")...)
		})
	}

	c.impersonate(mallory)
}

// impersonate lets a node with a certificate of its own say that it is another
// one, and look for another one than it reaches.
func (c *nodes) impersonate(id segue.NodeID) {
	tb, n := c.tb, c.Node(0)
	tb.Helper()

	members, err := n.Admin().Members(c.ctx)
	if err != nil || len(members) != 2 {
		tb.Fatalf("members = %+v, %v, want two", members, err)
	}

	intro := transport.Intro{Node: members[1].ID, Name: "test_1.0.0@mallory", ProtoMin: 1, ProtoMax: 1}

	p, err := transport.New(transport.Config{
		Bind: "127.0.0.1:0", Identity: identityOf(tb, c.CookieFile(), id), Protocols: []string{transport.RPC},
		Intro:   func() transport.Intro { return intro },
		Resolve: func(segue.NodeID) (string, bool) { return n.Addrs().Data, true },
	})
	if err != nil {
		tb.Fatal(err)
	}

	defer p.Close()

	_, err = p.DialAddr(c.ctx, n.Addrs().Data, transport.RPC)
	says(tb, err, "the peer refused", fmt.Sprintf("node %s identified itself as node %s", id, members[1].ID))
	c.Await("the log of the refusal", func() bool {
		return n.Log.Has("level=WARN", "connection refused", "identified itself as node "+members[1].ID.String())
	})

	intro.Node = id

	missing := segue.NodeID{1, 15: 1}
	_, err = p.Dial(c.ctx, missing, transport.RPC)
	if !errors.Is(err, identity.ErrWrongNode) {
		tb.Errorf("Dial = %v, want %v", err, identity.ErrWrongNode)
	}

	says(tb, err, "dialled node "+missing.String()+" but reached node")
}
