package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/node"
)

// The node stays up, so that the test can compare what was applied with what was answered.
func TestDrainAnswersWhatItApplies(t *testing.T) {
	t.Parallel()

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	n, err := node.New(node.Config{
		App: "kv", Release: "1.0.0", Bind: "127.0.0.1:0", Shards: 1, CookieFile: cookieFile(t), DataDir: t.TempDir(),
		Kinds: []node.Kind{valueKind()},
	})
	if err != nil {
		t.Fatal(err)
	}

	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	leaving, stopped := make(chan struct{}), make(chan error, 1)
	close(leaving)

	f := &frontend{node: n, leaving: leaving}

	go func() { stopped <- n.Run(ctx) }()

	f.conns.Go(func() { f.accept(ctx, ln) })

	for _, sent := range []int{10, 2000} { // within one read, and over several
		c, key := dial(ctx, t, ln.Addr().String()), fmt.Sprint("n", sent)
		if _, err := io.WriteString(c.conn, strings.Repeat("incr "+key+"\r\n", sent)); err != nil {
			t.Fatal(err)
		}

		for i := 1; i <= sent; i++ {
			if got, err := c.read(); err != nil || got != fmt.Sprint(":", i) {
				t.Fatalf("reply %d of %d = %q, %v", i, sent, got, err)
			}
		}

		if got, err := c.say("incr " + key); !errors.Is(err, io.EOF) {
			t.Errorf("a command after the pipeline = %q, %v; want the connection closed", got, err)
		}

		c.conn.Close()

		if got, err := dial(ctx, t, ln.Addr().String()).say("get " + key); err != nil || got != fmt.Sprint(sent) {
			t.Errorf("the counter is %s, %v; want %d, the number of replies", got, err, sent)
		}
	}

	cancel()
	ln.Close()
	<-stopped
}
