//go:build scenarios

package swarm_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
)

// A linkSet selects directions of the links that leave a host or zone. The zero value selects none.
type linkSet struct {
	inside, peer site // without a peer: all peers
	in, out      bool
}

func (s linkSet) has(from, to site) bool {
	reaches := func(other site) bool {
		return !s.inside.contains(other) && (s.peer == site{} || s.peer.contains(other))
	}

	return (s.out && s.inside.contains(from) && reaches(to)) || (s.in && s.inside.contains(to) && reaches(from))
}

// linkFaults are the current faults of the network. A published value is never changed.
type linkFaults struct {
	slow, lossy, cut linkSet
	delay, jitter    time.Duration // of slow
	loss             float64       // of lossy
	everywhere       time.Duration // added to all links between hosts
	unsteady         time.Duration // and up to this much more
	gone             site
}

func (w *sickWorld) installLinks() {
	w.links.Store(&linkFaults{})
	w.changeLinks(func(*linkFaults) {})
	memnet.Of(w.cluster).DelayDials()
}

// expireConnections ends the connections whose data does not arrive, as the timeout of the nodes' sockets does.
func (w *sickWorld) expireConnections() {
	const userTimeout = 2 * time.Second

	w.clients.run(func(ctx context.Context) {
		for clock.Pause(ctx, userTimeout/8) {
			memnet.Of(w.cluster).ExpireAfter(userTimeout)
		}
	})
}

func (w *sickWorld) changeLinks(change func(*linkFaults)) {
	l, network := *w.links.Load(), memnet.Of(w.cluster)
	at := w.campus.siteAt
	change(&l)
	w.links.Store(&l)

	network.Delay(func(from, to netip.Addr) time.Duration {
		switch a, b := at(from), at(to); {
		case from == to:
			return 0
		case a.sharesHost(b):
			return w.drawn.Latency / localSpeedup
		case l.slow.has(a, b):
			return l.delay + rand.N(l.jitter+1)
		case l.unsteady > 0:
			return w.drawn.Latency + rand.N(l.unsteady)
		}

		return w.drawn.Latency + l.everywhere
	})
	network.Lose(func(from, to netip.Addr) float64 {
		if l.lossy.has(at(from), at(to)) {
			return l.loss
		}

		return 0
	})
	network.CutWhere(func(way memnet.Way) bool {
		from, to := at(way.From), at(way.To)

		return l.cut.has(from, to) || l.gone.contains(from) || l.gone.contains(to)
	})
}

// drawLinks selects links of the sick host or zone, and notes what happens to them.
func (w *sickWorld) drawLinks(what string) linkSet {
	s, peers := linkSet{inside: *w.victim.Load()}, "all"

	if chance(w.faults, 30) {
		s.peer = pick(w.faults, without(w.machines, w.sickMachines()...)...).site
		peers = s.peer.String()
	}

	way := pick(w.faults, "to and from", "to and from", "to", "from")
	s.out, s.in = way != "from", way != "to"
	w.notef("FAULT the links of %v %s %s %s", s.inside, way, peers, what)

	return s
}

func (w *sickWorld) slowLinks() func() {
	delay := pickMillis(w.faults, 150, 400, 600, 600, 1200, 3000)
	jitter := pick(w.faults, 0, 0, delay)
	s := w.drawLinks(fmt.Sprintf("take %v, and up to %v more", delay, jitter))
	w.changeLinks(func(l *linkFaults) {
		l.slow = s
		l.delay, l.jitter = delay, jitter
	})

	return func() { w.changeLinks(func(l *linkFaults) { l.slow = linkSet{} }) }
}

func (w *sickWorld) lossyLinks() func() {
	percent := pick(w.faults, 5, 15, 30, 50)
	s := w.drawLinks(fmt.Sprintf("lose %d%%", percent))
	w.changeLinks(func(l *linkFaults) { l.lossy, l.loss = s, float64(percent)/100 })

	return func() { w.changeLinks(func(l *linkFaults) { l.lossy = linkSet{} }) }
}

// repeatedly calls f at random intervals until it is cured.
func (w *sickWorld) repeatedly(interval time.Duration, f func()) (cure func()) {
	var (
		cured bool
		again func()
	)

	again = func() {
		if !cured {
			f()
			w.after(interval/4+upTo(w.faults, interval), again)
		}
	}
	again()

	return func() { cured = true }
}

func (w *sickWorld) cutLinks() func() {
	heal := func() { w.changeLinks(func(l *linkFaults) { l.cut = linkSet{} }) }

	if chance(w.faults, 75) {
		s := w.drawLinks("are cut")
		w.changeLinks(func(l *linkFaults) { l.cut = s })

		return heal
	}

	s, other := w.drawLinks("flap"), linkSet{}
	stop := w.repeatedly(2*time.Second, func() {
		w.changeLinks(func(l *linkFaults) { l.cut = s })
		s, other = other, s
	})

	return func() { stop(); heal() }
}

func (w *sickWorld) resetConnections() func() {
	interval := pickMillis(w.faults, 100, 300, 1000, 4000)
	s := w.drawLinks(fmt.Sprint("are reset about every ", interval))

	return w.repeatedly(interval, func() {
		memnet.Of(w.cluster).Reset(func(way memnet.Way) bool { return s.has(w.campus.siteAt(way.From), w.campus.siteAt(way.To)) })
	})
}
