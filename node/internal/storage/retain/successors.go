package retain

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/shardstate"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// askTimeout limits the wait for the other nodes' evidence and lists.
const askTimeout = 3 * time.Second

// Successors describes the copies that the present owners have, by home shard.
type Successors map[segue.ShardID]disposal.Successor

// Logged returns the table's evidence about a shard's present copy. It assumes that the copy of a serving owner is admitted.
func Logged(t *ownership.Table, id segue.ShardID) disposal.Successor {
	s := t.At(id)
	if s == nil {
		return disposal.Successor{}
	}

	losses := t.LossesOf(id)

	return disposal.Successor{
		Admitted: t.Serves(s.Owner, s.OwnerInc),
		Durable:  t.Members[s.Owner].Storage != ownership.StorageNone,
		Lossy:    losses.Unaccepted,
		Accepted: losses.Accepted,
		Lost:     lastLoss(t, id),
		Index:    t.Index,
	}
}

// Ahead reports whether a shard has resumed without writes that a stored copy has. They may have been acknowledged,
// if it resumed from a disk that was restored from a snapshot.
func Ahead(t *ownership.Table, id segue.ShardID, held disposal.Copy, at coverage.Position) bool {
	for inc, resumed := range notes.Resumed.All(t) {
		earlier := max(held.Since, uint64(at.Epoch)) < uint64(inc)

		if from, listed := resumed[id]; listed && earlier && coverage.Position(from).Compare(at) < 0 {
			return true
		}
	}

	return false
}

// lastLoss returns a Raft index by which all losses of a shard were recorded, or 0.
func lastLoss(t *ownership.Table, id segue.ShardID) uint64 {
	if shardstate.WentBack(t, id) { // a copy may state an index of the lost branch of the log, which cannot be compared
		return 0
	}

	for i := range slices.Backward(t.Losses) {
		// A full history may have dropped records, which precede its first.
		if l := &t.Losses[i]; l.Shard == id || (i == 0 && len(t.Losses) >= ownership.MaxLosses) {
			return l.Index
		}
	}

	return 0
}

// A Claim says that a shard or quarantined process is admitted, as the asking node sees it. It is part of the wire
// format.
type Claim struct {
	Shard    segue.ShardID `msgpack:"s"`
	Home     segue.ShardID `msgpack:"h"`
	Epoch    segue.Epoch   `msgpack:"e"`
	Accepted uint64        `msgpack:"a"`
	// Lost is set if the shard has unaccepted losses, and says that the log had all of them by this index.
	Lost uint64 `msgpack:"x,omitempty"`
	// WriteEpoch and Writes, if set, are a position up to which the shard has every write.
	WriteEpoch segue.Epoch `msgpack:"p,omitempty"`
	Writes     uint64      `msgpack:"w,omitempty"`
}

// Claims is the request and the response of [OpAdmitted]. It is part of the wire format.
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

			home := next[c.Home]
			if home.Lossy {
				c.Lost = home.Lost
			}

			if home.Admitted {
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
	confirmed, err := OpAdmitted.Ask(ctx, s.Peers, owner, &Claims{List: claims})
	if err != nil {
		return claims
	}

	return slices.DeleteFunc(claims, func(c Claim) bool { return slices.Contains(confirmed.List, c) })
}

// OpAdmitted is answered by [Service.ServeAdmitted].
const OpAdmitted = peer.Op[Claims, Claims](peer.MethodAdmitted)

// ServeAdmitted returns the claims that hold.
func (s *Service) ServeAdmitted(_ context.Context, q *Claims) (*Claims, error) {
	return &Claims{List: slices.DeleteFunc(q.List, func(c Claim) bool { return !s.holds(c) })}, nil
}

func (s *Service) holds(c Claim) (ok bool) {
	s.Cluster.Table(func(t *ownership.Table) { ok = t.At(c.Shard) != nil })

	if !ok || !s.Lifecycle.Moment().Lease {
		return false
	}

	s.Lifecycle.Driver().Inspect(c.Shard, func(r *handoff.Replica) {
		ok = r.Opened() && (c.Lost != 0 || r.Admitted()) && r.View().Epoch == c.Epoch && r.View().Accepted == c.Accepted

		if at := (coverage.Position{Epoch: c.WriteEpoch, Writes: c.Writes}); at.Known() {
			ok = ok && r.Includes(at)
		}
	})

	// The table is read last, because the replica forgets a loss once the table has it.
	s.Cluster.Table(func(t *ownership.Table) {
		home := Logged(t, c.Home)
		ok = ok && (!home.Lossy || (c.Lost != 0 && home.Lost <= c.Lost))
	})

	return ok
}
