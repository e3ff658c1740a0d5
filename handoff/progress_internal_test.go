package handoff

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
)

// told holds the progress that a session reported.
type told struct {
	shards int
	stages []Role
	done   Progress
	failed error
}

func TestStagesOfASession(t *testing.T) {
	errDown := errors.New("the target is down")

	var (
		down     atomic.Bool
		mu       sync.Mutex // guards the field below
		sessions []*told    // sessions that have ended
	)

	down.Store(true)

	in(t, func(_ int, cfg *Config) {
		dial := cfg.Dial
		cfg.Dial = func(ctx context.Context, node segue.NodeID) (net.Conn, error) {
			if down.Load() {
				return nil, errDown
			}

			return dial(ctx, node)
		}
		cfg.Trace.Session = func(_ Session, shards []segue.ShardID) func(Role, Progress, error) {
			s := &told{shards: len(shards)}

			return func(next Role, done Progress, failed error) {
				s.stages = append(s.stages, next)
				s.done = done
				s.failed = failed
				if next != Idle {
					return
				}

				mu.Lock()
				defer mu.Unlock()

				sessions = append(sessions, s)
			}
		}
	}, func(c *testCluster) {
		procs := addresses(40)
		c.populate(newClient(c, 1), procs)
		c.assign(nodeB)

		ended := func() bool {
			mu.Lock()
			defer mu.Unlock()

			return len(sessions) > 0
		}
		c.await("a session fails", time.Minute, ended)

		mu.Lock()
		if s := sessions[0]; !slices.Equal(s.stages, []Role{Idle}) || !errors.Is(s.failed, errDown) || s.done != (Progress{}) {
			t.Errorf("a session without a target reported %+v, want it to end with %v", s, errDown)
		}

		sessions = nil
		mu.Unlock()
		down.Store(false)

		c.await("everything moves", time.Minute, func() bool { return c.owned(nodeB) == testShards && ended() })

		mu.Lock()
		defer mu.Unlock()

		s := sessions[len(sessions)-1]
		stages := slices.DeleteFunc(s.stages, func(r Role) bool { return r == Forwarding }) // if stragglers are possible

		if !slices.Equal(stages, []Role{Flipping, Committing, Idle}) || s.failed != nil ||
			s.shards != testShards || s.done.Shards != testShards || s.done.Processes != len(procs) || s.done.Bytes == 0 {
			t.Errorf("a session of %d shards and %d processes reported %+v", testShards, len(procs), s)
		}
	})
}
