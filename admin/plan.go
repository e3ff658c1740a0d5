package admin

import (
	"context"
	"net/http"

	"github.com/segue-cluster/segue"
)

// A Plan is what a rollout would do if it were started now.
type Plan struct {
	From     string         `json:"from"`     // release that most shards leave
	To       string         `json:"to"`       // release
	Ready    bool           `json:"ready"`    // the rollout would start
	Refusals []string       `json:"refusals"` // reasons why it would not, with remedies
	Kinds    []PlannedKind  `json:"kinds"`    // schemas of states, messages and replies, sorted by name
	Stages   []PlannedStage `json:"stages"`
	Moves    []PlannedMove  `json:"moves"` // from node to node
	// Heavy lists processes with more than 1 MiB of state outside containers, largest first. Such state cannot be
	// copied while in use, so these processes pause for its whole transfer, or cannot move at all.
	Heavy []HeavyProcess `json:"heavy"`
	// Warnings do not prevent the rollout.
	Warnings []string `json:"warnings,omitempty"`
	// Sample is a rehearsal of some processes that estimates sizes and pauses, or nil if the rollout
	// would be refused. Processes that fail in it would be quarantined.
	Sample *Rehearsal `json:"sample"`
	// Forecast is nil if the rollout would be refused, or if a node did not supply measurements.
	Forecast *Forecast `json:"forecast,omitempty"`
	// Order is nil if shards and clients would move together.
	Order *Order `json:"order,omitempty"`
	// Options lists the options of kinds that differ between From and To, sorted by kind and option.
	Options []ChangedOption `json:"options,omitempty"`
}

// A ChangedOption is an option of a kind that differs between two releases. The values are texts for operators.
type ChangedOption struct {
	Kind   string `json:"kind"`
	Option string `json:"option"` // named as in package node, such as "ExpireIdle"
	Old    string `json:"old"`
	New    string `json:"new"`
}

// A Forecast estimates the cost of a rollout from the writes observed during half a second, and from a sample of
// processes.
type Forecast struct {
	Seconds         float64 `json:"seconds"`           // time to move all state, without waits between stages
	DrainSeconds    float64 `json:"drain_seconds"`     // time for the slowest owner to hand off its state at a stop
	WritesPerSecond float64 `json:"writes_per_second"` // observed at the owners
	BakeCPUs        float64 `json:"bake_cpus"`         // extra CPUs that the new nodes would need to mirror these writes during the bake
	CPUs            int     `json:"cpus"`              // CPUs that the new nodes have
}

// A PlannedKind says whether the values of one schema can be converted between two releases.
type PlannedKind struct {
	Kind      string `json:"kind"`
	From      string `json:"from"`    // release
	Verdict   string `json:"verdict"` // a value of schema.Verdict
	Old       uint32 `json:"old"`     // version in the source release, 0 for none
	New       uint32 `json:"new"`     // version in the target release, 0 for none
	Processes uint64 `json:"processes"`
	// Notes describes the declared conversion steps. Loss lists the directions in which they lose data: "there"
	// (to the target release) and "back". Both are empty if a node did not report them.
	Notes  []string `json:"notes"`
	Loss   []string `json:"loss"`
	Reason string   `json:"reason"`
}

// PlannedStage is one stage of a [Plan].
type PlannedStage struct {
	Percent   int    `json:"percent"` // of all shards on the target release after the stage
	Shards    int    `json:"shards"`
	Processes uint64 `json:"processes"`
	// ClientPercent is the share of the clients on the target release. It is set only if the plan has an Order.
	ClientPercent int `json:"client_percent,omitempty"`
}

// PlannedMove lists the shards that would move between two nodes.
type PlannedMove struct {
	From      string          `json:"from"` // name of the node
	To        string          `json:"to"`   // name of the node
	Shards    []segue.ShardID `json:"shards"`
	Processes uint64          `json:"processes"`
}

// HeavyProcess is a process with oversized state; see [StartRequest.AcceptPauseMS].
type HeavyProcess struct {
	Process string  `json:"process"` // address
	Kind    string  `json:"kind"`
	Node    string  `json:"node"`            // name of its owner
	Bytes   uint64  `json:"bytes"`           // of its state
	PauseMS float64 `json:"pause_ms"`        // conservative estimate
	Stays   string  `json:"stays,omitempty"` // why it cannot move
}

// A PlanRequest asks what a rollout would do. The fields are those of
// [StartRequest].
type PlanRequest struct {
	To     string `json:"to"`
	Stages []int  `json:"stages,omitempty"`

	AcceptPauseMS  int64    `json:"accept_pause_ms,omitempty"`
	AcceptRestart  []string `json:"accept_restart,omitempty"`
	MaxQuarantined *int     `json:"max_quarantined,omitempty"`
}

// Plan predicts a rollout without starting it.
func (c *Client) Plan(ctx context.Context, r PlanRequest) (Plan, error) {
	return fetch[Plan](ctx, c, http.MethodPost, "/v1/plan", r)
}
