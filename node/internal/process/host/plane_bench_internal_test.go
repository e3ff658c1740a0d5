package host

import (
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/wire"
)

// floor is the least that moving the states takes: encode batches, send them over
// TLS, decode them. It returns the processor time of that.
func (p *plane) floor(tb testing.TB, n int) time.Duration {
	tb.Helper()

	rows := make([]row, n)
	for i := range rows {
		rows[i] = newRow(i, 1<<10)
	}

	before := used(tb)

	ln, err := new(net.ListenConfig).Listen(tb.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	defer ln.Close()

	far := make(chan []row)

	go func() { far <- p.receive(ln, n) }()

	client, err := p.keys.NewIdentity(p.peers[0].Node)
	if err != nil {
		tb.Fatal(err)
	}

	conn, err := (&tls.Dialer{Config: client.Client(p.peers[1].Node, "plane/1")}).DialContext(tb.Context(), "tcp", ln.Addr().String())
	if err != nil {
		tb.Fatal(err)
	}
	defer conn.Close()

	for part := range slices.Chunk(rows, 1000) {
		b, err := wire.AppendMarshal(make([]byte, 4), &part)
		if err != nil {
			tb.Fatal(err)
		}

		binary.BigEndian.PutUint32(b, uint32(len(b)-4))

		if _, err := conn.Write(b); err != nil {
			tb.Fatal(err)
		}
	}

	if got := <-far; len(got) != n {
		tb.Fatalf("%d rows arrived, want %d", len(got), n)
	}

	return used(tb) - before
}

// receive returns n rows that come over one connection, or fewer if it fails.
func (p *plane) receive(ln net.Listener, n int) (all []row) {
	server, err := p.keys.NewIdentity(p.peers[1].Node)
	if err != nil {
		return nil
	}

	raw, err := ln.Accept()
	if err != nil {
		return nil
	}

	conn := tls.Server(raw, server.Server("plane/1"))
	defer conn.Close()

	for len(all) < n {
		var head [4]byte
		if _, err := io.ReadFull(conn, head[:]); err != nil {
			return all
		}

		b := make([]byte, binary.BigEndian.Uint32(head[:]))
		if _, err := io.ReadFull(conn, b); err != nil {
			return all
		}

		var part []row
		if err := wire.Unmarshal(b, &part, wire.Limits{Bytes: len(b)}); err != nil {
			return all
		}

		all = append(all, part...)
	}

	return all
}

// used returns the processor time of this program so far.
func used(tb testing.TB) time.Duration {
	tb.Helper()

	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		tb.Fatal(err)
	}

	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkPlane moves processes of 1 KiB between two otherwise idle nodes, and compares the CPU time of both ends
// with the minimum that floor measures.
func BenchmarkPlane(b *testing.B) {
	p := newPlane(b, 16, rowKind(func(int) int { return 1 << 10 }))

	for i := range b.N {
		p.fill(i)
	}

	least := p.floor(b, b.N)
	before := used(b)

	b.ReportAllocs()
	b.ResetTimer()
	p.move(b, b.N)
	b.StopTimer()

	took := used(b) - before
	b.ReportMetric(float64(took)/float64(b.N), "cpu-ns/op")
	b.ReportMetric(float64(least)/float64(b.N), "floor-ns/op")
	b.ReportMetric(float64(took)/float64(least), "x-floor")
}
