package backup

import (
	"cmp"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

// MaxListed bounds each list of processes in the result of a partial restore or a comparison.
const MaxListed = 5000

func (p *partial) result() *admin.PartialRestore {
	result := &admin.PartialRestore{Kept: p.kept}
	if p.options.DryRun && p.overwrite == operator.Present {
		result.Reverted = &admin.RestoredProcesses{}
	}

	slices.Sort(p.conflicts)
	result.Conflicts = admin.RestoredProcesses{Count: uint64(len(p.conflicts)), Processes: p.conflicts[:min(len(p.conflicts), MaxListed)]}

	for _, addr := range slices.SortedFunc(maps.Keys(p.taken), compareAddresses) {
		if p.taken[addr].was == operator.Present {
			count(&result.Replaced, addr)
		} else {
			count(&result.Recreated, addr)
		}

		if p.taken[addr].reverted {
			count(result.Reverted, addr)
		}
	}

	slices.SortFunc(p.created, compareAddresses)

	for _, addr := range p.created {
		count(&result.Removed, addr)
	}

	return result
}

func compareAddresses(a, b segue.Address) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Key, b.Key))
}

func count(list *admin.RestoredProcesses, addr segue.Address) {
	list.Count++
	if list.Count <= MaxListed {
		list.Processes = append(list.Processes, addr.String())
	}
}
