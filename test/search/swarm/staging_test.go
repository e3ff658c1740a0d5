//go:build scenarios

package swarm_test

import (
	"math/rand/v2"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/identity"
)

// withStaging adds another installation on the database to a fifth of the seeds. It has its own source of random numbers, so
// that known seeds keep their other steps.
func withStaging(p plan) plan {
	if chance(rand.New(rand.NewPCG(p.seed, 1<<59+31)), 20) && !p.steps[len(p.steps)-1].last {
		p.steps = append(p.steps, step{
			name: "staging on the database", run: (*world).formStaging, mistake: true,
			applies: func(s setup) bool { return s.release.storage == shared },
		})
	}

	return p
}

// formStaging forms a cluster of the same name on the database. It must be refused while the first one runs, and with a cookie
// of its own also while that one is stopped.
func (w *world) formStaging() {
	m := &machine{name: "staging", release: w.release, expect: 1}
	m.release.reuses = "" // no supervisor would start it again under another name
	w.replaceDisk(m)

	cfg := w.config(m, &run{name: m.name, release: m.release})

	ownCookie := chance(w.rand, 50)
	if ownCookie {
		cfg.Cookie = identity.GenerateCookie()
	}

	w.notef("form a staging cluster on the database; it has its own cookie: %t", ownCookie)
	n := w.cluster.Launch(cfg)

	refused := func() {
		w.sleep(5*time.Second + upTo(w.rand, 40*time.Second))

		if err := w.aside(callTimeout, n.Ready); err == nil || !strings.Contains(err.Error(), "use a database of your own") {
			w.fatalf("staging", "its readiness is %v", err)
		}
	}

	refused()

	if ownCookie {
		w.reboot(refused)
	}

	_ = w.cluster.Stop(n) // it may report its store
}
