//go:build scenarios

package service_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguemap"
	"github.com/segue-cluster/segue/seguetest"
)

// Timers and map entries outlast a takeover from or by a node with a wrong clock, and still end on time.
func TestTakeoverWithClockSkew(t *testing.T) {
	const lifetime = 40 * time.Second

	type ring struct{}

	for name, tt := range map[string]struct {
		skewed, killed int
		skew           time.Duration
		reason         string
	}{
		"slow leader dies":     {0, 0, -time.Hour, "1h0m0s behind"},
		"fast follower dies":   {1, 1, time.Hour, "1h0m0s ahead"},
		"fast leader inherits": {0, 2, time.Hour, "1h0m0s ahead"},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, true, func(t *testing.T, s *site) {
				t.Helper()

				var (
					fired atomic.Int64
					nodes []*seguetest.Node
				)

				entries := seguemap.MustDefine[counter]("entries", 1)

				for i := range 3 {
					cfg := release("1.0.0",
						action("arm", func(t *node.Turn, _ *counter) error { return t.After("ring", lifetime, ring{}) }),
						node.On("ring", func(*node.Turn, *counter, ring) (none, error) {
							fired.Add(1)

							return none{}, nil
						}))
					cfg.Kinds = append(cfg.Kinds, entries.Kind())
					cfg.Voters, cfg.FenceEarly = 3, true
					cfg.BalanceAfter = time.Second

					if i == tt.skewed {
						cfg.WallClock = func() time.Time { return time.Now().Add(tt.skew) }
					}

					nodes = append(nodes, s.start(cfg))
				}

				via := nodes[(tt.killed+1)%3]
				m := entries.Open(via.Node)

				s.Eventually(func() error {
					status, err := via.Admin().Status(t.Context())
					if err == nil && (status.VotersHealthy < 3 || !strings.Contains(fmt.Sprint(status.Reasons), tt.reason)) {
						return fmt.Errorf("the status is %+v", status)
					}

					return err
				})
				eachKey(func(key string) {
					if err := errors.Join(ask(t, via, key, "arm"), m.Put(t.Context(), key, counter{}, seguemap.TTL(lifetime))); err != nil {
						t.Fatal(err)
					}
				})

				want := func(ended int64) {
					t.Helper()

					var expired int64

					eachKey(func(key string) {
						if _, found, err := m.Get(t.Context(), key); err != nil {
							t.Fatal(err)
						} else if !found {
							expired++
						}
					})

					if fired.Load() != ended || expired != ended {
						t.Fatalf("%d timers have fired and %d entries have expired, want %d", fired.Load(), expired, ended)
					}
				}

				s.Kill(nodes[tt.killed])
				s.Advance(lifetime - 2*time.Second)
				want(0)
				s.Advance(3 * time.Second)
				want(32)
			})
		})
	}
}
