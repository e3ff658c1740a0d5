//go:build netns && e2e

package e2e_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// An ordeal is one fault, for a time.
type ordeal struct {
	name  string
	lasts time.Duration
	begin func(s *scene, victim int) // the number of its host
	end   func(s *scene, victim int) // nil: nothing but that the network is well again

	atRest bool // not in a rollout, since it takes long
}

// lose makes an ordeal of the packets that are lost.
func lose(name string, lasts time.Duration, lost func(p packet, victim int) bool) ordeal {
	return ordeal{name: name, lasts: lasts, begin: func(s *scene, victim int) {
		s.w.suffer(func(p packet) (bool, time.Duration) { return lost(p, victim), 0 })
	}}
}

// half says on which side of a cut through the cluster a host is: with the victim
// are a voter's host and one of the other release.
func half(host, victim int) bool {
	return host%shards == victim%shards || host == (victim+1)%(shards+newer)
}

func ordeals() []ordeal {
	touches := func(p packet, host int) bool { return p.from == host || p.to == host }

	return []ordeal{
		{name: "is killed", lasts: time.Second, begin: func(s *scene, victim int) { s.nodes[victim].kill() }, end: (*scene).again},
		{name: "stands still", lasts: short, begin: (*scene).still, end: (*scene).goOn},
		{name: "stands still for longer than its lease", lasts: long, begin: (*scene).still, end: (*scene).goOn},
		{name: "has no space left on its disk", lasts: long, begin: (*scene).fillDisk, end: (*scene).emptyDisk},
		lose("is cut off", long, touches),
		{name: "is cut off until it is given up", atRest: true, begin: func(s *scene, victim int) {
			s.w.suffer(func(p packet) (bool, time.Duration) { return touches(p, victim), 0 })
			s.forgets(victim)
		}, end: func(s *scene, victim int) {
			s.isGivenUp(s.nodes[victim])
			s.again(victim)
		}},
		lose("is not heard", long, func(p packet, victim int) bool { return p.from == victim }),
		lose("hears nothing", long, func(p packet, victim int) bool { return p.to == victim }),
		lose("is in one of two halves", long, func(p packet, victim int) bool { return half(p.from, victim) != half(p.to, victim) }),
		lose("is the only one that both halves reach", long, func(p packet, victim int) bool {
			return half(p.from, victim+1) != half(p.to, victim+1) && !touches(p, victim)
		}),
		lose("and the next one do not reach each other", long, func(p packet, victim int) bool {
			return touches(p, victim) && touches(p, (victim+1)%(shards+newer))
		}),
		lose("does not gossip", long, func(p packet, victim int) bool { return p.protocol == gossiping && touches(p, victim) }),
		lose("does not get through with raft", long, func(p packet, victim int) bool {
			return p.protocol == transport.Raft && touches(p, victim)
		}),
		lose("has no stream of a session", short, func(p packet, victim int) bool {
			return p.protocol == transport.Handoff && touches(p, victim)
		}),
		lose("loses one of five packets, as all do", short, func(packet, int) bool { return rand.N(5) == 0 }),
		{name: "is far away, as all are", lasts: short, begin: func(s *scene, _ int) {
			s.w.suffer(func(packet) (bool, time.Duration) { return false, 50 * time.Millisecond })
		}},
		{name: "has its connections reset", lasts: short, atRest: true, begin: func(s *scene, victim int) {
			s.w.suffer(func(p packet) (bool, time.Duration) {
				if touches(p, victim) {
					p.reset()
				}

				return false, 0
			})
		}},
	}
}

// again starts a node with what is on its disk.
func (s *scene) again(victim int) { s.restart(s.nodes[victim]) }

// forgets waits until the cluster has given a node up. It gives more time to all
// when another one leads.
func (s *scene) forgets(victim int) {
	s.t.Helper()

	other := s.nodes[(victim+1)%len(s.nodes)]

	s.until(context.Background(), s.nodes[victim].Name+" is given up", func() error {
		members, err := other.admin.Members(context.Background())
		if err != nil {
			return err
		}

		for _, m := range members {
			if m.Node == s.nodes[victim].Name && m.Status != admin.StatusFenced {
				return fmt.Errorf("it is %s, lease %s, silent for %d ms", m.State, m.Lease, m.SilentMS)
			}
		}

		return nil
	})
}

func (s *scene) still(victim int) { s.nodes[victim].freeze(s.t) }

func (s *scene) goOn(victim int) { s.nodes[victim].thaw(s.t) }

// fillDisk leaves no space on a disk.
func (s *scene) fillDisk(victim int) {
	h := s.w.hosts[victim]

	err := h.inside(func() error { return os.WriteFile(h.disk+"/filler", make([]byte, 1<<27), 0o600) })
	if !errors.Is(err, syscall.ENOSPC) {
		s.t.Fatalf("filling the disk of %s: %v", h.addr, err)
	}
}

// emptyDisk checks that the node has gone on without space.
func (s *scene) emptyDisk(victim int) {
	if !s.nodes[victim].Running() {
		s.t.Fatalf("%s has ended, since its disk was full", s.nodes[victim].Name)
	}

	status, err := s.nodes[victim].admin.Status(context.Background())
	if err != nil || !strings.Contains(strings.Join(status.Reasons, "; "), "the disk of") {
		s.t.Errorf("%s says of itself: %v, %v; want that its disk is full", s.nodes[victim].Name, status.Reasons, err)
	}

	h := s.w.hosts[victim]
	if err := h.inside(func() error { return os.Remove(h.disk + "/filler") }); err != nil {
		s.t.Fatal(err)
	}
}
