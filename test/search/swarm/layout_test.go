//go:build scenarios

package swarm_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

const (
	layoutStream = 1 << 41 // a source of its own keeps the rest of each plan
	hostCapacity = 3       // nodes
	localSpeedup = 10      // of a link within a host
	balanceAfter = 2 * time.Second
)

// A layout says where the nodes of a seed run. In the zero layout each has a host of its own, and is not told its location.
type layout struct {
	Hosts    int // at first; another is added when all are full
	Zones    int
	Spans    int  // each side of a deploy runs in at least this many failure domains
	Balances bool // new nodes get shards after balanceAfter
}

// A site is a host, which the nodes know as their --machine, and its zone. Without a host, it is the whole zone.
type site struct{ zone, host string }

func (s site) String() string { return strings.Trim(s.zone+"/"+s.host, "/") }

// contains reports whether other lies within s. The zero site contains nothing.
func (s site) contains(other site) bool {
	return s.sharesHost(other) || (s.host == "" && s.zone != "" && s.zone == other.zone)
}

func (s site) sharesHost(other site) bool { return s.host != "" && s.host == other.host }

// A campus has the hosts of a world, and knows the site of each machine that ever existed. Only its lookups are safe for
// concurrent use.
type campus struct {
	layout

	rand  *rand.Rand
	hosts []site
	named int // hosts so far

	mu     sync.Mutex // guards the fields below
	byName map[string]site
	byAddr map[netip.Addr]site
}

func newCampus(seed uint64, l layout) *campus {
	c := &campus{layout: l, rand: rand.New(rand.NewPCG(seed, layoutStream+1)), byName: map[string]site{}, byAddr: map[netip.Addr]site{}}

	for i := range l.Hosts {
		zone := ""
		if l.Zones > 0 {
			zone = fmt.Sprint("z", i%l.Zones+1)
		}

		c.hosts = append(c.hosts, c.newHost(zone))
	}

	return c
}

func (c *campus) newHost(zone string) site {
	c.named++

	return site{zone: zone, host: fmt.Sprint("h", c.named)}
}

func (c *campus) siteOf(machine string) site {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.byName[machine]
}

func (c *campus) siteAt(addr netip.Addr) site {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.byAddr[addr]
}

// domain returns the zone of a site if the other zones can have a majority, and otherwise its host.
func (c *campus) domain(s site) site {
	if c.Zones >= 3 {
		s.host = ""
	}

	return s
}

// spans reports whether a group runs in as many failure domains as the layout requires.
func (c *campus) spans(group []*machine) bool {
	domains := map[site]bool{}
	for _, m := range group {
		domains[c.domain(m.site)] = true
	}

	return len(domains) >= c.Spans
}

// choose returns a host with room for another machine. Until its peers span enough domains, the host is in a further one.
func (c *campus) choose(peers, machines []*machine) site {
	peers = slices.DeleteFunc(slices.Clone(peers), func(m *machine) bool { return !m.enabled })
	suitable := slices.DeleteFunc(slices.Clone(c.hosts), func(s site) bool {
		return !c.spans(peers) && slices.ContainsFunc(peers, func(m *machine) bool { return c.domain(m.site) == c.domain(s) })
	})
	free := slices.DeleteFunc(slices.Clone(suitable), func(s site) bool { return len(within(s, machines)) >= hostCapacity })

	if len(free) > 0 {
		return pick(c.rand, free...)
	}

	added := c.newHost(pick(c.rand, suitable...).zone)
	c.hosts = append(c.hosts, added)

	return added
}

// replace puts new hosts in place of a dead host or zone.
func (c *campus) replace(dead site) {
	for i, s := range c.hosts {
		switch {
		case dead.sharesHost(s):
			c.hosts[i] = c.newHost(s.zone)
		case dead.contains(s):
			c.hosts[i] = c.newHost(s.zone + "b")
		}
	}
}

func within(s site, machines []*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(machines), func(m *machine) bool { return !s.contains(m.site) })
}

// locate gives a new machine its site.
func (w *world) locate(m *machine, peers []*machine) {
	c, host := w.campus, w.networkHost(m)
	m.site = site{host: m.name}

	if c.Hosts > 0 {
		m.site = c.choose(peers, w.machines)
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.byName[m.name], c.byAddr[netip.MustParseAddr(host.IP())] = m.site, m.site
}

func (w *world) noteSites(group []*machine) {
	if w.Layout.Hosts == 0 {
		return
	}

	var sites []site
	for _, m := range group {
		sites = append(sites, m.site)
	}

	w.notef("%v run on %v", group, sites)
}

// setLayout tells a node where it runs. Simulated nodes have no boot ID.
func (w *world) setLayout(m *machine, cfg *node.Config) {
	if w.Layout.Hosts > 0 {
		cfg.Zone, cfg.Machine = m.site.zone, m.site.host
		cfg.Network = testcluster.Observed{Network: cfg.Network, Observe: w.spread.observe}
	}

	if w.Layout.Balances {
		cfg.BalanceAfter = balanceAfter
	}
}

// sick reports whether a machine is, or was, on the sick host or in the sick zone.
func (w *world) sick(machine string) bool {
	victim := w.victim.Load()

	return victim != nil && victim.contains(w.campus.siteOf(machine))
}

// withNeighbors mostly extends a fault of one machine to its whole host or zone. That machine stays the first.
func (w *world) withNeighbors(victims []*machine) []*machine {
	if len(victims) != 1 || w.Layout.Hosts == 0 || chance(w.campus.rand, 25) {
		return victims
	}

	domain := victims[0].site
	if domain.zone != "" && chance(w.campus.rand, 50) {
		domain.host = ""
	}

	return slices.Concat(victims, without(within(domain, w.machines), victims...))
}

// withLayout puts the nodes of most seeds of the swarm on shared hosts. Some steps that only serve or restart then add and remove nodes.
func withLayout(p plan) plan {
	r := rand.New(rand.NewPCG(p.seed, layoutStream))
	if slices.Contains(flatSeeds, p.seed) || chance(r, 25) {
		return p
	}

	p.Layout = layout{Hosts: pick(r, 1, 2, 2, 3, 3, 3, 4), Spans: pick(r, 0, 2, 3)}
	p.Layout.Zones = min(pick(r, 0, 0, 2, 3), p.Layout.Hosts)
	p.Layout.Spans = min(p.Layout.Spans, p.Layout.Hosts)

	for i := range p.steps {
		if s := &p.steps[i]; slices.Contains([]string{"serve", "restart", "drain"}, s.name) && chance(r, 60) {
			s.action, p.Layout.Balances = action{name: "resize", run: (*world).resize}, true
			p.Shards = 6 // with fewer, a new node may get none
		}
	}

	return p
}

// resize adds nodes, lets the cluster balance its shards, and retires as many nodes.
func (w *world) resize() {
	added := w.provision(pick(w.rand, 1, 1, 2), w.release)
	w.mayStrike(3)
	w.awaitReady(added...)
	w.sleep(balanceAfter)
	w.mayStrike(2)
	w.sleep(2 * time.Second)
	w.mayStrike(1)
	w.retire(w.victims(w.rand, len(added))...)
}
