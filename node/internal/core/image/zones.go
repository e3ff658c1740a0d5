package image

import (
	"crypto/sha256"
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
)

// extZones names the entry that holds the time zones of a record whose times were converted to UTC, the only zone
// that Segue 0.1.0 reads. That applies to records for such a peer, parked records and checkpoints. Version 0.1.0
// passes the entry on, and each value that it left unchanged regains its zones. The entry is part of the wire
// format.
const extZones = "time-zones"

// OutboxMessage is the wire name of the query that lists an outbox. Its reply contains encoded messages, whose
// times must be rewritten too.
const OutboxMessage = "$outbox"

// A zoneKey identifies a value by its UTC encoding. Values that differ only in zones are numbered.
type zoneKey struct {
	Digest     [16]byte `msgpack:"d"`
	Occurrence int      `msgpack:"n"`
}

type occurrences map[[16]byte]int

func (o occurrences) next(utc []byte) zoneKey {
	sum := sha256.Sum256(utc)
	digest := [16]byte(sum[:])
	o[digest]++

	return zoneKey{digest, o[digest]}
}

// hasZones reports whether a record or its preceding chunks may contain a zoned time.
func hasZones(r *handoff.Record, chunks [][]byte) bool {
	return slices.ContainsFunc([][]byte{r.State, r.Residue, r.Piece, r.Ext[extTimers], r.Ext[extChunks]}, wire.MayHaveZones) ||
		slices.ContainsFunc(chunks, wire.MayHaveZones) ||
		slices.ContainsFunc(r.Timers, func(t handoff.Timer) bool { return wire.MayHaveZones(t.Body.Bytes) }) ||
		slices.ContainsFunc(r.Outbox, func(o handoff.Outgoing) bool { return wire.MayHaveZones(o.Request.Body.Bytes) })
}

// detachZones moves the zones of a record and its preceding chunks into [extZones].
func detachZones(r *handoff.Record, chunks [][]byte) error {
	if !hasZones(r, chunks) {
		return nil
	}

	attachZones(r, chunks)

	table, seen := map[zoneKey]wire.Zones{}, occurrences{}

	rewriter(func(b []byte) []byte {
		utc, zones := wire.SplitZones(b)
		if key := seen.next(utc); len(utc) < len(b) {
			table[key] = zones
		}

		return utc
	}).record(r, chunks)

	if len(table) == 0 {
		return nil
	}

	return setEntry(r, extZones, table)
}

// attachZones reverses detachZones. An unreadable table leaves the times in UTC.
func attachZones(r *handoff.Record, chunks [][]byte) {
	if r.Ext[extZones] == nil {
		return
	}

	table, err := entry[map[zoneKey]wire.Zones](r, extZones)
	if err != nil {
		return
	}

	seen := occurrences{}

	rewriter(func(b []byte) []byte {
		if zones, ok := table[seen.next(b)]; ok {
			return zones.Join(b)
		}

		return b
	}).record(r, chunks)

	delete(r.Ext, extZones)
}

// A rewriter replaces each encoded application value. It copies whatever may be shared, and
// leaves what it cannot decode as it is, for its reader to report.
type rewriter func(value []byte) []byte

// record rewrites r and the elements of chunks, but not the cached replies.
func (f rewriter) record(r *handoff.Record, chunks [][]byte) {
	r.Ext = maps.Clone(r.Ext)
	r.Timers = slices.Clone(r.Timers)
	r.Outbox = slices.Clone(r.Outbox)
	r.State, r.Residue = f(r.State), f.residue(r.Residue)
	r.Piece = amend(r.Piece, f.chunk)

	// A zoneKey numbers equal values in the order of their visit, so every node must visit the timers in one
	// order.
	slices.SortFunc(r.Timers, func(a, b handoff.Timer) int { return strings.Compare(a.ID, b.ID) })

	for i := range r.Timers {
		r.Timers[i].Body = f.body(r.Timers[i].Body)
	}

	f.outbox(&r.Outbox)
	f.chain(r, chunks)

	if b, ok := r.Ext[extChunks]; ok {
		r.Ext[extChunks] = amend(b, func(packed *[][]byte) { f.chain(r, *packed) })
	}

	if b, ok := r.Ext[extTimers]; ok {
		r.Ext[extTimers] = amend(b, func(bodies *map[string]handoff.Body) {
			for _, id := range slices.Sorted(maps.Keys(*bodies)) {
				(*bodies)[id] = f.body((*bodies)[id])
			}
		})
	}
}

// chain rewrites the chunks that precede r, and their hash in r if it was valid.
func (f rewriter) chain(r *handoff.Record, chunks [][]byte) {
	var before, after segue.Digest

	for i, b := range chunks {
		chunks[i] = amend(b, f.chunk)
		before, after = handoff.ChainPiece(before, b), handoff.ChainPiece(after, chunks[i])
	}

	if r.Pieces == before {
		r.Pieces = after
	}
}

func (f rewriter) chunk(w *wireChunk) {
	w.State = f(w.State)

	for i := range w.Alone {
		e := &w.Alone[i]
		e.State, e.Residue = f(e.State), f.residue(e.Residue)
	}
}

func (f rewriter) residue(r schema.Residue) []byte {
	if rewritten, err := r.MapValues(f); err == nil {
		return rewritten
	}

	return r
}

func (f rewriter) outbox(list *[]handoff.Outgoing) {
	for i := range *list {
		request := &(*list)[i].Request
		request.Body = f.body(request.Body)
	}
}

func (f rewriter) body(b handoff.Body) handoff.Body {
	switch {
	case b.Codec != handoff.CodecMsgpack:
	case b.Name == OutboxMessage:
		b.Bytes = amend(b.Bytes, f.outbox)
	default:
		b.Bytes = f(b.Bytes)
	}

	return b
}

// amend applies a change to an encoded T. It returns b if that is not a T.
func amend[T any](b []byte, change func(*T)) []byte {
	var v T
	if len(b) == 0 || wire.UnmarshalShared(b, &v, wire.TransferLimits()) != nil {
		return b
	}

	change(&v)

	if changed, err := wire.AppendState(nil, &v); err == nil {
		return changed
	}

	return b
}
