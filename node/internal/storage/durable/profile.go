package durable

import (
	"github.com/segue-cluster/segue/internal/cluster/ownership"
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

// Describe reports in the node's profile if the current owners refuse to hand it their state because of its
// storage settings. The leader then assigns it no shards.
func (f *Fitness) Describe(p *ownership.Profile) {
	p.Unverified = p.Unverified || f.Missing != nil // so that rollouts and the first placement refuse it

	if err := f.Err(); err != nil {
		p.StorageFault = wire.Clip(err.Error(), ownership.MaxTextLen)
	}
}
