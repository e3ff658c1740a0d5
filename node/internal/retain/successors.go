package retain

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/disposal"
	"github.com/segue-cluster/segue/node/internal/peer"
)

// askTimeout limits the wait for the other nodes' evidence and lists.
const askTimeout = 3 * time.Second

// Successors describes the copies that the present owners have, by home shard.
type Successors map[segue.ShardID]disposal.Successor

// Logged returns what the table shows of a shard's present copy. It takes a serving owner's copy for admitted.
func Logged(t *ownership.Table, id segue.ShardID) disposal.Successor {
	s := t.At(id)
	if s == nil {
		return disposal.Successor{}
	}

	losses := t.LossesOf(id)

	return disposal.Successor{
		Admitted: t.Serves(s.Owner, s.OwnerInc),
		Durable:  ownership.StorageOf(t.Members[s.Owner].Start) != ownership.StorageNone,
		Lossy:    losses.Unaccepted,
		Accepted: losses.Accepted,
	}
}

// A Claim says that a shard or quarantined process is admitted, as the asking node sees it. It is part of the wire
// format.
type Claim struct {
	Shard    segue.ShardID `msgpack:"s"`
	Home     segue.ShardID `msgpack:"h"`
	Epoch    segue.Epoch   `msgpack:"e"`
	Accepted uint64        `msgpack:"a"`
}

// Claims is the request and the response of [peer.MethodAdmitted]. It is part of the wire format.
type Claims struct {
	List []Claim `msgpack:"l"`
}

// Successors is like [Logged], but has the owners of the shards and of their quarantined processes confirm it.
func (s *Service) Successors(ctx context.Context, homes []segue.ShardID) Successors {
	next := Successors{}
	if len(homes) == 0 {
		return next
	}

	claims := map[segue.NodeID][]Claim{}

	s.Cluster.Table(func(t *ownership.Table) {
		for _, id := range homes {
			next[id] = Logged(t, id)
		}

		for id, row := range t.All() {
			c := Claim{Shard: id, Home: id, Epoch: row.Epoch}
			if q := t.Isolated(id); q != nil {
				c.Home = q.Home
			}

			if next[c.Home].Admitted {
				c.Accepted = max(row.Accepted, t.LossesOf(id).Accepted)
				claims[row.Owner] = append(claims[row.Owner], c)
			}
		}
	})

	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	denied, _ := peer.All(ctx, slices.Collect(maps.Keys(claims)), func(ctx context.Context, _ int, owner segue.NodeID) ([]Claim, error) {
		return s.denied(ctx, owner, claims[owner]), nil
	})

	for _, c := range slices.Concat(denied...) {
		successor := next[c.Home]
		successor.Admitted = false
		next[c.Home] = successor
	}

	return next
}

// denied returns the claims that an owner does not confirm.
func (s *Service) denied(ctx context.Context, owner segue.NodeID, claims []Claim) []Claim {
	confirmed, err := peer.Ask[Claims](ctx, s.Peers, owner, peer.MethodAdmitted, &Claims{List: claims})

	switch {
	case err == nil:
		return slices.DeleteFunc(claims, func(c Claim) bool { return slices.Contains(confirmed.List, c) })
	case errors.Is(err, segue.ErrUnsupported) && time.Since(s.opened) >= reportWait:
		return nil // a node older than Segue 0.5.0 cannot tell, so only the table counts
	}

	return claims
}

// ServeAdmitted returns the claims that hold.
func (s *Service) ServeAdmitted(_ context.Context, q *Claims) (*Claims, error) {
	return &Claims{List: slices.DeleteFunc(q.List, func(c Claim) bool { return !s.holds(c) })}, nil
}

func (s *Service) holds(c Claim) (ok bool) {
	s.Cluster.Table(func(t *ownership.Table) { ok = t.At(c.Shard) != nil && !Logged(t, c.Home).Lossy })

	if !ok || !s.Lifecycle.Moment().Lease {
		return false
	}

	s.Lifecycle.Driver().Inspect(c.Shard, func(r *handoff.Replica) {
		ok = r.Admitted() && r.View().Epoch == c.Epoch && r.View().Accepted == c.Accepted
	})

	return ok
}
