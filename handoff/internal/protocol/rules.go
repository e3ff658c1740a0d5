package protocol

// A rule is a safeguard that tests turn off to show that they would notice its absence. Without the
// build tag explore or simulation, every rule is a constant. See docs/internals/verification.md.
type rule uint32

const (
	ruleStoreBeforeRelease   rule = 1 << iota // a result is stored before its reply is released
	ruleAllActive                             // Commit waits until every process runs at the target
	ruleLease                                 // work as owner needs a lease
	ruleDeduplicate                           // a request that has run is answered from the reply table
	ruleStaleSession                          // frames of a closed session are dropped
	ruleUnknownSession                        // frames wait until the local log has their session
	ruleApartStaysApart                       // requests for a quarantined process are not for its shard
	ruleGivenBack                             // a target does not treat its copy of a rejected process as current
	ruleStoreBeforeConfirm                    // a mirror confirms what it has stored
	ruleConfirmBeforeRelease                  // a reply waits until the mirror has the state that it reflects
	ruleReadsWait                             // the reply to a query waits too
	ruleMirrorInOwnLog                        // replies wait for a silent mirror until the local log has removed it
	ruleSwapConfirmed                         // a process is swapped back when the mirror has its state
	rulePairFollows                           // a process is mirrored once it is sent, before the pairing commits
	ruleWhole                                 // a target proposes Commit when the source has nothing left
	ruleStandbyConfirms                       // a reply waits for the standby as well as the mirror
	ruleSealBinds                             // after the seal only the log releases the owner from the standby
	ruleStandDown                             // a standby drops its copy where Open could be refused
	ruleOpenConfirmed                         // Commit waits until the standby has applied Open
	ruleSyncBeforeRelease                     // an output waits for the writes that it depends on
	ruleStoredBeforeCommit                    // Commit waits until the store that the target will use has every process
	ruleOwnerStores                           // with a shared store, a former owner releases no result
	ruleBlockUnchanged                        // a block cuts over only members that have run no turn since it was packed
	ruleDamageWaits                           // a process that a panic has damaged waits for its copy
	rulePanicKeepsMirror                      // a panic on a target does not end the mirror
)
