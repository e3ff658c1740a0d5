package backup

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

// checkLasts is how long a node remembers a dry run for the restore that follows it.
const checkLasts = time.Minute

// A check is what the dry run of a partial restore has found. A restore reads its backup only once, so it cannot find that itself
// before it replaces the first process.
type check struct {
	request [sha256.Size]byte
	touched []string        // the processes to replace, recreate or remove
	created []segue.Address // the processes to remove, sorted
}

func (p *partial) request() [sha256.Size]byte {
	o := p.options.Select

	return sha256.Sum256(fmt.Appendf(nil, "%q %q %q %t", p.in.Header.ID, o.Only, *scopeOf(o), o.RemoveCreated))
}

// remember keeps the findings of a successful dry run.
func (p *partial) remember() {
	c := &check{request: p.request(), created: slices.SortedFunc(slices.Values(p.created), compareAddresses)}

	for addr := range p.taken {
		c.touched = append(c.touched, addr.String())
	}

	for _, addr := range p.created {
		c.touched = append(c.touched, addr.String())
	}

	checked := &p.svc.checked // the timer must not keep the restore in memory
	checked.Store(c)
	time.AfterFunc(checkLasts, func() { checked.CompareAndSwap(c, nil) })
}

// An Undo is the backup that undoes a restore.
type Undo struct {
	ID      string
	Missing string // why there is none
}

// safeguard backs up the processes that the restore will change, or without a dry run all that it selects.
func (p *partial) safeguard(ctx context.Context) (Undo, error) {
	if p.options.DryRun || p.overwrite == operator.Lost {
		return Undo{}, nil
	}

	scope := scopeOf(p.options.Select)

	switch c := p.svc.checked.Swap(nil); {
	case c != nil && c.request == p.request():
		p.checked, scope = c, &backupfile.Scope{Keys: c.touched}
		if len(c.touched) == 0 {
			return Undo{}, nil
		}
	case p.overwrite != operator.Present:
		return Undo{}, nil
	case scope.All():
		scope = &p.in.Header.Scope
	}

	return p.svc.Safeguard(ctx, p.in.Header.ID, scope)
}

// unchecked reports whether a process was created after the dry run, so that no undo would bring it back.
func (p *partial) unchecked(addr segue.Address) bool {
	if p.checked == nil {
		return false
	}

	_, found := slices.BinarySearchFunc(p.checked.created, addr, compareAddresses)

	return !found
}
