package node_test

import (
	"errors"
	"net/http"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

func TestServeReleasesNodeIfPortIsTaken(t *testing.T) {
	t.Parallel()

	cfg := local(node.Config{
		CookieFile: testcluster.NewCookieFile(t), DataDir: t.TempDir(), Kinds: []node.Kind{counterKind()},
		Network: memnet.New().Host("10.0.0.1"), Bind: "10.0.0.1:1", Data: "10.0.0.1:2", Ops: "10.0.0.1:3",
	})

	first, err := node.New(cfg)
	if err != nil {
		t.Fatal(err)
	}

	if err := first.Serve(t.Context(), &http.Server{Addr: cfg.Ops}); !errors.Is(err, syscall.EADDRINUSE) {
		t.Fatalf("Serve = %v, want %v", err, syscall.EADDRINUSE)
	}

	second, err := node.New(cfg)
	if err != nil {
		t.Fatalf("New with the same ports and directory = %v", err)
	}

	if err := errors.Join(first.Close(), second.Close(), second.Close()); err != nil {
		t.Errorf("Close = %v", err)
	}

	says(t, second.Run(t.Context()), "Close")

	if _, err := node.Call[sum](t.Context(), second, "counter/a", add{}); !errors.Is(err, segue.ErrStopping) {
		t.Errorf("Call after Close = %v, want %v", err, segue.ErrStopping)
	}
}

func TestCloseRefusesRunningNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Shards: 1, Kinds: []node.Kind{counterKind()}})
		says(t, c.Node(0).Close(), "running node")
		c.goesOn()
	})
}
