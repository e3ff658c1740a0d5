package peer

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/contract"
)

// ExtSteps is the entry of a node's introduction with its [contract.Steps].
const ExtSteps = "steps"

// Contracts knows what the other nodes offer, from their introductions.
type Contracts struct {
	Own *contract.Contract

	others syncmap.Map // segue.NodeID -> *Offer
}

// An Offer is the contract of a peer, compared with this node's.
type Offer struct {
	*contract.Contract

	Lacks, Exceeds contract.Gap // what only this node has, and what only the peer has
}

// Introduced records the contract of a peer, or forgets one that has left.
func (c *Contracts) Introduced(id segue.NodeID, entries map[string][]byte) {
	var (
		catalog Catalog
		steps   contract.Steps
	)

	manifests, err := codec.DecodeManifests(entries[ExtManifests])
	if err != nil || wire.UnmarshalOpen(entries[ExtCatalog], &catalog, codec.Limits()) != nil {
		c.others.Delete(id)

		return
	}

	_ = wire.UnmarshalOpen(entries[ExtSteps], &steps, codec.Limits()) // after an error they stay unknown

	theirs := contract.New(catalog.Release, catalog.Heads, manifests, steps)
	c.others.Store(id, &Offer{Contract: theirs, Lacks: c.Own.Beyond(theirs), Exceeds: theirs.Beyond(c.Own)})
}

// Of returns the offer of a peer, or nil if it has not connected.
func (c *Contracts) Of(id segue.NodeID) *Offer {
	known, _ := c.others.Load(id)
	offer, _ := known.(*Offer)

	return offer
}

// OfRelease returns the contract of a release, or nil if none of its nodes has connected.
func (c *Contracts) OfRelease(release string) *contract.Contract {
	if release == c.Own.Release && len(c.Own.Heads) > 0 { // a keeper defines nothing
		return c.Own
	}

	for _, known := range c.others.Range {
		if offer := known.(*Offer); offer.Release == release && len(offer.Heads) > 0 {
			return offer.Contract
		}
	}

	return nil
}
