package pending

import (
	"runtime"
	"weak"

	"github.com/segue-cluster/segue/internal/base/membudget"
)

// Hold claims the memory of a query's reply, which may have to wait for a store, a mirror or a lease. If it fails, the caller
// must drop the reply. The claim ends at [Table.Complete]. The protocol gives no notice when it discards or forwards a reply
// instead, so the claim also ends when the reply is garbage collected.
func (t *Table) Hold(reply []byte) error {
	if len(reply) <= membudget.Allowance {
		return nil
	}

	claim := &membudget.Claim{Pool: t.Memory}
	if !claim.Limited() {
		return nil
	}

	if err := claim.AdmitReply(cap(reply)); err != nil {
		return err
	}

	key := weak.Make(&reply[0])
	t.held.Store(key, claim)
	runtime.AddCleanup(&reply[0], t.release, key)

	return nil
}

func (t *Table) release(reply weak.Pointer[byte]) {
	if claim, ok := t.held.LoadAndDelete(reply); ok {
		claim.(*membudget.Claim).Release()
	}
}
