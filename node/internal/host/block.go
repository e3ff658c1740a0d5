package host

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
)

// Limits on the members of a block. What exceeds them moves singly.
const (
	maxMemberBytes = 128 << 10
	maxBlockBytes  = 512 << 10 // no member is added beyond this
	maxBlockTime   = 5 * batchTime
)

var _ handoff.Packer = (*Host)(nil)

// packable reports whether a process of the kind needs no attention until it is called.
func (k *Kind) packable() bool {
	return k != nil && k.layout == nil && k.Mirrors == 0 && !k.hasResidents()
}

// dormant reports whether a process has nothing but a readable state and its residue.
func (p *process) dormant() bool {
	if p == nil || p.state == nil && p.encoded == "" || p.record != nil || p.sealed != nil || p.large != nil {
		return false
	}

	return (p.carried == nil || len(p.carried.Outbox)+len(p.carried.Ext) == 0) && p.timerCount() == 0
}

// startBlock gives the work on a block to a worker.
func (h *Host) startBlock(work func()) {
	t := h.work.task()
	t.block = work
	h.work.do(t)
}

// Pack implements [handoff.Packer].
func (h *Host) Pack(job *handoff.Packing, v *handoff.View) {
	k, to := h.Kinds[job.Kind], h.peerOf(v)

	var list []*process

	if k.packable() {
		list = make([]*process, len(job.Processes))
		for i := range list {
			list[i] = h.procs[job.Shard][job.Kind][job.Processes[i].Key]
		}
	}

	h.working[job.Shard].Add(1)
	h.startBlock(func() {
		defer h.working[job.Shard].Add(-1)
		defer h.driver.Packed(job) // also if a function of the service ends the goroutine

		if list != nil {
			h.fill(job, k, list, to)
		}
	})
}

// fill adds the dormant processes to a block. One that cannot be encoded is left out, and
// fails again when it moves singly, which reports the error.
func (h *Host) fill(job *handoff.Packing, k *Kind, list []*process, to handoff.Peer) {
	m := encodeBuffers.Get().(*encodeBuffer)
	defer m.free()

	version, began := h.wireVersion(to, k.State), h.now()
	job.Schema, job.Fingerprint = uint32(version), k.State.FingerprintOf(version)

	for i, p := range list {
		now := h.now()
		job.Cost = time.Duration(now-began) / time.Duration(max(i, 1))

		if job.Size() >= maxBlockBytes || now-began > int64(maxBlockTime) {
			return
		}

		if !p.dormant() || version != k.State.Head() && h.load(p) != nil {
			continue
		}

		if m.record.Residue = nil; p.carried != nil && len(p.carried.Residue) > 0 {
			m.record.Residue = h.TrimResidue(k.State, p.carried.Residue)
		}

		if m.encode(p, k.State, version, nil) != nil || len(m.state)+len(m.record.Residue) > maxMemberBytes {
			continue
		}

		// A member that is not added moves singly.
		_ = job.Add(i, handoff.Contents{State: m.state, Residue: m.record.Residue}, h.cachedReplies(p, to, job.Processes[i].Table), now)
	}
}

// Check implements [handoff.Packer]. A rejected member is sent again singly, which reports why.
func (h *Host) Check(a *handoff.Arrival) {
	h.startBlock(func() {
		defer h.driver.Checked(a) // also if a function of the service ends the goroutine

		k, version := h.Kinds[a.Block.Kind], schema.Version(a.Block.Schema)
		if !k.packable() || k.State.Check(version, a.Block.Fingerprint) != nil {
			return
		}

		var (
			residue schema.Residue
			ctx     = schema.Ctx{Residue: &residue}
		)

		a.Check(func(key string, in handoff.Contents) (handoff.Contents, bool) {
			ctx.Process, residue = key, in.Residue
			encoded, value, err := k.State.Import(&ctx, in.State, version)

			return handoff.Contents{State: encoded, Residue: residue, Value: value}, err == nil
		})
	})
}

// Unpack implements [handoff.Packer].
func (h *Host) Unpack(shard segue.ShardID, addr segue.Address, c handoff.Contents) {
	p := h.renew(&handoff.Effect{Shard: shard, Process: addr})
	p.state, p.encoded = c.Value, string(c.State)

	if len(c.Residue) > 0 {
		p.carried = &handoff.Record{Residue: append([]byte(nil), c.Residue...)}
	}
}
