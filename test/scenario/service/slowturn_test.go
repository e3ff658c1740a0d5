//go:build scenarios

package service_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/node"
)

func TestStopWaitsForSlowTurns(t *testing.T) {
	const turn = 12 * time.Second

	for name, options := range map[string][]node.KindOption{"alone": nil, "mirrored": {node.Mirrors(1)}} {
		t.Run(name, func(t *testing.T) {
			onEverySite(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				var runs, calls atomic.Int64

				slow := func(_ *node.Turn, c *counter, _ none) (counter, error) {
					runs.Add(1)
					time.Sleep(turn) // simulated time

					return *c, nil
				}
				cfg := release("1.0.0", append(options, node.On("write", slow), node.Query("read", slow))...)
				cfg.DrainTimeout = time.Minute

				nodes := s.trio(cfg)
				eachKey(func(key string) { add(t, nodes[0], key, 1) })
				s.Advance(5 * time.Second)

				var callers sync.WaitGroup

				call := func(key, message string) {
					calls.Add(1)
					callers.Go(func() {
						if err := ask(t, nodes[0], key, message); err != nil {
							t.Errorf("%s of %s: %v", message, key, err)
						}
					})
				}

				eachKey(func(key string) {
					call(key, []string{"write", "read"}[key[len(key)-1]%2])
					call("new "+key, "write")
				})
				s.Advance(time.Second)
				must(t, s.Stop(nodes[2]))
				callers.Wait()

				if runs.Load() != calls.Load() {
					t.Errorf("%d handlers ran for %d calls", runs.Load(), calls.Load())
				}
			})
		})
	}
}
