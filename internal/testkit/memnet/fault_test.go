package memnet_test

import (
	"bytes"
	"errors"
	"io"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/memnet"
)

// A frozen host gets nothing and sends nothing, and loses nothing.
func TestFreeze(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New()
		client, server := pair(t, n)

		a, err := n.Host("10.0.0.1").ListenPacket(":1")
		if err != nil {
			t.Fatal(err)
		}

		b, err := n.Host("10.0.0.2").ListenPacket(":2")
		if err != nil {
			t.Fatal(err)
		}

		n.Host("10.0.0.2").Freeze()
		client.Write([]byte("to"))
		server.Write([]byte("from"))
		a.WriteTo([]byte("packet"), b.LocalAddr())

		buf := make([]byte, 9)
		soon := time.Now().Add(time.Minute)
		client.SetReadDeadline(soon)
		b.SetReadDeadline(soon)

		if _, err := client.Read(buf); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("Read() from a frozen host = %v, want a timeout", err)
		}

		if _, _, err := b.ReadFrom(buf); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("ReadFrom() on a frozen host = %v, want a timeout", err)
		}

		client.SetReadDeadline(time.Time{})
		b.SetReadDeadline(time.Time{})
		n.Host("10.0.0.2").Thaw()

		if k, err := client.Read(buf); string(buf[:k]) != "from" {
			t.Errorf("Read() after the thaw = %q, %v", buf[:k], err)
		}

		if k, err := server.Read(buf); string(buf[:k]) != "to" {
			t.Errorf("Read() on the host after the thaw = %q, %v", buf[:k], err)
		}

		if k, _, err := b.ReadFrom(buf); string(buf[:k]) != "packet" {
			t.Errorf("ReadFrom() after the thaw = %q, %v", buf[:k], err)
		}
	})
}

// CutWhere can block a connection by the dialer's first bytes.
func TestCutWhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New()
		stopped, stoppedAt := pair(t, n)
		open, openAt := pair(t, n)

		n.CutWhere(func(w memnet.Way) bool { return bytes.HasPrefix(w.First, []byte("raft")) })
		stopped.Write([]byte("raft 1"))
		open.Write([]byte("calls"))

		buf := make([]byte, 9)
		if k, err := openAt.Read(buf); string(buf[:k]) != "calls" {
			t.Errorf("Read() = %q, %v, want calls", buf[:k], err)
		}

		stoppedAt.SetReadDeadline(time.Now().Add(time.Minute))

		if _, err := stoppedAt.Read(buf); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("Read() of what is stopped = %v, want a timeout", err)
		}

		n.Expire()

		if _, err := stopped.Write(buf); !errors.Is(err, syscall.ETIMEDOUT) {
			t.Errorf("Write() after nothing was acknowledged = %v, want ETIMEDOUT", err)
		}

		if _, err := open.Write(buf); err != nil {
			t.Errorf("Write() to a connection that is not stopped = %v", err)
		}
	})
}

func TestDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New()
		client, server := pair(t, n)

		late := time.Second
		n.Delay(func(from, _ netip.Addr) time.Duration {
			if from == netip.MustParseAddr("10.0.0.1") {
				return late
			}

			return 0
		})

		start := time.Now()

		client.Write([]byte("a"))

		late = time.Millisecond // later writes do not overtake earlier ones

		client.Write([]byte("b"))
		client.Close()

		buf := make([]byte, 9)
		if k, err := server.Read(buf); string(buf[:k]) != "ab" || time.Since(start) != time.Second {
			t.Errorf("Read() = %q, %v after %v, want ab after 1s", buf[:k], err, time.Since(start))
		}

		if _, err := server.Read(buf); err == nil {
			t.Error("Read() after the end = nil, want EOF")
		}
	})
}

func TestReset(t *testing.T) {
	n := memnet.New()
	client, server := pair(t, n)
	n.Reset(func(w memnet.Way) bool { return w.From == netip.MustParseAddr("10.0.0.1") })

	for _, c := range []io.Reader{client, server} {
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("Read() after a reset = %v, want ECONNRESET", err)
		}
	}
}
