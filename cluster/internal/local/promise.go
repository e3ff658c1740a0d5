package local

import (
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
)

// A Promise commits a new node to forming a cluster with only one founder, the node that bootstraps Raft. A
// founder needs a promise from itself and from every other candidate (a node with Config.Expect) that it knows,
// even those that will not vote. It waits for its seeds to respond, so it knows all that are running. Two founders
// therefore cannot both succeed if either is a seed of the other, or if they know a candidate in common.
//
// A promise never expires, because a silent founder may have formed the cluster. It ends when the founder reports
// that it has not formed one and is not trying to.
type Promise struct {
	mu    sync.Mutex // guards the field below
	given request.PromiseBody
}

// Give makes the promise unless another founder or a later attempt holds it, and returns the promise in force.
func (p *Promise) Give(b request.PromiseBody) request.PromiseBody {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.given.Node.IsZero() || (p.given.Node == b.Node && p.given.Try <= b.Try) {
		p.given = b
	}

	return p.given
}

// End releases the promise if it was made for the attempt in b.
func (p *Promise) End(b request.PromiseBody) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.given.Node == b.Node && p.given.Try == b.Try {
		p.given = request.PromiseBody{}
	}
}

// Founder returns the node that holds the promise, or the zero ID.
func (p *Promise) Founder() segue.NodeID {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.given.Node
}
