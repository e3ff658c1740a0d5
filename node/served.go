package node

import "github.com/segue-cluster/segue/node/internal/process/host"

// Served reports whether every node that can own processes of a kind defines this release's
// version of a message, which is given as a value of its type. A rollout needs no such guard,
// and its gates never try the code behind one. It is false while a node of a release without the message is a member, and
// becomes false again if one joins.
//
// It never blocks, and is false until this node has joined and has heard from the members of other
// releases. It fails if this release does not define the kind or the message.
func (n *Node) Served(kind string, message any) (bool, error) {
	return n.process.Host.Served(kind, message)
}

// Served is [Node.Served] for a handler. It is the untyped form of [Handle.Served], which most code should use.
func (t *Turn) Served(kind string, message any) (bool, error) {
	return (*host.Turn)(t).Served(kind, message)
}
