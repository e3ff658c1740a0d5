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
	ruleApartStaysApart                       // a target does not run forwarded requests for a process that was quarantined since
	ruleGivenBack                             // a target does not treat its copy of a rejected process as current
	ruleStoreBeforeConfirm                    // a mirror confirms what it has stored
	ruleConfirmBeforeRelease                  // a reply waits until the mirror has the state that it reflects
	ruleReadsWait                             // the reply to a query waits too
	ruleMirrorInOwnLog                        // replies wait for an unresponsive mirror until the local log has removed it
	ruleSwapConfirmed                         // a swap cuts a process over only when the mirror has confirmed its state
	rulePairFollows                           // a process is mirrored once it is sent, before the pairing commits
	ruleWhole                                 // a target commits for a failed source only if it has received every process
	ruleStandbyConfirms                       // a reply waits for the standby as well as the mirror
	ruleSealBinds                             // once a standby's copy is declared complete, the owner can cancel only through Raft
	ruleStandDown                             // a standby drops its copy if Raft could refuse to record its pairing
	ruleOpenConfirmed                         // a standby's pairing commits only when the standby's log shows that session
	ruleSyncBeforeRelease                     // an output waits for the writes that it depends on
	ruleStoredBeforeCommit                    // Commit waits until the store that the target will use has every process
	ruleOwnerStores                           // with a shared store, a former owner relays no reply whose result it cannot store
	ruleBlockUnchanged                        // a block cuts over only members that have run no turn since it was packed
	ruleCompared                              // Commit waits until the target's versions were compared with the source's
)
