package host

import (
	"fmt"
	"math"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
)

// A node that stops may be the last one that can read a process. Others keep its record
// as it is, and pass it on, until there is a node that can. So it is made for that
// release, and not for theirs.

// extUnread is the entry of a record that a target is to keep even if it cannot
// read it.
const extUnread = "unread"

// What a record has for those who can read it, in entries that all others leave alone:
// the messages of its timers, which are empty beside it, and the pieces that belong
// before it. They are wire.
const (
	extTimers = "timers"
	extPieces = "pieces"
)

// opaquePeer stands for all nodes that keep a process without reading it, where the other
// end of a session is asked for.
func opaquePeer() handoff.Peer { return handoff.Peer{Inc: math.MaxUint64} }

// pack puts what keepers must leave alone into entries of a record.
func pack(r *handoff.Record, pieces [][]byte) error {
	bodies := make(map[string]handoff.Body, len(r.Timers))
	for i := range r.Timers {
		bodies[r.Timers[i].ID], r.Timers[i].Body = r.Timers[i].Body, handoff.Body{}
	}

	entries := map[string]any{extTimers: bodies, extPieces: pieces}
	if _, packed := r.Ext[extTimers]; packed {
		delete(entries, extTimers)
	}

	for name, v := range entries {
		b, err := wire.AppendState(nil, v)
		if err != nil {
			return fmt.Errorf("its %s: %w", name, err)
		}

		r.Ext = marked(r.Ext, name, "")
		r.Ext[name] = b
	}

	return nil
}

// unpack decodes an entry that [pack] made, if the record has it.
func unpack(r *handoff.Record, name string, v any) error {
	b, ok := r.Ext[name]
	if !ok {
		return nil
	}

	if err := wire.UnmarshalShared(b, v, wire.TransferLimits()); err != nil {
		return fmt.Errorf("its %s: %w", name, err)
	}

	return nil
}

// unpackTimers gives the timers of a process their messages back, if it was kept. It
// changes nothing if this release cannot read one: it cannot have the process then.
func (p *process) unpackTimers(r *handoff.Record) error {
	if _, kept := r.Ext[extTimers]; !kept {
		return nil // nearly always: the map below would be memory for each process that moves
	}

	var bodies map[string]handoff.Body
	if err := unpack(r, extTimers, &bodies); err != nil || bodies == nil {
		return err
	}

	for id, b := range bodies {
		if m := p.kind.Handlers[b.Name]; m != nil && m.Message != nil && schema.Version(b.Version) > m.Message.Head() {
			return fmt.Errorf("its timer %q: message %q has version %d, but this release supports up to %d: %w",
				id, b.Name, b.Version, m.Message.Head(), segue.ErrUnsupported)
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	for id, b := range bodies {
		if t := p.timers[id]; t != nil {
			t.body = b
		}
	}

	delete(r.Ext, extTimers)
	delete(r.Ext, extPieces)
	p.kept = true

	return nil
}
