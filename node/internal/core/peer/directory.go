package peer

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

// Client sends requests to other nodes and knows their names and schemas.
type Client struct {
	Name     segue.NodeName
	Cluster  *cluster.Cluster
	Registry *schema.Registry

	Manifests syncmap.Map // segue.NodeID -> map[string]schema.Manifest

	inFlight atomic.Int64 // see [bulk.Link]
}

// ExtManifests is the entry of a node's introduction with the manifests of all
// its schemas.
const ExtManifests = "manifests"

// NameOf returns the name of a node, or its ID if the name is unknown.
func (pc *Client) NameOf(id segue.NodeID) string {
	if id.IsZero() {
		return ""
	}

	if id == pc.Cluster.ID() {
		return pc.Name.String()
	}

	name := ""
	pc.Cluster.Table(func(t *ownership.Table) { name = t.Members[id].Name })

	if name == "" {
		return id.String()
	}

	return name
}

// Introduced records the schemas that a peer has announced. A nil map means that the peer has left.
func (pc *Client) Introduced(id segue.NodeID, announced map[string][]byte) {
	if announced == nil {
		pc.Manifests.Delete(id)

		return
	}

	list, err := codec.DecodeManifests(announced[ExtManifests])
	if err != nil {
		return // a keeper sends no manifests, and a later release may use an unknown format
	}

	byName := make(map[string]schema.Manifest, len(list))
	for _, m := range list {
		byName[m.Kind] = m
	}

	pc.Manifests.Store(id, byName)
}

// ManifestsOf returns the current manifests of a node, and connects to it if necessary.
func (pc *Client) ManifestsOf(ctx context.Context, id segue.NodeID) ([]schema.Manifest, error) {
	// The node may have restarted with another release. In that case Greet reconnects, which refreshes the
	// manifests.
	if err := pc.Cluster.Greet(ctx, id); err != nil {
		return nil, fmt.Errorf("node %s is not responding: %w", pc.NameOf(id), err)
	}

	return pc.KnownManifests(id)
}

// KnownManifests returns the manifests that a node announced on its latest connection.
func (pc *Client) KnownManifests(id segue.NodeID) ([]schema.Manifest, error) {
	if id == pc.Cluster.ID() {
		return pc.Registry.Manifests(), nil
	}

	v, ok := pc.Manifests.Load(id)
	if !ok {
		return nil, fmt.Errorf("node %s did not report its kinds: %w", pc.NameOf(id), segue.ErrUnsupported)
	}

	byName, ok := v.(map[string]schema.Manifest)
	if !ok {
		return nil, segue.ErrInternal
	}

	return slices.SortedFunc(maps.Values(byName), func(a, b schema.Manifest) int {
		return slices.Compare([]byte(a.Kind), []byte(b.Kind))
	}), nil
}

// Head returns the version of a schema that a peer runs, or false if the peer has not announced that schema.
func (pc *Client) Head(id segue.NodeID, name string) (schema.Version, bool) {
	v, ok := pc.Manifests.Load(id)
	if !ok {
		return 0, false
	}

	manifests, ok := v.(map[string]schema.Manifest)
	m, known := manifests[name]

	return m.Head, ok && known
}

// SplitByRelease divides the unfenced hosts into the sources and the targets of a rollout to a release.
func (pc *Client) SplitByRelease(release string) (from, to []ownership.Member) {
	pc.Cluster.Table(func(t *ownership.Table) {
		for _, m := range t.Members {
			switch {
			case m.Fenced || !m.Hosting:
			case m.Release == release:
				to = append(to, m)
			default:
				from = append(from, m)
			}
		}
	})

	return from, to
}

// TrimResidue drops the residue that is needed only to convert a state back to versions that no host runs any
// more. It keeps everything while the version of any host is unknown.
func (pc *Client) TrimResidue(state schema.Schema, r schema.Residue) schema.Residue {
	oldest, known := state.Head(), true

	pc.Cluster.Table(func(t *ownership.Table) {
		for id, m := range t.Members {
			if m.Fenced || !m.Hosting || id == pc.Cluster.ID() {
				continue
			}

			head, ok := pc.Head(id, state.Name())
			oldest, known = min(oldest, head), known && ok
		}
	})

	if !known {
		return r
	}

	rest, err := r.Finalize(oldest, math.MaxUint32)
	if err != nil { // the next conversion reports the error
		return r
	}

	return rest
}

// Knows reports whether the node has announced its schemas.
func (pc *Client) Knows(id segue.NodeID) bool {
	_, ok := pc.Manifests.Load(id)

	return ok
}

// Hosts returns the nodes that may run processes now.
func (pc *Client) Hosts() (list []segue.NodeID) {
	pc.Cluster.Table(func(t *ownership.Table) {
		for id, m := range t.Members {
			if m.Hosting && !m.Fenced && !m.Suspended {
				list = append(list, id)
			}
		}
	})

	return list
}
