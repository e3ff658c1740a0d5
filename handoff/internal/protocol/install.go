package protocol

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
)

// An origin is where the state of an incoming process comes from.
type origin uint8

const (
	fromDirectory  origin = iota // the replica's inactive processes; the state stays in the host or the store
	fromCheckpoint               // an earlier incarnation of this node
	fromLoad                     // the store, after the last owner may have crashed
	fromFetch                    // the store, when a passive process is needed again
	fromPeer                     // the other end of a session
)

// An incoming is a process on its way into a replica.
type incoming struct {
	addr   segue.Address
	from   origin
	state  record.Sealed // with the version, even if it has no bytes
	table  record.Table  // the reply table; for fromCheckpoint, it is read from state instead
	exists bool          // the process has a state; for fromCheckpoint and fromLoad, this is read from state instead
	disk   diskFlags
	idle   time.Duration
}

func (s *Stored) incoming(from origin) *incoming {
	in := &incoming{addr: s.Process, from: from, state: s.Record, table: s.Table, disk: onDisk, idle: s.Idle}
	if s.Trim {
		in.disk |= chained
	}

	return in
}

func (in *incoming) entry(mode Mode) *process {
	return &process{addr: in.addr, mode: mode, ver: in.state.Ver, table: in.table, exists: in.exists, disk: in.disk}
}

// install is the only way into a replica for a process that existed before. It makes the entry and
// passes the state to the host, unless this node only mirrors it.
func (r *Replica) install(in *incoming, now int64, out *Effects) *process {
	r.probeInstall(in.from)

	var p *process

	check := false

	switch in.from {
	case fromFetch:
		p = r.procs[in.addr]
		check = r.checking(p)
		p.endPassive(in.table, r.cfg.Limits(p.addr.Kind))
	case fromDirectory:
		p = r.put(in.entry(r.role.mode()))
	case fromCheckpoint, fromLoad, fromPeer:
		p = r.enlist(in.entry(r.role.mode()))
	}

	undelivered := false
	if in.from == fromCheckpoint || in.from == fromLoad {
		undelivered = r.readCondition(p, in, now)
	}

	switch {
	case in.from == fromDirectory:
		p.confirmed = p.ver
	case in.from == fromPeer && p.mode == Mirror:
		p.stored = new(in.state)
		p.stored.Opened = nil // keep only the bytes: a mirror rarely needs the decoded record, which doubles the memory
	case in.from == fromPeer:
		p.flip, p.bytes = in.state.Hash, uint32(len(in.state.Bytes))
		r.activate(p, &in.state, false, out)
		(*out)[len(*out)-1].Idle = in.idle
	case check:
		r.activate(p, cmp.Or(p.stored, &in.state), false, out)
		p.stored = nil
	case p.mode == Mirror:
	case p.stored != nil: // a record received from the node that last ran p, newer than the fetched one
		out.add(Effect{Kind: EffectRestore, Process: p.addr, Record: *p.stored})
		p.stored = nil
	case p.exists:
		out.add(Effect{
			Kind:    EffectRestore,
			Process: p.addr,
			Record:  in.state,
			Died:    in.from == fromLoad,
			Loaded:  in.from == fromFetch,
			Idle:    in.idle,
		})
	case undelivered:
		p.stored = new(in.state)
		r.activateCopy(p, false, out)
	}

	return p
}

// readCondition derives the flags of p from its record. It reports whether the record has
// undelivered messages, which outlive a lost state.
func (r *Replica) readCondition(p *process, in *incoming, now int64) (undelivered bool) {
	if in.state.Bytes == nil {
		p.lost = true

		return false
	}

	opened, table, err := in.state.Open(now)
	if err != nil {
		p.broken = err.Error()
	}

	if in.from == fromCheckpoint {
		p.table = table
	}

	r.setExists(p, opened.Exists() || opened.Poisoned())
	p.lost = opened.Codec == record.CodecLost && !p.exists

	return record.HasMessages(&opened)
}

// endPassive gives a passive process its stored reply table, plus the entries that were added while it was
// passive.
func (p *process) endPassive(stored record.Table, l *record.Limits) {
	if p.disk&remembers != 0 {
		p.table.Resume(stored, l)
	}

	p.disk &^= passive | remembers
}

// find returns the entry of a process, and first creates it if the process is inactive in the directory. It
// returns nil if the process is not known here.
func (r *Replica) find(addr segue.Address) *process {
	if p := r.procs[addr]; p != nil {
		return p
	}

	e, ok := r.dir.Take(addr)
	if !ok {
		return nil
	}

	return r.expand(addr, e)
}

// expand installs a process that has left the directory.
func (r *Replica) expand(addr segue.Address, e inactive) *process {
	in := incoming{addr: addr, state: record.Sealed{Ver: e.ver}, exists: true, disk: onDisk}

	switch e.form { //nolint:exhaustive // formCompacted needs no extra step, and allForms is only a mask
	case formPacked:
		return r.unpack(&in, e.ref)
	case formPassive:
		in.disk |= passive

		if e.chained {
			in.disk |= chained
		}

		if r.needsTable(addr, e.passiveEntry) {
			in.disk |= remembers
			in.table.Suspend(time.Duration(r.passive.now - e.since()))
		}
	}

	p := r.install(&in, 0, nil)
	if e.form == formPassive && r.source.rostered {
		p.cutOverPassive()
	}

	return p
}

// unpack installs a member of a block, and passes its contents to the host.
func (r *Replica) unpack(in *incoming, ref packedRef) *process {
	m := ref.member()
	table, tableErr := record.DecodeTable(m.Table, ref.block.at)
	c, extrasErr := m.Contents()

	in.addr.Key = strings.Clone(in.addr.Key) // the key may point into a request's buffer
	in.table, in.disk = table, ref.disk

	p := r.install(in, 0, nil)
	p.flip = ref.block.hash

	if err := errors.Join(tableErr, extrasErr); err != nil { // not expected: Arrival.Check validated both
		p.broken = err.Error()
	}

	c.Value = ref.block.members[ref.index].value
	c.Arrived = ref.block.at
	c.Mirrored = p.mode == Mirror
	r.cfg.Unpack(r.cfg.Shard, p.addr, c)

	return p
}

// expandAll installs the inactive processes in the given forms.
func (r *Replica) expandAll(forms form) {
	for addr, e := range r.dir.All(forms) {
		r.expand(addr, e)
	}

	r.dir.Clear(forms)
}

// activate has the host make a process from a record.
func (r *Replica) activate(p *process, state *record.Sealed, died bool, out *Effects) {
	r.begin(p, workActivate)
	out.add(Effect{Kind: EffectActivate, Process: p.addr, Turn: p.turn, Ver: p.ver, Record: *state, Died: died})
}

// activateCopy activates the copy that this node has of a process that ran elsewhere.
func (r *Replica) activateCopy(p *process, died bool, out *Effects) {
	state := p.newest()
	if p.stored != nil {
		p.flip = sha256.Sum256(state.Bytes)
	}

	p.merged, p.stored = false, nil
	r.activate(p, &state, died, out)
}
