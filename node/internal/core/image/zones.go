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

// extZones names the entry that holds the time zones of a record whose times were converted to UTC. Segue 0.2.0 to
// 0.7.0 write it in checkpoints, backups and parked records. The entry is part of the stored format.
const extZones = "time-zones"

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

// attachZones moves the zones in [extZones] back into a record and its preceding chunks. An unreadable table leaves the
// times in UTC.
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

	for i := range r.Outbox {
		request := &r.Outbox[i].Request
		request.Body = f.body(request.Body)
	}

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

func (f rewriter) body(b handoff.Body) handoff.Body {
	if b.Codec == handoff.CodecMsgpack {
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
