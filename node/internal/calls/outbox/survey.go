package outbox

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

const (
	surveyInterval     = 25 * time.Second
	failuresPerWarning = 24      // failed surveys in a row between two warnings
	maxSurveyBytes     = 2 << 20 // limits the size of one node's list
)

// A Surveyor asks the owners of all shards which messages they can still resend. To detect duplicates, receivers
// keep the ID of a message until a complete survey no longer lists it.
type Surveyor struct {
	Cluster   *cluster.Cluster
	Host      *host.Host
	Lifecycle *lifecycle.State
	Peers     *peer.Client
	Log       *slog.Logger

	latest atomic.Pointer[handoff.Outboxes]
}

// These types are part of the wire format.
type (
	// SurveyRequest asks a node for its resendable messages.
	SurveyRequest struct{}
	// SurveyResponse lists them by receiver. The list is complete for Shards.
	SurveyResponse struct {
		Shards  []segue.ShardID               `msgpack:"s"`
		Pending map[string][]handoff.ClientID `msgpack:"p"`
	}
)

// Latest returns the result of the last complete survey.
func (s *Surveyor) Latest() *handoff.Outboxes {
	if latest := s.latest.Load(); latest != nil {
		return latest
	}

	return &handoff.Outboxes{At: math.MinInt64}
}

// Run surveys the cluster periodically while local processes keep IDs of received messages, until ctx is done.
func (s *Surveyor) Run(ctx context.Context) {
	for failures := 0; clock.Pause(ctx, surveyInterval); {
		if d := s.Lifecycle.Driver(); d == nil || !d.AwaitsOutboxes() {
			continue
		}

		outboxes, err := s.survey(ctx)
		if err == nil {
			s.latest.Store(outboxes)

			failures = 0

			continue
		}

		failures++
		if failures%failuresPerWarning == 0 {
			s.Log.WarnContext(ctx, "failed to survey the outboxes; message IDs do not expire and use more memory", "err", err)
		}
	}
}

func (s *Surveyor) survey(ctx context.Context) (*handoff.Outboxes, error) {
	result := &handoff.Outboxes{At: s.Lifecycle.Clock(), Pending: map[segue.Address][]handoff.ClientID{}}

	owned, err := s.owners()
	if err != nil {
		return nil, err
	}

	answers, err := peer.All(ctx, slices.Collect(maps.Keys(owned)),
		func(ctx context.Context, _ int, owner segue.NodeID) (*SurveyResponse, error) {
			return s.ask(ctx, owner, owned[owner])
		})
	if err != nil {
		return nil, err
	}

	for _, a := range answers {
		for receiver, ids := range a.Pending {
			addr, _ := segue.ParseAddress(receiver) // an invalid address has received nothing
			result.Pending[addr] = append(result.Pending[addr], ids...)
		}
	}

	return result, nil
}

// owners returns the shards by owner, or an error if an owner is absent.
func (s *Surveyor) owners() (owned map[segue.NodeID][]segue.ShardID, err error) {
	owned = map[segue.NodeID][]segue.ShardID{}

	s.Cluster.Table(func(t *ownership.Table) {
		for id, shard := range t.All() {
			switch {
			case shard.Owner.IsZero():
			case t.Serves(shard.Owner, shard.OwnerInc):
				owned[shard.Owner] = append(owned[shard.Owner], id)
			default:
				err = fmt.Errorf("the owner of shard %d is absent", id)
			}
		}
	})

	return owned, err
}

// ask returns the messages of an owner, or an error unless they are complete for its shards.
func (s *Surveyor) ask(ctx context.Context, owner segue.NodeID, shards []segue.ShardID) (*SurveyResponse, error) {
	a, err := OpOutboxes.Ask(ctx, s.Peers, owner, &SurveyRequest{})
	if err != nil {
		return nil, err
	}

	for _, id := range shards {
		if _, listed := slices.BinarySearch(a.Shards, id); !listed {
			return nil, fmt.Errorf("shard %d is moving, loading or cannot be stored on %s", id, s.Peers.NameOf(owner))
		}
	}

	return a, nil
}

// OpOutboxes is answered by [Surveyor.Serve].
const OpOutboxes = peer.Op[SurveyRequest, SurveyResponse](peer.MethodOutboxes)

// Serve answers a [SurveyRequest].
func (s *Surveyor) Serve(context.Context, *SurveyRequest) (*SurveyResponse, error) {
	d := s.Lifecycle.Driver()
	a, size := &SurveyResponse{Shards: d.OutboxShards(), Pending: map[string][]handoff.ClientID{}}, 0

	add := func(receiver string, id handoff.ClientID) {
		size += len(receiver) + len(id)
		if size <= maxSurveyBytes {
			a.Pending[receiver] = append(a.Pending[receiver], id)
		}
	}

	complete := s.Host.Resendable(add)

	// List dead letters too: one may have reached its receiver after all, and an operator's retry reuses its ID.
	for _, encoded := range s.Host.DeadLetters.All() {
		letters, _ := image.DecodeDeadLetters(encoded) // undecodable ones cannot be retried
		for i := range letters {
			add(letters[i].To, letters[i].ID)
		}
	}

	switch {
	case size > maxSurveyBytes:
		return nil, fmt.Errorf("too many undelivered messages and dead letters to list: %w", segue.ErrTooLarge)
	case !complete || !slices.Equal(a.Shards, d.OutboxShards()):
		return nil, fmt.Errorf("processes are arriving or leaving: %w", segue.ErrRetry)
	}

	return a, nil
}
