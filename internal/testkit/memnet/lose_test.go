package memnet_test

import (
	"io"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/memnet"
)

func TestLoseDropsPacketsOneWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New()
		a, _ := n.Host("10.0.0.1").ListenPacket(":1")
		b, _ := n.Host("10.0.0.2").ListenPacket(":1")

		n.Lose(func(from, _ netip.Addr) float64 { return float64(from.As4()[3] % 2) })
		a.WriteTo([]byte("x"), b.LocalAddr())
		b.WriteTo([]byte("x"), a.LocalAddr())
		b.SetReadDeadline(time.Now().Add(time.Hour))

		if _, _, err := a.ReadFrom(make([]byte, 1)); err != nil {
			t.Errorf("the sound direction: %v", err)
		}

		if _, _, err := b.ReadFrom(make([]byte, 1)); err == nil {
			t.Error("a packet has passed a link that loses everything")
		}
	})
}

func TestLoseRetransmitsStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New()
		listener, _ := n.Host("10.0.0.2").Listen(":1")
		near, _ := n.Host("10.0.0.1").Dial(t.Context(), "10.0.0.2:1")
		far, _ := listener.Accept()

		rates := []float64{1, 1, 0, 0} // the first write is lost twice
		n.Lose(func(_, _ netip.Addr) (rate float64) {
			rate, rates = rates[0], rates[1:]

			return rate
		})

		began := time.Now()

		near.Write([]byte("a"))
		near.Write([]byte("b"))
		near.Close()

		got, err := io.ReadAll(far)
		if took := time.Since(began); string(got) != "ab" || err != nil || took != 600*time.Millisecond {
			t.Errorf("read %q, %v after %v; want ab after 600ms", got, err, took)
		}
	})
}
