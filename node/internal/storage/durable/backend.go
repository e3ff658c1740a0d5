package durable

import (
	"log/slog"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/internal/store/diskstore"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/storage/retain"
	"github.com/segue-cluster/segue/store"
)

// Config holds the dependencies of a [Writer].
type Config struct {
	Store      store.Store
	Reserve    *Reserve
	Policy     *Policy
	Peers      *Peers
	Cluster    *cluster.Cluster
	Host       *host.Host
	Kinds      map[string]*kind.Kind // by name, without aliases
	Images     *image.Codec
	Lifecycle  *lifecycle.State
	Retainer   *retain.Service
	Token      func(view.Token) segue.Token
	Committed  func(took time.Duration, bytes int) // observes each commit
	Repaired   func(source string)                 // counts a repair of damage
	Requests   *peer.Client
	Offers     *bulk.Offers
	Fatal      func(error)
	Log        *slog.Logger
	DataDir    string // may be empty
	FenceEarly bool   // the node may allow the leader to fence it as soon as its lease expires

	// FetchPassive is [Fetcher.Fetch], or nil if every process stays in memory.
	FetchPassive func(handoff.Fetch)
	Loads        *memlimit.LoadPacer // paces the loading of shards; set only if FetchPassive is
}

// A backend reads the store, and holds what all parts of a [Writer] know about it. It queues no write.
type backend struct {
	Config

	reads   chan struct{} // limits the concurrent loads
	awaited pendingReads
	health  health

	ready     chan struct{} // closed when the store is verified as the cluster's and the fields below are set
	binding   store.Cluster
	adoptedAs segue.Incarnation // the incarnation in the identity key of a shared store
	former    former
}

func newBackend(cfg Config) *backend {
	return &backend{
		Config: cfg, reads: make(chan struct{}, concurrentReads), ready: make(chan struct{}),
		health: health{unreadable: map[segue.ShardID]error{}, damaged: map[segue.Address]segue.ShardID{}},
	}
}

func (be *backend) shared() bool { return be.Policy.Storage == ownership.StorageShared }

func (be *backend) tokenOf(write *handoff.Write) segue.Token {
	if !be.shared() {
		return segue.Token{}
	}

	return be.Token(view.Token{Epoch: write.Epoch})
}

// file returns the store if it can be rebuilt, or nil.
func (be *backend) file() *diskstore.Store {
	file, _ := be.Store.(*diskstore.Store)

	return file
}
