package protocol

// A pin is a reason why a process must keep its full entry in the replica. Pins combine as a bit set.
type pin uint16

const (
	pinEnded    pin = 1 << iota // the process has no state
	pinBusy                     // the host is working on it, or requests or replies wait
	pinFault                    // it is lost, unreadable or damaged
	pinRemote                   // its mode is not Local
	pinCutover                  // its cutover is due
	pinSession                  // its entry holds the progress of a handoff or of mirroring
	pinAccepted                 // a mirror's record may still mark it as lost, although an operator has accepted the loss
	pinRecord                   // a record received from another node has yet to be passed to the host
	pinCleanup                  // it has ended, and the host is still cleaning up
	pinReplies                  // its reply table has entries
	pinIDLog                    // its reply table has a log of evicted request IDs
	pinUnsaved                  // the store lacks its state
	pinChain                    // it is passive, or its stored chain may have more than one entry
)

// The pins that rule out each operation on an entry: compacting it to just a version, sending the process in a
// block, passivating the process, and removing the entry.
const (
	compactionPins  = ^pin(0)
	packingPins     = pinEnded | pinBusy | pinFault | pinRemote | pinCutover | pinCleanup | pinIDLog | pinUnsaved
	passivationPins = pinEnded | pinBusy | pinFault | pinSession | pinRecord | pinUnsaved
	removalPins     = pinBusy | pinFault | pinCleanup | pinReplies | pinIDLog // of a process that has ended
)

func (x pin) when(set bool) pin {
	if set {
		return x
	}

	return 0
}

// pinned reports whether one of the pins in mask applies to p.
func (p *process) pinned(mask pin) bool {
	pins := pinEnded.when(!p.exists) |
		pinBusy.when(!p.idle() || p.work != workNone || p.running != nil) |
		pinFault.when(p.lost || p.broken != "") |
		pinRemote.when(p.mode != Local) |
		pinCutover.when(p.wantCutover) |
		pinSession.when(p.active || p.paired || p.merged || p.nacked) |
		pinAccepted.when(p.accepted) |
		pinRecord.when(p.stored != nil && (p.mode != Mirror || p.disk&passive != 0)) |
		pinCleanup.when(p.lingering > 0) |
		pinReplies.when(len(p.table.Entries()) > 0) |
		pinIDLog.when(p.table.Log() != nil) |
		pinUnsaved.when(p.disk&(dirty|unstorable) != 0) |
		pinChain.when(p.disk&(chained|passive|remembers) != 0)

	return pins&mask != 0
}

// forgotten reports whether p has ended and left nothing to remember.
func (p *process) forgotten() bool { return !p.exists && !p.pinned(removalPins) }
