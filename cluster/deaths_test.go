package cluster_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/identity"
)

// asNode makes the test binary be one node: its value is the secret and the
// address to join.
const asNode = "SEGUE_CLUSTER_TEST_NODE"

func TestMain(m *testing.M) {
	if text := os.Getenv(asNode); text != "" {
		runAsNode(text)
		os.Exit(1) // it waits to be killed
	}

	os.Exit(m.Run())
}

func runAsNode(text string) {
	secret, join, _ := strings.Cut(text, " ")

	keys, err := keysOf(secret)
	if err == nil {
		var n *running

		n, err = loopback().newNode(cluster.Config{Keys: keys, Join: []string{join}}, os.Stderr)
		if err == nil {
			ctx, cancel := context.WithTimeout(context.Background(), 2*soon)
			defer cancel()

			go func() { n.done <- n.Run(ctx) }()

			select {
			case err = <-n.done:
			case err = <-n.fatal:
			}
		}
	}

	fmt.Fprintln(os.Stderr, err)
}

// A node that is killed on the same machine is fenced at once, because its death is confirmed.
func TestCertainDeath(t *testing.T) {
	t.Parallel()

	secret := identity.GenerateCookie()

	k, err := keysOf(secret)
	if err != nil {
		t.Fatal(err)
	}

	leader := loopback().found(t, cluster.Config{Keys: k, FenceAfter: time.Hour})

	cmd, victim := spawn(t, leader, secret)
	killed := time.Now()

	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}

	_ = cmd.Wait() // killed
	poll(t, "the dead node is given up", func() bool {
		m, ok := leader.member(victim)

		return !ok || m.Fenced
	})
	t.Logf("given up after %v", time.Since(killed).Round(time.Millisecond))
}

// spawn starts a node as a process of its own that joins another one, and waits
// until it is a member.
func spawn(t *testing.T, leader *running, secret string) (*exec.Cmd, segue.NodeID) {
	t.Helper()

	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), asNode+"="+secret+" "+leader.GossipAddr())
	cmd.Stderr = t.Output()

	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}

	var id segue.NodeID

	poll(t, "the process is a member", func() bool {
		for _, m := range leader.Members() {
			if m.Node != leader.ID() && m.Inc != 0 {
				id = m.Node
			}
		}

		return !id.IsZero()
	})

	return cmd, id
}
