package protocol

import (
	"iter"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/byaddress"
)

// A form is one of the compact ways in which a [directory] keeps a process, in place of a full [process] entry.
// Forms combine as a bit set.
type form uint8

const (
	formCompacted form = 1 << iota // idle, without a session or a mirror; the host has the state, the replica only the version
	formPacked                     // a member of a block, which the host has not seen yet
	formPassive                    // its state and reply table are only in the store
	allForms      = formCompacted | formPacked | formPassive
)

// A directory holds the inactive processes of a shard: those that exist, but have no entry in the
// replica. Most processes are inactive most of the time, and entries would take several times the
// memory. The zero directory is empty.
type directory struct {
	compacted byaddress.Map[uint64]
	packed    byaddress.Map[packedRef]
	passive   passiveIndex
	repacked  bool // packed has changed since the last periodic [Replica.Sweep]
	wakes     bool // some packed process may need unpacking by a deadline, as for a timer
}

// An inactive is a process of a [directory].
type inactive struct {
	passiveEntry // unless form is formPassive, only the version is set

	form form
	ref  packedRef
}

func compactedProcess(ver uint64) inactive {
	return inactive{form: formCompacted, ver: ver}
}

func packedProcess(ref packedRef) inactive {
	return inactive{form: formPacked, ver: ref.member().Ver, ref: ref}
}

// Get returns a process, and whether it is in the directory.
func (d *directory) Get(addr segue.Address) (inactive, bool) {
	if ref, ok := d.packed.Get(addr); ok {
		return packedProcess(ref), true
	}

	if ver, ok := d.compacted.Get(addr); ok {
		return compactedProcess(ver), true
	}

	e, ok := d.passive.Get(addr)

	return inactive{form: formPassive, passiveEntry: e}, ok
}

// Take is Get, and removes the process.
func (d *directory) Take(addr segue.Address) (inactive, bool) {
	e, ok := d.Get(addr)

	switch {
	case !ok:
	case e.form == formPacked:
		d.packed.Delete(addr)
		d.repacked = true
	case e.form == formCompacted:
		d.compacted.Delete(addr)
	default:
		d.passive.Delete(addr)
	}

	return e, ok
}

// Len returns the number of processes.
func (d *directory) Len() int { return d.compacted.Len() + d.packed.Len() + d.passive.Len() }

// Kinds returns the number of processes of each kind.
func (d *directory) Kinds() map[string]int {
	kinds := map[string]int{}

	for kind, keys := range d.compacted {
		kinds[kind] += len(keys)
	}

	for kind, keys := range d.packed {
		kinds[kind] += len(keys)
	}

	for kind, t := range d.passive {
		kinds[kind] += t.live
	}

	return kinds
}

// All returns the processes in the given forms, in no order. Take may be called during the iteration.
func (d *directory) All(forms form) iter.Seq2[segue.Address, inactive] {
	return func(yield func(segue.Address, inactive) bool) {
		listed := *d
		listed.Clear(allForms &^ forms)

		for addr, ver := range byaddress.All(listed.compacted) {
			if !yield(addr, compactedProcess(ver)) {
				return
			}
		}

		for addr, ref := range byaddress.All(listed.packed) {
			if !yield(addr, packedProcess(ref)) {
				return
			}
		}

		for addr, e := range listed.passive.All() {
			if !yield(addr, inactive{form: formPassive, passiveEntry: e}) {
				return
			}
		}
	}
}

// Clear removes the processes in the given forms.
func (d *directory) Clear(forms form) {
	if forms&formCompacted != 0 {
		d.compacted = nil
	}

	if forms&formPacked != 0 {
		d.packed = nil
	}

	if forms&formPassive != 0 {
		d.passive = nil
	}
}
