package memnet

// A Holder lets a public type embed a network without exposing it. Code in this module reaches
// the network with [Of].
type Holder struct{ held *Network }

// Hold returns a holder of n.
func Hold(n *Network) Holder { return Holder{held: n} }

func (h Holder) network() *Network { return h.held }

// Of returns the network of a value that embeds a [Holder].
func Of(h interface{ network() *Network }) *Network { return h.network() }
