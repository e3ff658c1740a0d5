package protocol

import "github.com/segue-cluster/segue/internal/sabotage"

// A rule is one clause of the protocol that tests can turn off, to see that
// their search would notice its absence. Outside of tests all are in force.
// TestExploreWithoutARule shows what breaks without each of them.
type rule uint32

const (
	ruleStoreBeforeRelease   rule = 1 << iota // a result is stored before its reply is released
	ruleAbortInOwnLog                         // nothing is taken back before the own log shows the Abort
	ruleAllActive                             // Commit waits until every process runs at the target
	ruleLease                                 // work as owner needs a lease
	ruleTableForth                            // the table moves with the state
	ruleTableBack                             // the table comes back with every result
	ruleStaleSession                          // frames of a closed session are dropped
	ruleUnknownSession                        // frames of a session above the own log wait
	ruleApartInOwnLog                         // a shard moves without a process once the own log has that
	ruleApartStaysApart                       // requests for a quarantined process are not for its shard
	ruleGivenBack                             // what a target gave back is not taken for the newest
	ruleStoreBeforeConfirm                    // a mirror confirms what it has stored
	ruleConfirmBeforeRelease                  // a reply waits until the mirror has what it tells of
	ruleReadsWait                             // that of a read, too
	ruleMirrorInOwnLog                        // nothing is released for a mirror's silence alone
	ruleSwapConfirmed                         // a process is swapped back when the mirror has its state
	rulePairFollows                           // what was sent is mirrored before the pairing is complete
	ruleWhole                                 // a target proposes Commit when the source has nothing left
	ruleStandbyConfirms                       // a reply waits for the standby as well as the mirror
	ruleSealConfirmed                         // the mirror ends after the standby has confirmed the seal
	ruleSealBinds                             // after the seal only the log releases the owner from the standby
	ruleStandDown                             // a standby drops its copy where Open could be refused
	ruleOpenConfirmed                         // Commit waits until the standby has applied Open
	ruleSyncBeforeRelease                     // an output waits for the writes that it depends on
	ruleStoredBeforeCommit                    // Commit waits until the store that the target will use has every process
	ruleOwnerStores                           // with a shared store, a former owner releases no result
	ruleBlockUnchanged                        // a block cuts over only members that have run no turn since it was packed
	ruleBlockTaken                            // Commit waits until the target has confirmed the cutover of each block
)

// disabledRules are the rules that the simulation of clusters has turned off.
func disabledRules() (off rule) {
	if sabotage.Off(sabotage.Lease) {
		off |= ruleLease
	}

	if sabotage.Off(sabotage.StoreBeforeRelease) {
		off |= ruleStoreBeforeRelease
	}

	if sabotage.Off(sabotage.Sync) {
		off |= ruleSyncBeforeRelease
	}

	return off
}

// holds reports whether a rule is in force.
func (r *Replica) holds(x rule) bool { return r.off&x == 0 }
