package host

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/image"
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
	return k != nil && k.Layout == nil && k.Mirrors == 0 && !k.hasResidents()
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
			h.fill(job, k, list, h.Images.Peer(to))
		}
	})
}

// fill adds the processes that have only a state to a block. One that cannot be encoded is left out, and
// fails again when it moves singly, which reports the error.
func (h *Host) fill(job *handoff.Packing, k *Kind, list []*process, to image.Audience) {
	encoder, began := h.Images.NewBlockEncoder(&k.Kind, to), h.now()
	defer encoder.Close()

	job.Schema, job.Fingerprint = uint32(encoder.Version), k.State.FingerprintOf(encoder.Version)

	for i, p := range list {
		now := h.now()
		job.Cost = time.Duration(now-began) / time.Duration(max(i, 1))

		if job.Size() >= maxBlockBytes || now-began > int64(maxBlockTime) {
			return
		}

		if p == nil || p.in != nil || p.timerCount() > 0 {
			continue
		}

		member, ok := encoder.Encode(&p.Content)
		if ok && len(member.State)+len(member.Residue) <= maxMemberBytes {
			_ = job.Add(i, member, h.Images.AdaptTable(&p.Content, to, job.Processes[i].Table), now) // otherwise it moves singly
		}
	}
}

// Check implements [handoff.Packer]. A rejected member is sent again singly, which reports why.
func (h *Host) Check(a *handoff.Arrival) {
	h.startBlock(func() {
		defer h.driver.Checked(a) // also if a function of the service ends the goroutine

		if k := h.Kinds[a.Block.Kind]; k.packable() {
			k.CheckBlock(a)
		}
	})
}

// Unpack implements [handoff.Packer].
func (h *Host) Unpack(shard segue.ShardID, addr segue.Address, c handoff.Contents) {
	h.renew(&handoff.Effect{Shard: shard, Process: addr}).DecodeMember(c)
}
