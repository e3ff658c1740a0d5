package takeover

import (
	"net"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

// The messages keep their encoding, because other releases read them.
func TestMessagesKeepTheirForm(t *testing.T) {
	t.Parallel()

	for _, m := range []message{
		{Word: hello},
		{Word: offer, Sockets: []string{"tcp :8080", "unix /run/shop/http"}, Elders: 1, Note: "10.0.3.11:7946"},
		{Word: ready, Taken: []int{0, 1}},
		{Word: yielded},
		{Word: refused, Why: "late"},
	} {
		b, err := encode(&m, 4711)
		if err != nil {
			t.Fatal(err)
		}

		wiretest.Golden(t, string(m.Word), b)
	}
}

func TestMessagesAreBounded(t *testing.T) {
	t.Parallel()

	if _, err := encode(&message{Word: offer, Note: strings.Repeat("x", maxMessage)}, 1); err == nil {
		t.Error("a message that nobody would read was encoded")
	}
}

func TestListensOn(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct {
		ip   string // bound, on port 80
		addr string
		want bool
	}{
		{"127.0.0.1", "127.0.0.1:80", true},
		{"127.0.0.1", "127.0.0.1:81", false},
		{"127.0.0.1", "127.0.0.2:80", false},
		{"127.0.0.1", ":80", false},
		{"::", ":80", true},
		{"::", "0.0.0.0:80", true},
		{"0.0.0.0", "[::]:80", true},
		{"::", "[::1]:80", false},
		{"::", "localhost:80", false},
		{"::", "80", false},
	} {
		if got := listensOn(&net.TCPAddr{IP: net.ParseIP(tt.ip), Port: 80}, "tcp", tt.addr); got != tt.want {
			t.Errorf("listensOn(%s:80, %q) = %t, want %t", tt.ip, tt.addr, got, tt.want)
		}
	}

	unix := &net.UnixAddr{Name: "/a", Net: "unix"}
	if !listensOn(unix, "unix", "/a") || listensOn(unix, "unix", "/b") || listensOn(unix, "tcp", "/a") {
		t.Error("unix sockets are not known by their paths")
	}
}

func TestOtherUsersAreRefused(t *testing.T) {
	t.Parallel()

	if err := allowed(1000, 1000); err != nil {
		t.Error(err)
	}

	for _, peer := range []uint32{0, 1001} {
		if err := allowed(peer, 1000); err == nil {
			t.Errorf("user %d may take over from user 1000", peer)
		}
	}
}
