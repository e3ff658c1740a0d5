package cluster_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/cluster"
)

// lines passes what a node logs on.
type lines chan string

// Write implements [io.Writer].
func (l lines) Write(b []byte) (int, error) {
	select {
	case l <- string(b):
	default: // the test has stopped reading
	}

	return len(b), nil
}

// A node that is to leave while there is no leader says why it does not.
func TestLeaveWithoutALeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		k, log := keys(t), make(lines, 1000)
		leader := bed.found(t, cluster.Config{Keys: k}) // the only voter
		cfg := cluster.Config{Keys: k, Join: []string{leader.GossipAddr()}}
		other := bed.start(t, cfg) // it could take over what the node has

		n, err := bed.newNode(cfg, log)
		if err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), soon)
		defer cancel()

		go func() { n.done <- n.Run(ctx) }()

		poll(t, "both have a lease", func() bool { return n.Leased() && other.Leased() })
		leader.crash(t)

		left := make(chan error, 1)
		go func() { left <- n.Leave(ctx) }()

		for said := false; !said; {
			select {
			case line := <-log:
				said = strings.Contains(line, "no leader; cannot hand off shards") && strings.Contains(line, "SIGQUIT")
			case err := <-left:
				t.Fatalf("Leave() = %v before anything was said", err)
			}
		}

		cancel()
		<-left

		if err := <-n.done; err != nil {
			t.Errorf("Run() = %v", err)
		}
	})
}
