// Package sabotage injects faults for the cluster simulation. It can fail disk operations, and disable a safety
// check to prove that the simulation detects the consequences. Both need the build tag simulation. Without it,
// every check is in force and the functions cost nothing.
//
// A program built without the tag has no way to enable these faults. It still contains [Breakpoint], with which
// tests pause a node, and [SlowWrites], but code outside this module cannot name either.
package sabotage

// A Guard identifies a safety check.
type Guard uint32

// The guards that can be turned off.
const (
	None               Guard = iota
	Lease                    // an owner serves only under a lease
	Patience                 // a node is fenced only after its lease has expired
	StoreBeforeRelease       // a source stores a result before a client sees it
	Memory                   // a request that was answered is not run again
	Account                  // processes lost with a node are reported
	Removal                  // only a dead node can be made to leave
	Fence                    // state that only one node has is reassigned only after that node is fenced
	Vote                     // a node's Raft term and vote survive a restart
	Sync                     // a durable turn is on disk before a client sees it
)

// String names the guard.
func (g Guard) String() string {
	return [...]string{
		"none", "lease", "patience", "store before release", "memory", "account", "removal", "fence", "vote", "sync",
	}[g]
}
