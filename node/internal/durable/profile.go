package durable

import (
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire"
)

// Describe adds the health of the store to the node's profile.
func (w *Writer) Describe(p *ownership.Profile) {
	p.Unverified = !w.verified()

	err := w.Health()
	if err == nil {
		err = w.Reserve.AdmitShard()
	}

	if err != nil {
		p.StorageFault = wire.Clip(err.Error(), ownership.MaxTextLen)
	}
}

// Describe adds the owners' refusal to the node's profile, so that no shard is assigned to it.
func (f *Fitness) Describe(p *ownership.Profile) {
	if err := f.Err(); err != nil {
		p.StorageFault = wire.Clip(err.Error(), ownership.MaxTextLen)
	}
}
