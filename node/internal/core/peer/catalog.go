package peer

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/wake"
)

// ExtCatalog is the entry of a node's introduction with its [Catalog].
const ExtCatalog = "messages"

// ExtOptions is the entry of a node's introduction with the options of its kinds.
const ExtOptions = "options"

// greetInterval is the timeout of a round of connection attempts, and the pause after it.
const greetInterval = time.Second

// A Catalog lists the messages of a release. It includes messages without content, which have no schema and hence
// no manifest. It is part of the wire format.
type Catalog struct {
	Release string `msgpack:"r"`
	// Heads has the version of each message by [MessageName], 0 for one without content.
	Heads map[string]schema.Version `msgpack:"h"`
	// Options has an entry for each kind. It is sent as [ExtOptions], because a request that has a catalog is decoded strictly.
	Options map[string]kind.Options `msgpack:"-"`
}

// MessageName qualifies a message with its kind. That is also the name of its schema.
func MessageName(kindName, message string) string { return kindName + "." + message }

// A support says whether a node can run a message.
type support uint8

const (
	unknown support = iota
	missing
	defined
)

// Catalogs knows which messages the members define. Its methods never wait for the network.
type Catalogs struct {
	Cluster *cluster.Cluster
	Peers   *Client

	own      Catalog
	outdated chan struct{} // signals Run that a member's catalog is missing

	mu     sync.Mutex               // guards others
	others map[segue.NodeID]Catalog // zero if it is unreadable
}

// NewCatalogs returns the catalogs of a node.
func NewCatalogs(own Catalog, peers *Client) *Catalogs {
	return &Catalogs{Cluster: peers.Cluster, Peers: peers, own: own, outdated: make(chan struct{}, 1), others: map[segue.NodeID]Catalog{}}
}

// Own returns this node's catalog.
func (c *Catalogs) Own() *Catalog { return &c.own }

// Encode returns the catalog as an [ExtCatalog].
func (c *Catalog) Encode() []byte {
	b, _ := wire.Marshal(c) // cannot fail: a catalog holds only names and numbers

	return b
}

// Introduced records the catalog of a peer, or forgets one that has left.
func (c *Catalogs) Introduced(id segue.NodeID, entries map[string][]byte) {
	var catalog Catalog
	if wire.UnmarshalOpen(entries[ExtCatalog], &catalog, codec.Limits()) != nil {
		catalog = Catalog{}
	}

	_ = wire.UnmarshalOpen(entries[ExtOptions], &catalog.Options, codec.Limits()) // after an error they stay unknown

	c.mu.Lock()
	defer c.mu.Unlock()

	if entries == nil {
		delete(c.others, id)
	} else {
		c.others[id] = catalog
	}
}

// Differs reports whether a peer is known to have other messages than this node.
func (c *Catalogs) Differs(id segue.NodeID) bool {
	other := c.of(id)

	return other.Release != "" && !maps.Equal(other.Heads, c.own.Heads)
}

// Everywhere reports whether every member that can own shards is known to run this release's version of a message.
func (c *Catalogs) Everywhere(name string) bool {
	return !slices.ContainsFunc(c.survey(name, c.own.Heads[name]), func(s support) bool { return s != defined })
}

// Nowhere reports whether every member that can own shards is known to lack a version of a message.
func (c *Catalogs) Nowhere(name string, version schema.Version) bool {
	return !slices.ContainsFunc(c.survey(name, version), func(s support) bool { return s != missing })
}

func (c *Catalogs) survey(name string, version schema.Version) []support {
	list := []support{c.own.support(name, version)}

	for _, m := range c.hosts() {
		// The member may have restarted with another release since it sent its catalog.
		if catalog := c.of(m.Node); catalog.Release == m.Release {
			list = append(list, catalog.support(name, version))
		} else {
			list = append(list, unknown)

			wake.Signal(c.outdated)
		}
	}

	return list
}

func (c *Catalog) support(name string, version schema.Version) support {
	if head, ok := c.Heads[name]; ok && head >= version {
		return defined
	}

	return missing
}

// hosts returns the members of other releases that can own shards, now or after their restart.
func (c *Catalogs) hosts() (list []ownership.Member) {
	c.Cluster.Table(func(t *ownership.Table) {
		for id, m := range t.Members {
			if m.Hosting && m.Release != c.own.Release && (!m.Fenced || t.Awaited(id)) {
				list = append(list, m)
			}
		}
	})

	return list
}

// of returns the zero value if the catalog of a peer is unknown.
func (c *Catalogs) of(id segue.NodeID) Catalog {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.others[id]
}

// Run connects to the members of other releases whenever a lookup has found a catalog missing, until ctx is done.
// Peers send their catalogs when they connect.
func (c *Catalogs) Run(ctx context.Context) {
	for {
		select {
		case <-c.outdated:
		case <-ctx.Done():
			return
		}

		round, cancel := context.WithTimeout(ctx, greetInterval)
		// Errors are ignored: the next lookup that misses a catalog starts another round.
		_, _ = All(round, c.hosts(), func(ctx context.Context, _ int, m ownership.Member) (struct{}, error) {
			return struct{}{}, c.Cluster.Greet(ctx, m.Node)
		})

		cancel()
		clock.Pause(ctx, greetInterval)
	}
}
