package cluster

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

// An opcode identifies an [op] on the wire. The numbers are part of the wire format: do not reorder them, and add
// new ones at the end. Each comment below names the recipient and its task.
type opcode uint8

const (
	codeStatus       opcode = iota + 1 // any node: report identity and log progress
	codePropose                        // leader: append an entry
	codeJoin                           // leader: admit the sender
	codeRenew                          // leader: renew the sender's lease
	codeCertify                        // leader: record a confirmed death
	codeLeave                          // leader: remove the drained sender
	codeAsk                            // any node: handle a request of [Cluster.Ask]
	codeLeases                         // leader: list the members' leases
	codeMember                         // leader: check that the sender is still a member
	codeForceLeave                     // leader: fence and remove a dead node
	codeCookie                         // any node: perform a cookie rotation step, or report its keys
	codeTransfer                       // leader: transfer leadership
	codeRemove                         // leader: remove a fenced node from Raft
	codeCounts                         // leader: report the process count of each shard
	codePromise                        // any node: promise to let only the sender form a new cluster with it
	codeProfile                        // leader: record the sender's profile
	codeResign                         // leader: remove the sender from Raft although it owns shards
	codeCheckpointed                   // leader: record that an incarnation stopped with a checkpoint
	codeLogEnd                         // any node: report the position of its last log entry
	codeRecover                        // the survivor with the most recent log: begin the next generation
	codePull                           // any node in Raft's configuration: relay the log to an observer
	codeGeneration                     // any node with the shared store: report a new cluster's first generation
	codePredecessor                    // any node: name the member that the sender replaces
	codeRestarted                      // leader: record that the sender's previous incarnation is confirmed dead
	codeLeaderDied                     // any node: replace a leader that is confirmed dead
	codeCampaign                       // a voter: start an election
	codeRewound                        // any member with a lease: record that the cluster has lost entries of the sender's log
	codeProbeDisk                      // a voter: measure a write to its Raft log
	codeJoining                        // leader: record that the sender is writing its Join to a slow disk
	codeMissing                        // any node: report how long gossip has missed a node
	codeConnects                       // a voter: report whether it can connect to a quorum without the sender
	codeClaim                          // leader: name the release of the sender's build

	codeEnd // follows the last opcode, and is never sent
)

// controlHandlers returns the handler of each operation. An [op] cannot hold its own handler, because some handlers
// send requests, which would be an initialization cycle.
func (c *Cluster) controlHandlers() map[opcode]handler {
	byCode := make(map[opcode]handler)

	for _, h := range []handler{
		opStatus.handledBy(c.serveStatus),
		opPropose.handledBy(c.serveProposal),
		opJoin.handledBy(c.serveJoin),
		opRenew.handledBy(c.grantFor),
		opCertify.handledBy(c.recordDeath),
		opLeave.handledBy(c.release),
		opAsk.handledBy(c.asked),
		opLeases.handledBy(c.serveLeases),
		opMember.handledBy(c.member),
		opForceLeave.handledBy(c.forceLeave),
		opCookie.handledBy(c.changeCookie),
		opTransfer.handledBy(c.transfer),
		opRemove.handledBy(c.remove),
		opCounts.handledBy(c.countsOfAll),
		opPromise.handledBy(c.joiner.askedPromise),
		opProfile.handledBy(c.profiles.record),
		opResign.handledBy(c.releaseVote),
		opCheckpointed.handledBy(c.checkpointed),
		opLogEnd.handledBy(c.serveLogEnd),
		opRecover.handledBy(c.serveRecovery),
		opPull.handledBy(c.relayLog),
		opGeneration.handledBy(c.serveGeneration),
		opPredecessor.handledBy(witness{c}.predecessorOf),
		opRestarted.handledBy(c.recordRestart),
		opLeaderDied.handledBy(elector{c}.leaderDied),
		opCampaign.handledBy(elector{c}.campaign),
		opRewound.handledBy(c.recordRewind),
		opProbeDisk.handledBy(c.disks.serveProbe),
		opJoining.handledBy(c.serveJoining),
		opMissing.handledBy(c.serveMissing),
		opConnects.handledBy(c.serveConnects),
		opClaim.handledBy(c.serveClaim),
	} {
		byCode[h.code] = h
	}

	return byCode
}

func controlLimits() wire.Limits { return wire.Limits{Bytes: wire.MaxBulkFrame, Depth: 16} }

// requestLimits returns the decoding limits for a request, which may carry a record.
func requestLimits() wire.Limits { return wire.Limits{Bytes: wire.MaxPayload, Depth: 16} }

// Control handles a control request from another node. It may block until ctx is done. Errors
// are encoded in the response.
func (c *Cluster) Control(ctx context.Context, from segue.NodeID, body []byte) []byte {
	var a answer

	reply, err := c.control(ctx, from, body)
	if err != nil {
		a.Code, a.Detail = segue.CodeOf(err), wire.Clip(err.Error(), wire.MaxControl)
		a.Leader, _ = c.raft.Leader()
	} else if reply != nil {
		a.Body, err = wire.Marshal(reply)
		if err != nil {
			a = answer{Code: segue.ErrInternal.Code(), Detail: err.Error()}
		}
	}

	b, err := wire.Marshal(&a)
	if err != nil {
		c.cfg.Logger.ErrorContext(ctx, "failed to encode a response", "err", err)
	}

	return b
}

func (c *Cluster) control(ctx context.Context, from segue.NodeID, body []byte) (any, error) {
	var e envelope
	if err := wire.Unmarshal(body, &e, requestLimits()); err != nil {
		return nil, fmt.Errorf("request: %w: %w", segue.ErrBadRequest, err)
	}

	h, ok := c.handlers[e.Op]
	if !ok {
		return nil, fmt.Errorf("request %d: %w", e.Op, segue.ErrUnsupported)
	}

	return h.serve(ctx, from, e.Body)
}

// checkSender refuses a request that names another node than its sender.
func checkSender(from, named segue.NodeID) error {
	if named != from {
		return fmt.Errorf("node %s sent a request on behalf of node %s: %w", from, named, segue.ErrBadRequest)
	}

	return nil
}
