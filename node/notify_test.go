package node_test

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/node"
)

// systemd hears when a node is ready, how it fares, and that its drain goes on.
func TestNotify(t *testing.T) {
	t.Parallel()

	socket := filepath.Join(t.TempDir(), "notify")

	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	// hears reads messages until all of the words were said, and returns them.
	hears := func(words ...string) (text string) {
		t.Helper()

		if err := conn.SetReadDeadline(time.Now().Add(soon)); err != nil {
			t.Fatal(err)
		}

		b := make([]byte, 4096)

		for {
			size, err := conn.Read(b)
			if err != nil {
				t.Fatalf("systemd does not hear %q: %v", words, err)
			}

			text += string(b[:size]) + "\n"
			if !lacks(text, words) {
				return text
			}
		}
	}

	c, seed := newLoopbackNodes(t), freePort(t)
	n := c.Launch(node.Config{Kinds: []node.Kind{counterKind()}, Join: []string{seed}, NotifySocket: socket})

	// The node cannot join until its seed runs, so it must report this status first.
	hears("STATUS=the node has not joined a cluster yet", "EXTEND_TIMEOUT_USEC=15000000")

	c.Launch(node.Config{Kinds: []node.Kind{counterKind()}, Join: []string{}, Bind: seed})
	hears("READY=1", "STATUS=serves ")

	c.MustStop(n)

	if text := hears("STOPPING=1", "EXTEND_TIMEOUT_USEC=15000000", "STATUS=draining; remaining:"); strings.Contains(text, "READY=1") {
		t.Errorf("the node was ready twice:\n%s", text)
	}
}
