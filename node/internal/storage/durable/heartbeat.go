package durable

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/store"
)

// A node keeps a shared store informed of what the next cluster must know before it takes that store over: that the node
// runs, which cookies it accepts, and which major versions lack consent. See [committer.checkVacant].

// heartbeatKey holds the signature of an incarnation, followed by a counter until the incarnation has stopped.
const heartbeatKey = "l"

// notAdopted stands in for the cookies in the identity key of a node that has not won the race for adoption.
const notAdopted = "-"

const (
	heartbeatEvery = time.Second
	signOffTimeout = time.Second
)

// heartbeatShard is apart from the shards that commits lock. Incarnations that share one overwrite each other's
// heartbeat, which at worst hides a clean stop.
func heartbeatShard(inc segue.Incarnation) segue.ShardID {
	return sharedPositionShard(inc) + positionShards
}

func (be *backend) heartbeat(value []byte) store.Batch {
	return store.Batch{Shard: heartbeatShard(be.Cluster.Inc()), Ops: []store.Op{store.Put([]byte(heartbeatKey), value)}}
}

// putIdentity records the IDs of this node's cookies in the adopter's identity key.
func (be *backend) putIdentity() store.Op {
	cookies := []string{notAdopted}
	if notes.StoreAdopter.Current(be.Cluster).Value == be.adoptedAs { // the key of a node that loses the race for adoption is never updated
		cookies = be.Cluster.CookieIDs()
	}

	return store.Put(identityKey(be.binding.ID, be.adoptedAs), []byte(strings.Join(cookies, " ")))
}

// facts returns the writes to metaShard that the next cluster reads. This cluster's cookies replace those of its predecessor,
// which may have been retired since.
func (be *backend) facts() []store.Op {
	ops := []store.Op{be.putIdentity()}
	if string(ops[0].Value) != notAdopted {
		ops = append(ops, deleteOtherIdentities(be.binding.ID)...)
	}

	return be.appendUnconsented(ops)
}

// beat writes heartbeats, and the facts that have changed, until ctx is done.
func (be *backend) beat(ctx context.Context) {
	var written []store.Op

	for count, wait := uint64(0), time.Duration(0); clock.Pause(ctx, wait); count, wait = count+1, heartbeatEvery {
		batches := []store.Batch{be.heartbeat(binary.BigEndian.AppendUint64(be.signature(), count))}

		facts := be.facts()
		if !slices.EqualFunc(facts, written, func(a, b store.Op) bool { return bytes.Equal(a.Value, b.Value) }) {
			batches = append(batches, store.Batch{Shard: metaShard, Ops: facts})
		}

		if be.writeWithin(ctx, stallAfter, batches) {
			written = facts
		}
	}
}

// startHeartbeat runs [backend.beat] on a shared store. The returned function ends it and records the stop, so that the next
// cluster need not wait for the heartbeats to cease.
func (be *backend) startHeartbeat(ctx context.Context) (signOff func()) {
	if !be.shared() {
		return func() {}
	}

	beating, stop := context.WithCancel(ctx)
	stopped := make(chan struct{})

	go func() {
		defer close(stopped)
		be.beat(beating)
	}()

	return func() {
		stop()
		<-stopped

		if be.Fault() == nil {
			be.writeWithin(ctx, signOffTimeout, []store.Batch{be.heartbeat(be.signature())})
		}
	}
}

// writeWithin makes one attempt at a write, and reports whether it succeeded. Commits and probes report the store's faults.
func (be *backend) writeWithin(ctx context.Context, timeout time.Duration, batches []store.Batch) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	err := be.Store.Write(ctx, batches)
	if err != nil {
		be.Log.DebugContext(ctx, "failed to write a heartbeat to the store", "err", err)
	}

	return err == nil
}
