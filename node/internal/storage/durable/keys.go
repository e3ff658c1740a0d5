package durable

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/store"
)

// The key layout is a disk format. A shard has
//
//	a                            present while asynchronous writes may be unsynced
//	c                            the cluster and incarnation that wrote it, and its coverage
//	d                            present while a rebuild has left the shard holed; see [markHoles]
//	e ADDRESS                    present if a quarantined process has ended
//	i N                          idle times at the stop of an owner; see [idlePart]
//	m                            whether the copy is complete; see [handoff.Marker]
//	o                            the cluster and incarnation that last checked it for a rewind or marked it complete
//	p ADDRESS 0                  the snapshot of a process
//	p ADDRESS 0 c PART           its further parts, of any size; see [layouts]
//	p ADDRESS 0 k SESSION N PART the chunks that precede it
//	p ADDRESS 0 u VERSION PART   updates
//	w                            in an embedded store, the epoch and the writes of the copy's position
//
// and metaShard, a reserved shard for the store's metadata, has
//
//	b                              the build that last served the processes; see [Writer.Build]
//	d                              present if a rebuild may have lost the keys below, until the next registration
//	g                              the highest generation; see [FirstGeneration]
//	i CLUSTER INCARNATION          written by each node that tries to make a shared store the cluster's; see [backend.putIdentity]
//	k                              the builds of recent releases; see [Writer.SetBuilds]
//	l                              a heartbeat, in the shards above those of the positions; see [heartbeatKey]
//	n NODE                         the incarnations of a node that have used the store
//	r                              the rejected releases; see [Writer.Rejected]
//	u                              the major versions that lack consent; see [unconsentedKey]
//	w CLUSTER INCARNATION [COMMIT] the last commit number, or [position]; in a shared store, in shards above metaShard
//
// Numbers are big-endian: 2 bytes for PART, otherwise 8.
const (
	unsyncedKey   = "a"
	coverageKey   = "c"
	holedKey      = "d"
	endedPrefix   = "e"
	markerKey     = "m"
	auditorKey    = "o"
	processPrefix = "p"
	processEnd    = "q"
	lastWriteKey  = "w"

	classIdle   = 'i'
	classPart   = 'c'
	classChunk  = 'k'
	classUpdate = 'u'
	classEnd    = 0xff

	classIdentity = 'i'
	classNode     = 'n'
	classPosition = 'w'

	anyVersion = math.MaxUint64 - 1 // is above the version of every process

	partSize  = 2
	metaShard = segue.ShardID(1 << 31)
)

func nodeKey(id segue.NodeID) []byte { return append([]byte{classNode}, id[:]...) }

func identityKey(cluster [16]byte, inc segue.Incarnation) []byte {
	return binary.BigEndian.AppendUint64(append([]byte{classIdentity}, cluster[:]...), uint64(inc))
}

// clusterOfIdentity returns the cluster of an identity key, or false for any other key.
func clusterOfIdentity(key []byte) (cluster [16]byte, _ bool) {
	if len(key) <= len(cluster) || key[0] != classIdentity {
		return cluster, false
	}

	return [16]byte(key[1:]), true
}

// deleteOtherIdentities deletes the identity keys of all clusters but one.
func deleteOtherIdentities(cluster [16]byte) []store.Op {
	return []store.Op{
		store.DeleteRange([]byte{classIdentity}, identityKey(cluster, 0)),
		store.DeleteRange(identityKey(cluster, math.MaxUint64), []byte{classIdentity + 1}),
	}
}

// signature identifies this incarnation of this cluster in a value.
func (be *backend) signature() []byte { return signatureOf(be.binding.ID, be.Cluster.Inc()) }

func signatureOf(cluster [16]byte, inc segue.Incarnation) []byte {
	return binary.BigEndian.AppendUint64(cluster[:], uint64(inc))
}

func (be *backend) putAuditor() store.Op { return store.Put([]byte(auditorKey), be.signature()) }

func deleteCoverage() store.Op { return store.Delete([]byte(coverageKey)) }

// putCoverage returns the operation for a [handoff.WriteCoverage]. For a quarantined process, it records only whether the
// process has ended.
func (be *backend) putCoverage(write *handoff.Write) store.Op {
	switch {
	case write.Process == segue.Address{}:
		return store.Put([]byte(coverageKey), append(be.signature(), write.Coverage.Encode()...))
	case write.Coverage.Keys.Count == 0:
		return store.Put([]byte(endedPrefix+write.Process.String()), nil)
	}

	return store.Delete([]byte(endedPrefix + write.Process.String()))
}

// decodeAuditor returns the incarnation in a value of auditorKey, or 0 if it belongs to a former cluster.
func (be *backend) decodeAuditor(value []byte) segue.Incarnation {
	number, own := bytes.CutPrefix(value, be.binding.ID[:])
	if !own || len(number) != 8 {
		return 0
	}

	return segue.Incarnation(binary.BigEndian.Uint64(number))
}

// headKey is the key of a process's snapshot, and the prefix of its other keys.
func headKey(addr segue.Address) []byte {
	key := make([]byte, 0, len(addr.Kind)+len(addr.Key)+3)
	key = append(append(key, processPrefix...), addr.Kind...)

	return append(append(append(key, '/'), addr.Key...), 0)
}

func subKey(head []byte, class byte, numbers ...uint64) []byte {
	key := append(slices.Clip(head), class)
	for _, n := range numbers {
		key = binary.BigEndian.AppendUint64(key, n)
	}

	return key
}

// splitKey returns the process that a key belongs to, and what follows its head key.
func splitKey(key []byte) (addr segue.Address, suffix []byte, ok bool) {
	name, suffix, found := bytes.Cut(bytes.TrimPrefix(key, []byte(processPrefix)), []byte{0})
	addr, err := segue.ParseAddress(string(name))

	return addr, suffix, found && err == nil
}

func putParts(ops []store.Op, key, value []byte) []store.Op {
	var n uint16

	for part := range slices.Chunk(value, handoff.MaxStoredPart) {
		ops = append(ops, store.Put(binary.BigEndian.AppendUint16(slices.Clip(key), n), part))
		n++
	}

	return ops
}

func putSnapshot(ops []store.Op, head, entry []byte) []store.Op {
	if len(entry) <= handoff.MaxStoredPart {
		return append(ops, store.Put(head, entry))
	}

	return putParts(append(ops, store.Put(head, entry[:handoff.MaxStoredPart])), subKey(head, classPart), entry[handoff.MaxStoredPart:])
}

// replaceUpTo returns the operations that put a snapshot in place of a chain, except for its updates after version ver.
func replaceUpTo(head []byte, ver uint64, entry []byte) []store.Op {
	return putSnapshot([]store.Op{store.DeleteRange(subKey(head, classPart), subKey(head, classUpdate, ver+1))}, head, entry)
}

func deleteHoled() store.Op { return store.Delete([]byte(holedKey)) }

// openHole returns the operations for a shard that has lost its keys from start up to end; either is nil at the end of the
// shard. They remove the rest of each chain that had a key in that range, because a partial chain can look intact.
func openHole(start, end []byte) []store.Op {
	if addr, _, ok := splitKey(start); ok && bytes.HasPrefix(start, []byte(processPrefix)) {
		start = headKey(addr)
	}

	if addr, suffix, ok := splitKey(end); ok && bytes.HasPrefix(end, []byte(processPrefix)) && len(suffix) > 0 {
		end = subKey(headKey(addr), classEnd)
	}

	if string(start) < processPrefix {
		start = []byte(processPrefix)
	}

	if len(end) == 0 || string(end) > processEnd {
		end = []byte(processEnd)
	}

	ops := []store.Op{store.Put([]byte(holedKey), nil)}
	if bytes.Compare(start, end) < 0 {
		ops = append(ops, store.DeleteRange(start, end))
	}

	return ops
}

// closeHoles returns the operations that mark a holed shard as complete.
func closeHoles() []store.Op {
	return appendOps([]store.Op{deleteHoled()}, &handoff.Write{Op: handoff.WriteComplete})
}

// forgetPositions returns the operations on metaShard after which every stored copy is known to lack writes.
func forgetPositions() []store.Op {
	return []store.Op{store.Put([]byte(holedKey), nil), store.DeletePrefix([]byte{classPosition})}
}

// clearShard removes a shard except for some processes, which are sorted.
func clearShard(ops []store.Op, keep []segue.Address, proof disposal.Proof) []store.Op {
	if !proof.Valid() {
		panic("durable: deletion of a stored shard without proof") // skipping the deletion would mix two copies
	}

	ops = append(ops, store.Delete([]byte(unsyncedKey)), store.Delete([]byte(markerKey)),
		store.Delete([]byte(auditorKey)), deleteIdleTimes())
	ops = append(ops, deleteCoverage(), deleteHoled(), store.Delete([]byte(lastWriteKey)))
	from := []byte(processPrefix)

	for _, addr := range keep {
		ops = append(ops, store.DeleteRange(from, headKey(addr)))
		from = subKey(headKey(addr), classEnd)
	}

	return append(ops, store.DeleteRange(from, []byte(processEnd)))
}

// appendOps appends the store operations that carry out a write.
func appendOps(ops []store.Op, w *handoff.Write) []store.Op {
	switch w.Op {
	case handoff.WriteSnapshot:
		return putSnapshot(trim(ops, w), headKey(w.Process), w.Data)
	case handoff.WriteDelete:
		return append(trim(ops, w), store.Delete(headKey(w.Process)))
	case handoff.WriteUpdate:
		return putParts(ops, subKey(headKey(w.Process), classUpdate, w.Ver), w.Data)
	case handoff.WritePiece:
		return putParts(ops, subKey(headKey(w.Process), classChunk, uint64(w.Session), w.Turn), w.Data)
	case handoff.WriteClear:
		return clearShard(ops, w.Keep, w.Proof)
	case handoff.WriteIncomplete:
		return append(ops, store.Put([]byte(markerKey), []byte{byte(handoff.MarkerIncomplete)}))
	case handoff.WriteComplete:
		return append(ops, store.Put([]byte(markerKey), []byte{byte(handoff.MarkerComplete)}))
	case handoff.WriteUnsynced:
		return append(ops, store.Put([]byte(unsyncedKey), nil))
	case handoff.WriteSettled:
		return append(ops, store.Delete([]byte(unsyncedKey)))
	case handoff.WriteCoverage: // see putCoverage
	case handoff.WriteClaim, handoff.WriteLoad: // they change no key, and only raise the shard's fencing token
	}

	return ops
}

// trim removes what follows the head of a chain, except for the chunks of the new snapshot.
func trim(ops []store.Op, w *handoff.Write) []store.Op {
	if !w.Trim {
		return ops
	}

	head := headKey(w.Process)
	from := subKey(head, classPart)

	if w.Session != 0 {
		ops = append(ops, store.DeleteRange(from, subKey(head, classChunk, uint64(w.Session))))
		from = subKey(head, classChunk, uint64(w.Session)+1)
	}

	return append(ops, store.DeleteRange(from, subKey(head, classEnd)))
}
