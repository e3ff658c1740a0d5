package handoff

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
)

// sessionProcesses limits the processes of one session on a node that has passivation enabled, because moving
// processes occupy memory on both the source and the target. A shard with more gets a session of its own.
const sessionProcesses = 4_000

// The size of passive processes is unknown until they are read. The planner therefore reads sessionReads shards at a
// time, and adds no shard to a session for which it has read sessionBytes.
const (
	sessionReads = 2
	sessionBytes = 8 << 20
)

// A Fetch is a request to read passive processes from the store. See [protocol.Fetch].
type Fetch = protocol.Fetch

// A Candidate is a process that may leave memory. See [protocol.Candidate].
type Candidate = protocol.Candidate

// Passivate calls release, under the shard's lock, for each idle, stored process; release returns true if the host
// has dropped the state. Passivate returns how many processes left memory and how many remain. While the store
// fails writes, it may also fail to read processes back, so they leave only if urgent is set.
func (d *Driver) Passivate(shard segue.ShardID, urgent bool, release func(c *Candidate) bool) (left, resident int) {
	s := d.slots[shard]
	defer s.lock().Unlock()

	at := d.cfg.Moment()
	if !urgent {
		at.Fault = d.storageFault(s)
	}

	s.replica.ExtendRetention(at)

	return s.replica.Passivate(&s.barrier, at, release)
}

// Fetched reports the outcome of a [Fetch]. A whole shard may be reported in parts, the last one empty.
func (d *Driver) Fetched(f Fetch, list []Stored) {
	d.with(f.Shard, func(r *Replica, at Moment, out *Effects) { r.Fetched(f, list, at, out) })

	if len(list) == 0 {
		d.nudge()
	}
}

// FetchFailed reports that the store could not be read.
func (d *Driver) FetchFailed(f Fetch, why error) {
	d.with(f.Shard, func(r *Replica, _ Moment, out *Effects) { r.FetchFailed(f, why.Error(), out) })
}

// Passive returns the number of passive processes that this node owns or mirrors.
func (d *Driver) Passive() (n int) {
	for shard := range segue.ShardID(d.cfg.Shards) {
		d.Inspect(shard, func(r *Replica) { n += r.Passive() })
	}

	return n
}

// A sessionPlan collects the shards of the next session to one target.
type sessionPlan struct {
	shards    []segue.ShardID // shards that are ready to move
	selected  int             // counts the ready shards and those still being read from the store
	processes int
	reading   int  // shards that are being read
	bytes     int  // read so far
	full      bool // no further shard is considered
}

// add adds a shard if it fits. The caller holds the shard's lock.
func (p *sessionPlan) add(d *Driver, s *slot, key sessionKey) {
	about := Session{To: key.to, Bake: key.bake, Pair: key.pair || key.standby}

	// If the last read of the shard's passive processes failed, the shard counts against the session's limits only
	// once a read has succeeded. Otherwise it would keep other shards out.
	if s.replica.Unreadable() && !s.replica.Prefetch(about, d.cfg.Moment().Now) {
		return
	}

	n := 0
	if d.cfg.Storage != nil && d.cfg.Storage.Fetch != nil {
		n = s.replica.Entries()
	}

	p.full = p.full || p.selected >= d.cfg.ShardsPerSession || (p.selected > 0 && p.processes+n > sessionProcesses)
	if p.full {
		return
	}

	p.selected++
	p.processes += n

	if s.replica.Prefetch(about, d.cfg.Moment().Now) {
		p.shards = append(p.shards, s.shard)
	}

	bytes, reading := s.replica.Prefetched()
	if reading {
		p.reading++
	}

	p.bytes += bytes
	p.full = p.reading >= sessionReads || p.bytes >= sessionBytes
}
