package gates

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/release/resources"
)

// TurnsRequest asks a node for its turn statistics.
type TurnsRequest struct {
	Collect bool `msgpack:"c,omitempty"` // see [resources.Meter.Read]
}

// TurnsResponse is the [gate.Turns] of a node since its start, or of a release during a rollout.
type TurnsResponse struct {
	Took   []uint64 `msgpack:"t"`
	Failed uint64   `msgpack:"f"`
	Waits  []uint64 `msgpack:"w,omitempty"`
	Memory uint64   `msgpack:"m,omitempty"` // bytes in use now, per node; 0 if unknown

	FailedTimers uint64 `msgpack:"e,omitempty"`

	// Handlers has the runs of each handler on a node.
	//
	// Kept for 0.7.0: that release compares them while it has no baseline.
	Handlers map[string]handlerRuns `msgpack:"h,omitempty"`

	Usage *resources.Reading `msgpack:"u,omitempty"` // of a node
	Start uint64             `msgpack:"r,omitempty"` // of a node; see [cluster.Cluster.Start]
}

type handlerRuns struct {
	Succeeded uint64 `msgpack:"s"`
	Failed    uint64 `msgpack:"f,omitempty"`
	Sample    string `msgpack:"e,omitempty"`
}

func turnsResponse(t gate.Turns, memory uint64) TurnsResponse {
	return TurnsResponse{Took: t.Took, Failed: t.Failed, Waits: t.Waits, Memory: memory, FailedTimers: t.FailedTimers}
}

func (r *TurnsResponse) turns() gate.Turns {
	return gate.Turns{Took: r.Took, Failed: r.Failed, Waits: r.Waits, FailedTimers: r.FailedTimers}
}

// totals are the measurements of a rollout so far. Their slices and maps are never modified.
type totals struct {
	ElapsedMS int64         `msgpack:"e"` // time covered by samples
	Step      string        `msgpack:"s"` // the stage at the last sample, such as "50%" or "bake"
	Old       TurnsResponse `msgpack:"o"`
	New       TurnsResponse `msgpack:"n"`
	Overview  *overview     `msgpack:"v,omitempty"`

	ObservedMS int64 `msgpack:"b,omitempty"` // the part of ElapsedMS that the evaluating node sampled itself
}

// VerdictRequest asks a node for the latest verdict of the gates.
type VerdictRequest struct{}

// VerdictResponse is a [rollout.Judgement] with the measurements behind it.
type VerdictResponse struct {
	Revision segue.Revision `msgpack:"r"`
	Verdict  gate.Verdict   `msgpack:"v"`
	Why      string         `msgpack:"w"`
	Each     []gateResult   `msgpack:"e"`
	Idle     bool           `msgpack:"i,omitempty"`
	Fixes    bool           `msgpack:"f,omitempty"`
	Holds    bool           `msgpack:"h,omitempty"`
	Declines bool           `msgpack:"d,omitempty"` // the node lacks credentials for a gate's URL, so another node must evaluate
	Totals   totals         `msgpack:"t"`

	// Seniority is always set: the node follows the order of [candidates].
	//
	// Kept for 0.7.0: without it, that release passes the node over as an evaluator.
	Seniority bool `msgpack:"s,omitempty"`
}

type gateResult struct {
	Gate    string       `msgpack:"g"`
	Verdict gate.Verdict `msgpack:"v"`
	Why     string       `msgpack:"w"`
}

func verdictResponse(j rollout.Judgement, sum totals) *VerdictResponse {
	r := &VerdictResponse{
		Revision: j.Revision, Verdict: j.Verdict, Why: codec.Clip(j.Why), Idle: j.Idle, Fixes: j.Fixes, Holds: j.Holds, Totals: sum,
	}
	for _, o := range j.Each {
		r.Each = append(r.Each, gateResult{Gate: codec.Clip(o.Gate), Verdict: o.Verdict, Why: codec.Clip(o.Why)})
	}

	return r
}

func (r *VerdictResponse) judgement() rollout.Judgement {
	j := rollout.Judgement{Revision: r.Revision, Verdict: r.Verdict, Why: r.Why, Idle: r.Idle, Fixes: r.Fixes, Holds: r.Holds}
	for _, o := range r.Each {
		j.Each = append(j.Each, gate.Opinion(o))
	}

	return j
}
