package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A promise commits a new node to forming a cluster with only one founder, the node that bootstraps Raft. A
// founder needs a promise from itself and from every other candidate (a node with Config.Expect) that it knows,
// even those that will not vote. It waits for its seeds to respond, so it knows all that are running. Two founders
// therefore cannot both succeed if either is a seed of the other, or if they know a candidate in common.
//
// A promise never expires, because a silent founder may have formed the cluster. It ends when the founder reports
// that it has not formed one and is not trying to.
type promise struct {
	mu    sync.Mutex // guards the field below
	given promiseBody
}

// promiseBody requests or releases a promise. It is part of the wire format.
type promiseBody struct {
	Node segue.NodeID `msgpack:"n"` // the founder
	Try  uint64       `msgpack:"t"` // number of the founder's attempt
	Ends bool         `msgpack:"e"` // the attempt failed: release the promise
}

// give makes the promise unless another founder or a later attempt holds it, and returns the promise in force.
func (p *promise) give(b promiseBody) promiseBody {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.given.Node.IsZero() || (p.given.Node == b.Node && p.given.Try <= b.Try) {
		p.given = b
	}

	return p.given
}

// end releases the promise if it was made for the attempt in b.
func (p *promise) end(b promiseBody) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.given.Node == b.Node && p.given.Try == b.Try {
		p.given = promiseBody{}
	}
}

func (p *promise) founder() segue.NodeID {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.given.Node
}

var opPromise = bareOp[promiseBody]{code: codePromise}

// askedPromise answers a node that wants to form a cluster.
func (j *joiner) askedPromise(ctx context.Context, from segue.NodeID, b *promiseBody) error {
	if err := checkSender(from, b.Node); err != nil {
		return err
	}

	return j.promiseTo(ctx, *b)
}

// promiseTo makes a promise to the founder b.Node, or releases it if b.Ends is set.
func (j *joiner) promiseTo(ctx context.Context, b promiseBody) error {
	if b.Ends {
		j.promise.end(b)

		return nil
	}

	if id, _ := j.c.identityOfCluster(); j.raft.HasState() || (id != ownership.ClusterID{}) {
		return fmt.Errorf("node %s already belongs to a cluster: %w", j.id, segue.ErrRefused)
	}

	if err := j.mayForm(); err != nil { // this node's seeds may differ from the founder's
		return fmt.Errorf("%s: %w: %w", j.cfg.Name, err, segue.ErrRetry)
	}

	if err := j.otherCluster(ctx); err != nil { // drop err's code, because a joining node such as the founder exits on some codes
		return fmt.Errorf("%s: %s: %w", j.cfg.Name, err.Error(), segue.ErrRetry)
	}

	given := j.promise.give(b)

	switch given.Node {
	case b.Node:
		return nil
	case j.id:
		return fmt.Errorf("node %s is also trying to form the cluster: %w", j.id, segue.ErrRetry)
	}

	s, err := j.c.statusOf(ctx, given.Node)
	if err != nil {
		return fmt.Errorf("node %s was about to form the cluster but is not responding to node %s; if it is permanently gone, "+
			"restart node %s: %w", given.Node, j.id, j.id, segue.ErrRetry)
	}

	if s.Node == given.Node && s.Virgin && s.Founder != given.Node {
		j.promise.end(given)
	}

	return fmt.Errorf("node %s has already agreed to form the cluster with node %s: %w", j.id, given.Node, segue.ErrRetry)
}

// promises collects a promise from each candidate in ids, which begins with this node.
func (j *joiner) promises(ctx context.Context, ids []segue.NodeID) error {
	b := promiseBody{Node: j.id, Try: j.c.seq.Add(1)}

	for i, id := range ids {
		err := j.askPromise(ctx, id, b)
		if err == nil {
			continue
		}

		b.Ends = true
		for _, id := range slices.Backward(ids[:i]) { // this node's own promise is released last
			_ = j.askPromise(ctx, id, b) // if this fails, the candidate later sees in this node's status that the attempt ended
		}

		return err
	}

	return nil
}

func (j *joiner) askPromise(ctx context.Context, id segue.NodeID, b promiseBody) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	return opPromise.tell(ctx, j.c, id, &b)
}
