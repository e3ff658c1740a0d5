package host

import (
	"log/slog"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/parking"
	"github.com/segue-cluster/segue/node/internal/core/pending"
)

// Config holds the parts that a host shares with the other components of its node.
type Config struct {
	Kinds    kind.Set
	Registry *schema.Registry
	Images   *image.Codec
	Pending  *pending.Table
	Offers   *bulk.Offers
	Parked   *parking.Registry
	Clock    clock.Clock
	Log      *slog.Logger

	MirrorEmpty bool // shards need a mirror before their first process
}

// Standalone returns the configuration of a host that belongs to no node.
func Standalone(kinds []*kind.Kind, registry *schema.Registry, now clock.Clock, log *slog.Logger) Config {
	set := kind.NewSet(kinds)

	return Config{
		Kinds: set, Registry: registry, Images: &image.Codec{Kinds: set.ImageKinds(), Now: now, Time: clustertime.System},
		Pending: pending.NewTable(), Offers: &bulk.Offers{}, Parked: &parking.Registry{}, Clock: now, Log: log,
	}
}
