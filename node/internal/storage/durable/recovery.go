package durable

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/store"
)

const (
	offerTimeout  = time.Second // how long Offer, which is part of a lease renewal, waits for the store
	leftoverAfter = time.Minute // uptime after which a node deletes copies that other nodes have replaced
)

// former is what earlier incarnations of this node have stored. It is immutable once backend.ready is closed.
type former struct {
	incarnations []segue.Incarnation                 // earlier incarnations that used this store and may still own shards
	shards       map[segue.ShardID]segue.Incarnation // shards that this node can resume, with their owners
	mirrored     map[segue.ShardID]segue.Incarnation // shards that this node mirrored, with its incarnation at the time
	standings    map[segue.ShardID]coverage.Standing // for shards and mirrored; only in an embedded store
	since        time.Time
}

// Open checks the store. It fails if an embedded store belongs to another node, whose
// state this one would overwrite. A node with a broken store still joins, so that the other copies need not wait for it.
func (w *Writer) Open(ctx context.Context) error {
	if w.shared() {
		return nil
	}

	if err := w.checkOwner(ctx); !broken(err) {
		return err
	}

	return nil
}

func (be *backend) checkOwner(ctx context.Context) error {
	page, err := be.Store.Scan(ctx, metaShard, store.Query{Prefix: []byte{classNode}, Limit: 1, KeysOnly: true})
	if err != nil {
		return fmt.Errorf("store: %w", err)
	}

	if len(page.Records) > 0 && !slices.Equal(page.Records[0].Key, nodeKey(be.Cluster.ID())) {
		return fmt.Errorf("the store %v belongs to another node; restore that node's raft.db, or move the store away: %w",
			be.Store, store.ErrMismatch)
	}

	return nil
}

// start verifies the store, binds it to the cluster, and finds what earlier incarnations of this node have left in
// it. The table already shows that this incarnation has joined, so the earlier ones can gain no further shards.
func (c *committer) start(ctx context.Context) bool {
	joined := c.table()
	c.binding = store.Cluster{Name: joined.Cluster, ID: joined.ID, Shards: uint32(len(joined.Shards))}
	c.newlyRewound(joined) // ignore rewinds from before this incarnation

	for c.recordSavedPosition(ctx) != nil {
		if !clock.Pause(ctx, maxRetry) {
			return false
		}
	}

	ok := c.retryStore(ctx, 0, func(ctx context.Context) error {
		if err := c.enrol(ctx, joined); err != nil {
			c.vacancy.interrupt(err)

			return err
		}

		return errors.Join(c.survey(ctx, joined), c.surveyMirrored(ctx, joined), c.assess(ctx, joined), c.inheritUnconsented(ctx))
	}) && c.retryStore(ctx, 0, c.followPlacement)
	if ok {
		close(c.ready)
	}

	return ok
}

func (be *backend) verified() bool {
	select {
	case <-be.ready:
		return true
	default:
		return false
	}
}

// enrol verifies that the store is the cluster's, and then registers this incarnation in it with its first write.
func (c *committer) enrol(ctx context.Context, joined *ownership.Table) error {
	t := c.table()

	adoptedBy, err := c.verify(ctx, t)
	if err != nil {
		return err
	}

	storeOps := []store.Op{deleteHoled()}

	if c.shared() {
		generation, err := c.recordGeneration(ctx, t)
		if err != nil {
			return err
		}

		c.adoptedAs, storeOps = adoptedBy, []store.Op{generation}
	}

	if err := c.Store.Bind(ctx, c.binding); err != nil {
		return err
	}

	if err := c.dropStaleCoverage(ctx); err != nil {
		return err
	}

	registration, err := c.register(ctx, joined)
	if err != nil {
		return err
	}

	expired, err := c.expiredPositions(ctx, t)
	if err != nil {
		return err
	}

	c.enrolment = append([]store.Op{registration}, storeOps...)

	if err := c.Store.Write(ctx, []store.Batch{c.enrolling(), expired, c.advance(1, true)}); err != nil {
		return err
	}

	if adoptedBy == c.Cluster.Inc() && adopter(t) != adoptedBy {
		if err := c.adopt(ctx, t); err != nil {
			return err
		}
	}

	c.reached(1)

	if !c.shared() {
		return nil // see followPlacement
	}

	return c.recordOrigin(ctx, t)
}

// enrolling returns the writes that register this incarnation in the store.
func (c *committer) enrolling() store.Batch {
	b := store.Batch{Shard: metaShard, Ops: c.enrolment}
	if c.shared() {
		b.Ops = append(c.facts(), b.Ops...)
	}

	return b
}

// verify returns an error if the node must not use its store, and else the incarnation that adopted
// it, if it is shared.
func (c *committer) verify(ctx context.Context, t *ownership.Table) (segue.Incarnation, error) {
	if !c.shared() {
		return 0, cmp.Or(c.checkOwner(ctx), c.checkPresent(ctx, t))
	}

	adoptedBy, err := c.recognize(ctx, t)
	if err != nil {
		return 0, err
	}

	if err := c.checkCurrent(ctx, t); err != nil {
		return 0, err
	}

	return adoptedBy, c.checkVacant(ctx)
}

// register returns the change that adds this incarnation to those that have used the store. An incarnation that
// ran without the store is not among them, so its shards are never resumed from the store's stale records.
func (c *committer) register(ctx context.Context, t *ownership.Table) (store.Op, error) {
	key := nodeKey(c.Cluster.ID())

	stored, lost, err := c.registration(ctx)
	if err != nil {
		return store.Op{}, err
	}

	owners := map[segue.Incarnation]bool{}
	for _, s := range t.All() {
		owners[s.OwnerInc] = true
	}

	for _, inc := range c.mirroredBefore(t) {
		owners[inc] = true
	}

	for id, s := range t.All() {
		if lost && s.Owner == c.Cluster.ID() && c.Cluster.Lineage(id).Storage == ownership.StorageLocal &&
			!bytes.Contains(stored, binary.BigEndian.AppendUint64(nil, uint64(s.OwnerInc))) {
			stored = binary.BigEndian.AppendUint64(stored, uint64(s.OwnerInc)) // its position shows whether it has used this store
		}
	}

	value := binary.BigEndian.AppendUint64(nil, uint64(c.Cluster.Inc()))
	c.former = former{shards: map[segue.ShardID]segue.Incarnation{}, since: time.Now()}

	for ; len(stored) >= 8; stored = stored[8:] {
		if inc := segue.Incarnation(binary.BigEndian.Uint64(stored)); owners[inc] && inc != c.Cluster.Inc() {
			c.former.incarnations, value = append(c.former.incarnations, inc), append(value, stored[:8]...)
		}
	}

	return store.Put(key, value), nil
}

// registration returns the incarnations of this node that have used the store, and whether damage has destroyed that list.
func (be *backend) registration(ctx context.Context) (stored []byte, lost bool, err error) {
	stored, found, err := be.lookup(ctx, metaShard, string(nodeKey(be.Cluster.ID())))
	if found || err != nil {
		return stored, found && len(stored) == 0 && !be.shared(), err
	}

	lost, err = be.holed(ctx, metaShard)

	return nil, lost, err
}

// unregister removes a node that leaves without shards from a shared store, which would otherwise
// keep a key for every node that has ever run.
func (w *Writer) unregister(ctx context.Context) error {
	if !w.shared() || w.Fault() != nil {
		return nil
	}

	self := w.Cluster.ID()

	for _, s := range w.table().All() {
		if s.Owner == self || s.Assigned == self || s.Session.To == self {
			return nil
		}
	}

	//nolint:forbidigo // no state
	return w.Store.Write(ctx, []store.Batch{{Shard: metaShard, Ops: []store.Op{store.Delete(nodeKey(self))}}})
}

// survey finds the shards that this node can resume, and the copies that it no longer needs.
func (c *committer) survey(ctx context.Context, t *ownership.Table) error {
	for id, s := range t.All() {
		resumable := s.Owner == c.Cluster.ID() && slices.Contains(c.former.incarnations, s.OwnerInc)

		if !c.shared() {
			held, complete, err := c.holds(ctx, t, id)
			if err != nil {
				return err
			}

			if held && t.Isolated(id) == nil {
				c.leftovers[id] = true
			}

			resumable = resumable && complete
		}

		if resumable {
			c.former.shards[id] = s.OwnerInc
		}
	}

	return nil
}

// holds reports whether the embedded store has a copy of a shard, and whether it can be resumed.
func (c *committer) holds(ctx context.Context, t *ownership.Table, id segue.ShardID) (held, complete bool, err error) {
	q := t.Isolated(id)
	if q == nil {
		marker, damaged, err := c.marker(ctx, id)
		if damaged {
			c.scrub.suspect(id)
		}

		return marker != handoff.MarkerAbsent, marker == handoff.MarkerComplete || damaged, err
	}

	addr, _ := segue.ParseAddress(q.Process) // the table has checked it
	page, err := c.Store.Scan(ctx, q.Home, store.Query{Prefix: headKey(addr), Limit: 1, KeysOnly: true})

	return len(page.Records) > 0, len(page.Records) > 0, err
}

// current reports whether the store has the newest state of the shard or process that is to be loaded.
func (be *backend) current(load *handoff.Write) bool {
	if load.Process == (segue.Address{}) && be.mirrors(load.Shard, load.From.Inc) {
		return true
	}

	return be.shared() || (load.From.Inc != 0 && load.From == handoff.Peer{Node: be.Cluster.ID(), Inc: be.former.shards[load.Shard]})
}

// discardCopy appends the deletion of a stale copy of a shard or process, so that the load does not read it.
func discardCopy(ops []store.Op, load *handoff.Write) []store.Op {
	if load.Process == (segue.Address{}) {
		return clearShard(ops, load.Keep, load.Proof)
	}

	return appendOps(ops, &handoff.Write{Op: handoff.WriteDelete, Process: load.Process, Trim: true})
}

// Offer returns the stored shards of the oldest earlier incarnation that still owns some, and
// those that this node has as their former mirror. Of these it omits the doubtful ones, which it reports only in
// [Writer.Standings].
func (w *Writer) Offer(ctx context.Context) (oldest segue.Incarnation, shards []segue.ShardID) {
	owned := map[segue.ShardID]segue.Incarnation{}

	var mirrored map[segue.ShardID]segue.Incarnation

	w.Cluster.Table(func(t *ownership.Table) {
		mirrored = w.mirroredBefore(t)

		for id, s := range t.All() {
			if s.Owner == w.Cluster.ID() && s.OwnerInc != w.Cluster.Inc() {
				owned[id] = s.OwnerInc
			}
		}
	})

	if len(owned) == 0 && len(mirrored) == 0 {
		return 0, nil
	}

	select {
	case <-w.ready:
	case <-time.After(offerTimeout):
		if w.withdraws(owned) {
			return 0, nil
		}

		return cluster.KeptUnknown, nil
	case <-ctx.Done():
		return cluster.KeptUnknown, nil
	}

	for _, id := range slices.Sorted(maps.Keys(owned)) {
		switch inc := owned[id]; {
		case w.former.shards[id] != inc:
		case inc == oldest:
			shards = append(shards, id)
		case inc < oldest || oldest == 0:
			oldest, shards = inc, []segue.ShardID{id}
		}
	}

	for _, id := range slices.Sorted(maps.Keys(mirrored)) {
		if w.former.mirrored[id] == mirrored[id] && !w.former.standings[id].Doubtful {
			shards = append(shards, id)
		}
	}

	return oldest, shards
}

// withdraws reports whether the embedded store is broken beyond a rebuild, and another node has a copy of each of the shards.
// The node then offers none, so that those copies need not wait. Otherwise a shard could restart empty.
func (w *Writer) withdraws(owned map[segue.ShardID]segue.Incarnation) bool {
	if w.shared() || !errors.Is(w.Fault(), store.ErrDamaged) {
		return false
	}

	t := w.table()

	for id := range owned {
		m, member := t.Members[t.FormerMirrorOf(id)]
		if (!member || (m.Fenced && !t.Awaited(m.Node))) && t.At(id).Mirror.Session == 0 && !w.Cluster.Lineage(id).Unused {
			return false
		}
	}

	return true
}

// quarantined returns the quarantined processes of a shard, sorted.
func quarantined(t *ownership.Table, home segue.ShardID) (list []segue.Address) {
	for i := range t.Quarantined {
		if addr, err := segue.ParseAddress(t.Quarantined[i].Process); err == nil && t.Quarantined[i].Home == home {
			list = append(list, addr)
		}
	}

	slices.SortFunc(list, func(a, b segue.Address) int { return strings.Compare(a.String(), b.String()) })

	return list
}
