package protocol

// A pin is a reason to keep the entry of a process as it is. Pins combine as a bit set.
type pin uint16

const (
	pinEnded    pin = 1 << iota // it has no state
	pinBusy                     // the host works for it, or requests or replies wait
	pinFault                    // it is lost, unreadable or damaged
	pinRemote                   // it does not run here as the owner's
	pinCutover                  // its cutover is due
	pinSession                  // a session has changed it
	pinAccepted                 // its record may hold a loss that was accepted since
	pinRecord                   // it is to continue from a record of another node
	pinCleanup                  // the host is cleaning up after its end
	pinReplies                  // its reply table has entries
	pinIDLog                    // its reply table has logged request IDs
	pinUnsaved                  // the store lacks its state
	pinChain                    // the store has more of it than one snapshot of what is in memory
)

// The pins that rule out each way of leaving the entry.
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
		pinFault.when(p.lost || p.broken != "" || p.damage != intact) |
		pinRemote.when(p.mode != Local) |
		pinCutover.when(p.wantCutover) |
		pinSession.when(p.active || p.paired || p.merged || p.nacked || p.unchanged) |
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
