package protocol

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// With storage, a write is synced at any later time, and checkDurable asks in every state what
// the cluster would recover if both nodes lost power now.

// maxShards are the home shard and one quarantined process.
const maxShards = 2

// stores is the storage of a world. With a shared store, both nodes use the first disk.
type stores struct {
	disks    [2]disk
	barriers [2][maxShards]Barrier
	owned    [2][maxShards]bool
	queued   [2][][]Write // by event
	loads    [2][]Write
	reads    [2]storeRead

	rewound bool    // the shared store went back to its first state
	untold  [2]bool // the node does not know that yet

	releasing bool // the current effects come from a barrier
}

type disk struct {
	marker Marker
	fences [maxShards]segue.Epoch
	chains [maxProcesses][][]byte

	coverage *coverage.Coverage
	ended    [maxProcesses]bool // the stored coverage of the quarantined process counts no process
}

func (s stores) clone() stores {
	for x := range 2 {
		s.queued[x], s.loads[x] = slices.Clip(s.queued[x]), slices.Clip(s.loads[x])

		for i := range s.barriers[x] {
			s.barriers[x][i] = s.barriers[x][i].clone()
		}
	}

	return s
}

func (b *Barrier) clone() Barrier {
	c := *b
	c.pending = slices.Clone(b.pending)
	c.last = maps.Clone(b.last)
	c.loose = slices.Clone(b.loose)
	c.ordered = slices.Clone(b.ordered)

	return c
}

func cloneStoredCopy(c storedCopy) storedCopy {
	c.writes = nil
	c.unstored = maps.Clone(c.unstored)
	c.saving = maps.Clone(c.saving)
	c.withheld = maps.Clone(c.withheld)
	for addr, list := range c.withheld {
		c.withheld[addr] = slices.Clip(list)
	}

	return c
}

// storageOf returns the type of a node's store.
func (p *plan) storageOf(x int) ownership.Storage {
	if x == nodeB {
		return cmp.Or(p.storageOfB, p.storage)
	}

	return p.storage
}

func (p *plan) store(x int) *Storage {
	if p.storage == ownership.StorageNone {
		return nil
	}

	var fetch func(Fetch)
	if p.passivates {
		fetch = func(Fetch) {} // see pendingFetches
	}

	differs := p.storageOf(nodeA) != p.storageOf(nodeB)

	return &Storage{
		Shared: p.storageOf(x) == ownership.StorageShared, Durability: func(string) Durability { return Sync },
		Stores: func(view.Peer) bool { return !differs }, Differs: func(view.Peer) bool { return differs },
		Inherits:   func(view.Peer, string) bool { return !p.converts },
		Downgrades: func(view.Peer, string) bool { return p.converts }, Fetch: fetch, Covers: p.covers,
		KeepsPassive: func(view.Peer, string) bool {
			return !p.converts && (!differs || p.sabotage == "a shard is in memory before it moves")
		},
	}
}

func (w *world) disk(x int) *disk {
	if w.plan.storage == ownership.StorageShared && w.plan.storageOf(nodeB) == ownership.StorageShared {
		x = 0
	}

	return &w.stores.disks[x]
}

// seedStore stores the initial processes of A.
func (w *world) seedStore() {
	r, d := w.rep[nodeA], w.disk(nodeA)
	r.disk.writes = nil
	r.disk.loading = 0
	r.admission = admission{}
	r.disk.complete = true
	d.marker = MarkerComplete
	d.fences[0] = r.view.Epoch
	w.stores.owned[nodeA][0] = true

	for i := range w.plan.processes {
		if p := r.procs[worldKinds[i]]; p != nil {
			p.disk, d.chains[i] = onDisk, [][]byte{record.EncodeEntry(new(encode(nil, 0)), 0, 0, nil, 0)}
		}
	}

	for _, write := range r.TakeWrites() {
		d.apply(&write)
	}
}

// persist queues the writes of an event and returns the effects that need not wait, as the driver does.
func (w *world) persist(x int, shard segue.ShardID, effects Effects) Effects {
	s, r := &w.stores, w.shard(x, shard)
	writes := slices.Clone(r.TakeWrites())

	s.barriers[x][shard].Issue(writes, 0, w.moment(x))
	s.barriers[x][shard].Hold(s.owned[x][shard], w.moment(x), &effects)

	s.owned[x][shard] = r.Owns()
	if len(writes) > 0 {
		s.queued[x] = append(s.queued[x], writes)
	}

	return effects
}

func (w *world) storeActions(x int, add adder) {
	w.passivationActions(x, add)
	w.rewindActions(x, add)

	// A database may still receive the transaction of a dead node.
	if len(w.stores.queued[x]) > 0 && (!w.dead[x] || w.plan.storageOf(x) == ownership.StorageShared) {
		add(false, func(w *world) bool { w.sync(x); return true }, "the next writes of %s are synced", nodeName(x))
	}

	if len(w.stores.loads[x]) > 0 && !w.dead[x] {
		add(false, func(w *world) bool { w.finishLoad(x); return true }, "%s has read the store", nodeName(x))
	}
}

// rewindActions: the shared store loses all writes, and each of its nodes learns that at some time.
func (w *world) rewindActions(x int, add adder) {
	if w.plan.storageOf(x) != ownership.StorageShared {
		return
	}

	if w.may("w") && (x == nodeA || w.disk(nodeA) != w.disk(nodeB)) {
		add(true, func(w *world) bool {
			w.faults++
			*w.disk(x) = disk{marker: MarkerComplete}
			w.stores.rewound = true
			w.stores.untold[x] = true
			w.stores.untold[1-x] = w.disk(x) == w.disk(1-x) && !w.breaks("the other node is told of a rewind")

			return true
		}, "the shared store GOES BACK in time")
	}

	// A node that begins a session after a rewind hears of it from the former owner.
	if (w.stores.untold[x] && !w.stores.untold[1-x]) || (w.stores.untold[x] && w.rep[x].Owns()) {
		add(false, func(w *world) bool {
			w.stores.untold[x] = false
			w.on(x, w.rep[x], (*Replica).Rewound)

			return true
		}, "%s learns of the rewind", nodeName(x))
	}
}

// repairing reports whether the owner x may still have work to do after a rewind.
func (w *world) repairing(x int) bool {
	s, r := &w.stores, w.rep[x]

	return s.rewound && (s.untold != [2]bool{} || len(s.queued[x]) > 0 || w.at[x]+1 < len(w.tables) || r.disk.rewound || !r.disk.complete)
}

func (w *world) sync(x int) {
	s, d := &w.stores, w.disk(x)
	writes := s.queued[x][0]
	s.queued[x] = s.queued[x][1:]

	shard := writes[0].Shard
	fenced := w.plan.storageOf(x) == ownership.StorageShared && writes[0].Epoch < d.fences[shard] && !w.breaks("the store refuses a stale token")

	for i := 0; i < len(writes) && !fenced; i++ {
		d.apply(&writes[i])

		if writes[i].Op == WriteLoad {
			s.loads[x] = append(s.loads[x], writes[i])
			d.fences[0] = max(d.fences[0], w.homeFence(&writes[i]))
		}
	}

	if w.dead[x] {
		s.queued[x] = nil

		return
	}

	var out Effects

	w.change(x)
	s.barriers[x][shard].Done(writes[len(writes)-1].Seq, fenced, &out)

	s.releasing = true
	w.carryOut(x, shard, out)
	s.releasing = false
}

// homeFence returns the epoch with which the load of a quarantined process fences the owner that
// quarantined it, if that one has ended. It is cluster.Lineage.HomeFence.
func (w *world) homeFence(load *Write) segue.Epoch {
	i := slices.IndexFunc(w.tables, func(t *ownership.Table) bool { return len(t.Quarantined) > 0 })
	if load.Shard == 0 || i < 0 {
		return 0
	}

	if home := &w.tables[i].Shards[0]; !w.top().Live(home.Owner, home.OwnerInc) {
		return home.Epoch + 1
	}

	return 0
}

func (d *disk) apply(w *Write) {
	d.fences[w.Shard] = max(d.fences[w.Shard], w.Epoch)
	i := slices.Index(worldKinds, w.Process)

	switch w.Op {
	case WriteSnapshot:
		var stale [][]byte
		if !w.Trim && len(d.chains[i]) > 1 {
			stale = d.chains[i][1:]
		}

		d.chains[i] = append([][]byte{w.Data}, stale...)
	case WriteUpdate:
		d.chains[i] = append(slices.Clip(d.chains[i]), w.Data)
	case WriteDelete:
		d.chains[i] = nil
	case WriteClear:
		for i := range d.chains {
			if !slices.Contains(w.Keep, worldKinds[i]) {
				d.chains[i] = nil
			}
		}

		d.marker, d.coverage = MarkerAbsent, nil
	case WriteIncomplete:
		d.marker = MarkerIncomplete
	case WriteComplete:
		d.marker = MarkerComplete
	case WriteCoverage:
		if i < 0 {
			d.coverage = w.Coverage
		} else {
			d.ended[i] = w.Coverage.Keys.Count == 0
		}
	case WritePiece, WriteUnsynced, WriteSettled, WriteClaim, WriteLoad:
	}
}

// read replays the chain of a process. It returns nil if there is none.
func (w *world) read(d *disk, i int) *record.Chain {
	if len(d.chains[i]) == 0 {
		return nil
	}

	c := &record.Chain{}
	for _, entry := range d.chains[i] {
		if err := c.Add(entry, &worldLimits); err != nil {
			w.fail("D2: the chain of process %d is broken: %v", i, err)
		}
	}

	if len(c.Records) == 0 {
		return nil
	}

	return c
}

func (w *world) finishLoad(x int) {
	load := w.stores.loads[x][0]
	w.stores.loads[x] = w.stores.loads[x][1:]
	l := Loaded{Turn: load.Turn, Marker: w.disk(x).marker, Processes: w.storedIn(w.disk(x), load.Process)}
	l.Rewound = load.From == peer(x)
	w.cover(&l, w.disk(x), load.Process, load.Keep)

	w.on(x, w.of(x, load.Process), func(r *Replica, at Moment, out *Effects) { r.Loaded(load.Process, &l, at, out) })
}

// storedIn reads one process, or all for the zero address.
func (w *world) storedIn(d *disk, only segue.Address) (list []Stored) {
	for i := range w.plan.processes {
		if c := w.read(d, i); c != nil && cmp.Or(only, worldKinds[i]) == worldKinds[i] {
			sealed := c.Records[0]
			sealed.Opened = &record.Record{Codec: record.CodecMsgpack}
			list = append(list, Stored{Process: worldKinds[i], Record: sealed, Table: c.Table(0), Trim: len(d.chains[i]) > 1, Dormant: w.plan.passivates})
		}
	}

	return list
}

// checkDurable is D1: the store of the owner that the log names has every acknowledged write,
// and remembers the requests that made them.
func (w *world) checkDurable() {
	t := w.top()

	for i := range w.plan.processes {
		owner, apart := t.Shards[0].Owner, false

		for _, q := range t.Quarantined {
			if q.Process == worldKinds[i].String() {
				owner, apart = q.Shard.Owner, true
			}
		}

		x := int(owner[0]) - 1
		c := w.read(w.disk(x), i)

		switch {
		case w.lost[i]:
			w.fail("D1: process %d was reported as lost", i)
		case w.repairing(x):
		case !apart && w.disk(x).marker != MarkerComplete:
			w.fail("D1: the owner %s would not find a complete copy", nodeName(x))
		case c == nil && w.unknown(i):
		case c == nil:
			w.fail("D1: the owner %s would not find process %d", nodeName(x), i)
		case !strings.HasPrefix(string(decode(c.Records[0])), w.acked[i]):
			w.fail("D1: the owner %s would find %q, but a client saw %q", nodeName(x), decode(c.Records[0]), w.acked[i])
		default:
			w.checkRemembered(c)
		}
	}
}

func (w *world) checkRemembered(c *record.Chain) {
	table := c.Table(0)

	for _, id := range decode(c.Records[0]) {
		client, n := int(id-'a')/8, int(id-'a')%8
		if verdict, _ := table.Admit(w.request(0, client, n), 0, &worldLimits); verdict != record.AdmitDuplicate && verdict != record.AdmitStale {
			w.fail("D3: %c is stored, and would run again", id)
		}
	}
}

// fence is what the leader does about a silent node. It first ends the handoffs of one that has
// its shards in a store that the other node cannot read.
func (w *world) fence(x int) {
	if w.plan.storage != ownership.StorageNone && w.disk(x) != w.disk(1-x) && !w.breaks("handoffs are aborted before their source is fenced") {
		for _, cmd := range w.top().AbortHandoffs(nodeID(x)) {
			w.commit(cmd)
		}
	}

	w.answerFor(x)
	w.commit(ownership.Fence{Node: nodeID(x), Inc: peer(x).Inc, Reason: "lease"})
}

// takeOver gives the shard of fenced node x to the other node, if it can read the store. Otherwise
// the shard waits for a restart, and the search ends.
func (w *world) takeOver(x int, id segue.ShardID) {
	if w.disk(x) != w.disk(1-x) || w.dead[1-x] || !w.top().Live(nodeID(1-x), peer(1-x).Inc) {
		w.gone = true

		return
	}

	w.commit(ownership.Reassign{Shard: ownership.ShardEpoch{Shard: id, Epoch: w.top().At(id).Epoch}, To: nodeID(1 - x), ToInc: peer(1 - x).Inc})
}
