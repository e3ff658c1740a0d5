package peer

// Method identifies a request between nodes. The numbers are part of the wire format: only append. Every
// request is idempotent.
type Method uint8

// The methods. Each comment says what the receiving node does. Each method has one [Op], declared beside its handler.
const (
	MethodCompare     Method = iota + 1 // compare its schemas with those of another node
	MethodCount                         // count its processes
	MethodRehearse                      // rehearse part of a shard with another node
	MethodDryRun                        // convert records to its release and back
	MethodMeasure                       // list its oversized processes and predict their pauses
	MethodRecall                        // return the state of a process that it mirrors
	MethodHeadroom                      // report its used and free memory
	MethodTurns                         // report its turn statistics since its start
	MethodGates                         // report the verdict of the rollout's gates
	MethodVersion                       // return a process's version, and notify the sender of the next change
	MethodChanged                       // wake the watchers of changed processes
	MethodKeys                          // list its keys of a kind
	MethodLeave                         // drain and stop
	MethodWaiver                        // report whether a release is exempt from the compatibility check
	MethodChunk                         // return part of a value that was too large to send inline
	MethodDeadSenders                   // list its processes that hold dead letters
	MethodHooks                         // list the rollout hooks of its release
	MethodBackup                        // take part in a backup or restore
	MethodStored                        // count its processes that are stored in older schema versions
	MethodOutboxes                      // list the messages that its processes can still resend
	MethodAnswers                       // rehearse as for MethodRehearse, and also compare behavior
	MethodReplay                        // run handlers on copies of processes
	MethodStranded                      // count its timers and messages for which a release has no handler
	MethodLoad                          // report its write rate and the cost of a rollout
	MethodFaultCounts                   // record the sender's number of faulty processes
	MethodFaults                        // list the faults of its processes
	MethodRank                          // observe its processes and rank them
	MethodStalls                        // record the sender's stalled work
	MethodRuns                          // count the runs of its handlers by shard
	// MethodAbandon has no handler.
	//
	// Kept for 0.7.0: that release sends it before a reset, and expects "unsupported". The number must stay reserved.
	MethodAbandon
	MethodUnmeasured // count the processes that MethodMeasure has yet to visit
	MethodReadNext   // run a query after the next change (a long poll)
	MethodCensus     // count its stored processes by schema version
	MethodRewrite    // rewrite some outdated processes of a shard
	MethodWithdraw   // skip a queued request whose caller has left
	MethodAdmitted   // confirm that it has admitted shards
	MethodRetained   // list, read or discard its retained copies
	MethodProtection // report how it protects its state
	MethodStore      // report whether it can use its store
	MethodReading    // record the sender's measurements, and list the slow parts of the cluster
	MethodUse        // report whether it has clients, and which handlers it has called
	MethodTestify    // try to reach a third node, and report its own health

	MethodTwin     // return its copy of a process whose record is damaged at the sender
	MethodArchive  // list, read or take the cluster's own backups
	MethodExpedite // move some shards before the others, because calls wait for them
	endOfMethods
)
