package latency_test

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/latency"
)

const roundTrip = 40 * time.Millisecond

func wantDelay(t *testing.T, from io.Writer, to io.Reader) {
	t.Helper()

	sent, got := time.Now(), make([]byte, 5)

	_, err := io.WriteString(from, "hello")
	fleettest.Must(t, err)

	if _, err := io.ReadFull(to, got); string(got) != "hello" || time.Since(sent) < roundTrip/2 {
		t.Errorf("got %q, %v after %v, want hello after at least %v", got, err, time.Since(sent), roundTrip/2)
	}
}

func TestForward(t *testing.T) {
	t.Parallel()

	var network latency.Network

	outer, inner := fleettest.Addr(t), fleettest.Addr(t)

	streams, streamsErr := new(net.ListenConfig).Listen(t.Context(), "tcp", inner)
	packets, packetsErr := new(net.ListenConfig).ListenPacket(t.Context(), "udp", inner)
	stop, err := network.Forward(outer, inner)
	fleettest.Must(t, errors.Join(streamsErr, packetsErr, err))

	client, clientErr := new(net.Dialer).DialContext(t.Context(), "tcp", outer)
	sender, senderErr := new(net.Dialer).DialContext(t.Context(), "udp", outer)
	server, err := streams.Accept()
	fleettest.Must(t, errors.Join(clientErr, senderErr, err))

	network.SetRoundTrip(roundTrip)
	wantDelay(t, client, server)
	wantDelay(t, server, client)
	wantDelay(t, sender, packets.(io.Reader))

	stop()
	fleettest.Must(t, errors.Join(server.Close(), sender.Close(), streams.Close(), packets.Close()))

	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("a read after the server has closed = %v, want EOF", err)
	}

	if _, err := new(net.Dialer).DialContext(t.Context(), "tcp", outer); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a dial after the stop = %v, want a refusal", err)
	}

	fleettest.Must(t, client.Close())
}
