package ownership

import "github.com/segue-cluster/segue"

// A Profile is what a node reports to the leader about itself, as input to placement. Profiles are not replicated
// and no command depends on them, so a new field needs no new command level. A leader ignores fields that it does
// not know. The zero Profile restricts nothing.
type Profile struct {
	// Zone and Machine name the node's failure domains; "" is unknown.
	Zone    string `msgpack:"z,omitempty"`
	Machine string `msgpack:"m,omitempty"`
	// Parked counts the processes that the node stores but cannot read, except those marked [Quarantined.Unread]
	// in the table.
	Parked int `msgpack:"pk,omitempty"`

	// Unchecked is set while the node checks whether its release can take the cluster's
	// state, and Incompatible is the reason why it cannot. Allowed is set if an operator
	// has made the node ready regardless.
	Unchecked    bool   `msgpack:"cu,omitempty"`
	Incompatible string `msgpack:"ci,omitempty"`
	Allowed      bool   `msgpack:"ca,omitempty"`
	// Rejected is the reason why the node stays unready after its release was turned down, for example by an
	// automatic rollout (one that the new nodes start themselves). Unchecked is also set for as long as such a
	// rollout keeps the node unready.
	Rejected string `msgpack:"cr,omitempty"`
	// Preparing is the progress of the automatic rollout that the node is about to start, such as that of its
	// rehearsal, or what its last stage waits for. Other nodes show it.
	Preparing string `msgpack:"cp,omitempty"`

	// Heirs says which nodes may get this node's shards when it drains.
	Heirs Heirs `msgpack:"he,omitempty"`

	// LowMemory is set while the node declines incoming shards and mirrors.
	LowMemory bool `msgpack:"lm,omitempty"`
	// MemoryPercent is the share of its memory limit that the node uses, rounded down to tens; 0 is also unknown.
	MemoryPercent int `msgpack:"mp,omitempty"`
	// StorageFault says what is wrong with the node's store.
	StorageFault string `msgpack:"sf,omitempty"`
	// Unverified is set until the node has reached its store and found it to be the cluster's, and while it reads
	// a checkpoint.
	Unverified bool `msgpack:"sv,omitempty"`
	// Sick says why the node's links or store are much worse than those of the others. It then gives its shards to their mirrors.
	Sick string `msgpack:"sk,omitempty"`
	// Avoids is a node that this one has just dropped as a mirror.
	Avoids segue.NodeID `msgpack:"av,omitempty"`
	// Restoring is set while the node has a checkpoint that it could restore again after a crash.
	Restoring bool `msgpack:"rs,omitempty"`

	// ReplacesMirrors is set if the node, as an owner, keeps a shard's old mirror until the newly assigned mirror
	// is in sync. MayAdopt is set while the node, as such a new mirror, has a complete copy that the log does not
	// show yet, and so could take the shard over if the owner died.
	ReplacesMirrors bool `msgpack:"rm,omitempty"`
	MayAdopt        bool `msgpack:"ad,omitempty"`
}

// Heirs is a choice of the nodes to which a draining node hands its state. The numbers are part of the wire format.
type Heirs uint8

// The choices, each stricter than the one before.
const (
	AnyHeirs      Heirs = iota // also nodes that only hold the state
	ServingHeirs               // also nodes on trial
	ApprovedHeirs              // nodes whose release is or was approved
)

// Restricted reports whether shards should go to other nodes if possible.
func (p Profile) Restricted() bool { return p.Unproven() || p.Declines() }

// Unproven reports whether the node's release is unchecked or incompatible.
func (p Profile) Unproven() bool { return p.Unchecked || p.Incompatible != "" }

// Declines reports whether the node declines more state: it is sick or low on memory, or its store is faulty or
// unverified.
func (p Profile) Declines() bool {
	return p.LowMemory || p.StorageFault != "" || p.Unverified || p.Sick != ""
}

// WithProfiles returns a read-only view of t that carries the given profiles.
func (t *Table) WithProfiles(profiles map[segue.NodeID]Profile) *Table {
	view := *t
	view.Profiles = profiles

	return &view
}
