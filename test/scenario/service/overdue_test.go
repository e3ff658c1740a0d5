//go:build scenarios

package service_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
)

func (s *site) awaitReason(text string) {
	s.t.Helper()
	s.awaitStatus(func(st *admin.Status) bool {
		return st.Health == admin.Degraded && strings.Contains(strings.Join(st.Reasons, "\n"), text)
	})
}

func TestRefusedTimerDegradesTheStatus(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		n := s.start(hangingRelease(t, "1.0.0", new(atomic.Bool)))
		expect(t, n, "k", "arm", 0)
		must(t, s.Stop(n))

		cfg := s.configs[n]
		cfg.Release, cfg.Kinds = "2.0.0", release("2.0.0").Kinds // without the timer's message
		s.boot(cfg)
		s.awaitReason(`this release cannot handle timer "t" of c/k`)

		fixed := s.start(hangingRelease(t, "3.0.0", new(atomic.Bool)))
		s.Rollout("3.0.0")
		s.Advance(10 * time.Second)
		expect(t, fixed, "k", "get", 100)
		s.awaitStatus(func(st *admin.Status) bool { return st.Health == admin.Healthy })
	})
}
