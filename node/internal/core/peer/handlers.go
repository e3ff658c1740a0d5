package peer

import "github.com/segue-cluster/segue"

// SharedWith returns a function that reports whether both this node and a peer have a handler. A peer whose catalog is
// unknown is assumed to have every handler.
func (c *Catalogs) SharedWith(id segue.NodeID) func(kind, handler string) bool {
	other, _ := c.of(id)

	return func(kind, handler string) bool {
		name := MessageName(kind, handler)

		return c.own.support(name, 0) == defined && (other.Release == "" || other.support(name, 0) == defined)
	}
}
