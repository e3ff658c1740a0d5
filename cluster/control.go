package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/internal/wire"
)

// An op is a type of control request. The numbers are part of the wire format: do not reorder them, and add new
// ones at the end. Each comment below names the recipient and its task.
type op uint8

const (
	opStatus       op = iota + 1 // any node: report identity and log progress
	opPropose                    // leader: append an entry
	opJoin                       // leader: admit the sender
	opRenew                      // leader: renew the sender's lease
	opCertify                    // leader: record a confirmed death
	opLeave                      // leader: remove the drained sender
	opAsk                        // any node: handle a request of [Cluster.Ask]
	opLeases                     // leader: list the members' leases
	opMember                     // leader: check that the sender is still a member
	opForceLeave                 // leader: fence and remove a dead node
	opCookie                     // any node: perform a cookie rotation step, or report its keys
	opTransfer                   // leader: transfer leadership
	opRemove                     // leader: remove a fenced node from Raft
	opCounts                     // leader: report the process count of each shard
	opPromise                    // any node: promise to let only the sender form a new cluster with it
	opProfile                    // leader: record the sender's profile
	opResign                     // leader: remove the sender from Raft although it owns shards
	opCheckpointed               // leader: record that an incarnation stopped with a checkpoint
	opLogEnd                     // any node: report the position of its last log entry
	opRecover                    // the survivor with the most recent log: begin the next generation
	opPull                       // any node in Raft's configuration: relay the log to an observer
	opGeneration                 // any node with the shared store: report a new cluster's first generation
	opPredecessor                // any node: name the member that the sender replaces
	opRestarted                  // leader: record that the sender's previous incarnation is confirmed dead
	opLeaderDied                 // any node: replace a leader that is confirmed dead
	opCampaign                   // a voter: start an election
	opRewound                    // any member with a lease: record that the cluster has lost entries of the sender's log
)

// envelope is the body of a Request frame.
type envelope struct {
	Op   op     `msgpack:"o"`
	Body []byte `msgpack:"b"`
}

// answer is the body of an Answer frame.
type answer struct {
	Code   segue.Code   `msgpack:"c"` // "" on success
	Detail string       `msgpack:"d"`
	Leader segue.NodeID `msgpack:"l"` // the leader known to the responder; set with an error
	Body   []byte       `msgpack:"b"`
}

// Status is a node's report about itself. It is part of the wire format.
type Status struct {
	Node       segue.NodeID        `msgpack:"n"`
	Name       string              `msgpack:"m"`
	Start      uint64              `msgpack:"s"`
	Cluster    ownership.ClusterID `msgpack:"c"` // zero if it belongs to none
	Generation uint64              `msgpack:"g"`
	Virgin     bool                `msgpack:"v"` // it has no Raft state yet
	Expect     uint8               `msgpack:"e"`
	Leader     segue.NodeID        `msgpack:"l"` // as far as it knows
	Applied    uint64              `msgpack:"a"` // raft index it has applied
	Table      uint64              `msgpack:"i"` // Raft index of the last command applied to its table
	Term       uint64              `msgpack:"t"`
	Config     uint64              `msgpack:"f"` // index of its raft configuration
	// Contact is the time since its last contact with the leader, in milliseconds, or -1 for
	// never.
	Contact int64 `msgpack:"k"`
	// Founder is the node that it has promised to let form a new cluster, zero for none.
	Founder segue.NodeID `msgpack:"o,omitempty"`
	// Time has the readings of its clocks.
	Time clustertime.Reading `msgpack:"tm,omitempty"`
}

type proposeBody struct {
	Entry []byte `msgpack:"e"`
}

type renewBody struct {
	Node   segue.NodeID      `msgpack:"n"`
	Inc    segue.Incarnation `msgpack:"i"`
	Counts []countBody       `msgpack:"c"`
	// Kept lists the shards that incarnation KeptInc checkpointed; see [Config].Kept.
	Kept    []segue.ShardID   `msgpack:"k,omitempty"`
	KeptInc segue.Incarnation `msgpack:"ki,omitempty"`
	// Mirrored are those of the shards in Counts that should have a mirror. It is sent only once the command level
	// has reached [ownership.LevelMirrors], because older leaders do not know the field.
	Mirrored []segue.ShardID `msgpack:"m,omitempty"`
}

// grantBody is the leader's response to a lease renewal.
type grantBody struct {
	Shards []countBody `msgpack:"s"` // process counts; sent only to voters, which may lead next
	// After is the index of the entry that ended the node's last suspension, 0 if there was none. The node may use
	// the lease only after applying that entry, so that it knows which shards it lost meanwhile.
	After uint64 `msgpack:"a,omitempty"`
	// FenceAfter is how long the leader waits for a silent node, in milliseconds. It is 0 if the leader's version
	// of Segue does not report it.
	FenceAfter int64 `msgpack:"f,omitempty"`
	// Parked is the sum of [ownership.Profile].Parked over the live members.
	Parked int `msgpack:"p,omitempty"`
	// Restricted lists the members that should not receive shards if others can, for example because they are low
	// on memory.
	Restricted []memberProfile `msgpack:"rp,omitempty"`
	// Applied is the index of the leader's table. Only observers receive it.
	Applied uint64 `msgpack:"ap,omitempty"`
	// Time carries the cluster's time, so that a node knows it before it serves.
	Time clustertime.Reading `msgpack:"tm,omitempty"`
}

// countsBody answers opCounts.
type countsBody struct {
	Shards []countBody `msgpack:"s"`
}

type countBody struct {
	Shard     segue.ShardID `msgpack:"s"`
	Processes uint64        `msgpack:"p"`
}

type nodeBody struct {
	Node  segue.NodeID      `msgpack:"n"`
	Inc   segue.Incarnation `msgpack:"i"`
	Start uint64            `msgpack:"s"`
}

type leaveBody struct {
	Gone bool   `msgpack:"g"` // the node has been removed
	Why  string `msgpack:"w"` // why it has not been removed yet
}

// leasesBody is the leader's report on the leases of the members that are not fenced. Times are in milliseconds.
type leasesBody struct {
	FenceAfter int64       `msgpack:"f"`
	Leases     []leaseBody `msgpack:"l"`
}

type leaseBody struct {
	Node   segue.NodeID `msgpack:"n"`
	Runs   bool         `msgpack:"r"`
	Silent int64        `msgpack:"s"` // time since the node's last contact
	// Awaited is set if the node's shards will be reserved for it should it stay silent.
	Awaited bool `msgpack:"aw,omitempty"`

	Profile *ownership.Profile `msgpack:"p,omitempty"`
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

	switch e.Op {
	case opStatus:
		s := c.Status()

		return &s, nil
	case opPropose:
		b, err := open[proposeBody](e.Body)
		if err != nil {
			return nil, err
		}

		return c.proposeHere(ctx, b.Entry)
	case opJoin:
		b, err := open[ownership.Join](e.Body)
		if err != nil {
			return nil, err
		}

		if b.Node != from {
			return nil, fmt.Errorf("node %s sent a request on behalf of node %s: %w", from, b.Node, segue.ErrBadRequest)
		}

		return c.admit(ctx, *b)
	case opRenew:
		b, err := open[renewBody](e.Body)
		if err != nil {
			return nil, err
		}

		return c.grantFor(ctx, from, b)
	case opLeases:
		report, leads := c.leaseReport()
		if !leads {
			return nil, segue.ErrNoLeader
		}

		return report, nil
	case opCounts:
		return c.countsOfAll()
	case opCookie:
		b, err := open[cookieBody](e.Body)
		if err != nil {
			return nil, err
		}

		return c.changeCookie(ctx, b)
	case opCertify, opLeave, opMember, opForceLeave, opTransfer, opRemove, opResign, opCheckpointed, opRestarted, opLeaderDied:
		b, err := open[nodeBody](e.Body)
		if err != nil {
			return nil, err
		}

		return c.controlNode(ctx, e.Op, b)
	case opAsk, opPromise, opProfile, opPull, opLogEnd, opRecover, opGeneration, opPredecessor, opCampaign, opRewound:
		return c.controlPeer(ctx, from, &e)
	}

	return nil, fmt.Errorf("request %d: %w", e.Op, segue.ErrUnsupported)
}

// controlPeer dispatches the requests whose handlers decode the body themselves.
func (c *Cluster) controlPeer(ctx context.Context, from segue.NodeID, e *envelope) (any, error) {
	if e.Op == opProfile {
		return nil, c.profiles.record(from, e.Body)
	}

	if e.Op == opPull {
		return c.relayLog(ctx, from, e.Body)
	}

	if e.Op == opGeneration {
		return c.serveGeneration(ctx)
	}

	if e.Op == opPredecessor {
		return witness{c}.predecessorOf(from, e.Body)
	}

	if e.Op == opCampaign {
		return nil, elector{c}.campaign(ctx, e.Body)
	}

	if e.Op == opRewound {
		return nil, c.branch.recordRewind(ctx, from, e.Body)
	}

	if e.Op == opPromise {
		return nil, c.joiner.askedPromise(ctx, from, e.Body)
	}

	if e.Op == opLogEnd || e.Op == opRecover {
		return c.controlRecovery(ctx, e)
	}

	return c.asked(ctx, from, e.Body)
}

// controlNode dispatches the requests whose body identifies a node.
func (c *Cluster) controlNode(ctx context.Context, o op, b *nodeBody) (any, error) {
	switch o {
	case opLeave:
		return c.release(b.Node, b.Inc)
	case opResign:
		return c.releaseVote(b)
	case opCheckpointed:
		return nil, c.checkpointed(ctx, b)
	case opCertify:
		defer wake(c.wakeDuties)

		return nil, c.leases.Certify(b.Node, b.Inc)
	case opRestarted:
		c.leases.Superseded(b.Node, b.Inc)

		return &struct{}{}, nil
	case opLeaderDied:
		elector{c}.replaceDead(ctx, b)

		return &struct{}{}, nil
	case opMember:
		return nil, c.member(ctx, b)
	case opForceLeave:
		return nil, c.forceLeave(ctx, b)
	case opTransfer:
		return nil, c.transfer(ctx, b.Node)
	case opRemove:
		return c.remove(b.Node)
	case opStatus, opPropose, opJoin, opRenew, opAsk, opLeases, opCookie, opCounts, opPromise, opProfile, opPull, opLogEnd, opRecover,
		opGeneration, opPredecessor, opCampaign, opRewound:
	}

	return nil, fmt.Errorf("request %d: %w", o, segue.ErrUnsupported)
}

func open[T any](b []byte) (*T, error) {
	v := new(T)
	if err := wire.Unmarshal(b, v, controlLimits()); err != nil {
		return nil, fmt.Errorf("request: %w: %w", segue.ErrBadRequest, err)
	}

	return v, nil
}

// ask sends a control request to a node, which may be this one, and decodes the response into reply unless that is
// nil.
func (c *Cluster) ask(ctx context.Context, node segue.NodeID, o op, body, reply any) error {
	payload, err := wire.Marshal(body)
	if err != nil {
		return fmt.Errorf("encode request: %w", err)
	}

	request, err := wire.Marshal(&envelope{Op: o, Body: payload})
	if err != nil {
		return fmt.Errorf("encode request: %w", err)
	}

	var raw []byte

	if node == c.id {
		raw = c.Control(ctx, node, request)
	} else {
		var t wire.FrameType

		t, raw, err = c.Peers.Do(ctx, time.Time{}, node, wire.Request, request)
		if err != nil {
			return fmt.Errorf("node %s: %w", node, err)
		}

		if t != wire.Answer {
			return fmt.Errorf("node %s responded %s: %w", node, t, segue.ErrUnsupported)
		}
	}

	return readAnswer(raw, reply)
}

func readAnswer(raw []byte, reply any) error {
	var a answer
	if err := wire.UnmarshalOpen(raw, &a, controlLimits()); err != nil {
		return fmt.Errorf("answer: %w", err)
	}

	if a.Code != "" {
		return &remoteError{err: segue.FromCode(a.Code, a.Detail), leader: a.Leader}
	}

	if reply == nil {
		return nil
	}

	if err := wire.UnmarshalOpen(a.Body, reply, controlLimits()); err != nil {
		return fmt.Errorf("answer: %w", err)
	}

	return nil
}

// remoteError is the error in a control response, with the leader known to the responder.
type remoteError struct {
	err    error
	leader segue.NodeID
}

func (e *remoteError) Error() string { return e.err.Error() }
func (e *remoteError) Unwrap() error { return e.err }
