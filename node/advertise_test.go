package node_test

import (
	"io"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/segue-cluster/segue/admin"
	freeports "github.com/segue-cluster/segue/internal/testkit/ports"
	"github.com/segue-cluster/segue/node"
)

// mapPort forwards TCP connections, as a container runtime does, and counts their bytes.
func mapPort(t *testing.T, outer, inner string) *atomic.Int64 {
	t.Helper()

	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", outer)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { ln.Close() })

	var bytes atomic.Int64

	pump := func(to, from net.Conn) {
		defer to.Close()

		n, _ := io.Copy(to, from)
		bytes.Add(n)
	}

	go func() {
		for {
			a, err := ln.Accept()
			if err != nil {
				return
			}

			b, err := new(net.Dialer).DialContext(t.Context(), "tcp", inner)
			if err != nil {
				a.Close()

				continue
			}

			go pump(a, b)
			go pump(b, a)
		}
	}()

	return &bytes
}

func TestMappedPorts(t *testing.T) {
	t.Parallel()

	addrs, err := freeports.Free(4)
	if err != nil {
		t.Fatal(err)
	}

	bind := addrs[0]
	data := addrs[1]
	outerBind := addrs[2]
	outerData := addrs[3]
	mapPort(t, outerBind, bind) // gossip falls back to TCP
	carried := mapPort(t, outerData, data)

	cfg := node.Config{Kinds: []node.Kind{counterKind()}}
	c := newLoopbackNodes(t, cfg)

	cfg.Bind, cfg.Data = bind, data
	cfg.Advertise, cfg.AdvertiseDataPort = outerBind, int(netip.MustParseAddrPort(outerData).Port())
	mapped := c.Start(cfg)

	members, err := c.Node(0).Admin().Members(c.ctx)
	if err != nil || !slices.ContainsFunc(members, func(m admin.Member) bool { return m.Addrs.Gossip == outerBind && m.Addrs.Data == outerData }) {
		t.Errorf("no member has the addresses %s and %s: %+v, %v", outerBind, outerData, members, err)
	}

	c.MustStop(mapped)
	c.stopAll()

	c.Await("the mapped data port has carried the log", func() bool { return carried.Load() > 0 })
}
