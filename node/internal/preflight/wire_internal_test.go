package preflight

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func TestPreflightWireFormat(t *testing.T) {
	t.Parallel()

	id := segue.NodeID{0xd0, 6: 0x40, 8: 0x80, 15: 1}
	tally := KindTally{
		Kind: "page", Passed: 1, Changed: 2, Failed: 3, Parked: 4, Ended: 5, Skipped: 6, Bytes: 7, Largest: 8, Which: "page/home", Pauses: []byte{9},
	}
	fail := Failure{Process: "page/home", Class: "transform", From: 1, To: 2, Op: "drop Visits", Field: "Visits", Reason: "why"}

	wiretest.Message(t, "compare", &CompareRequest{With: id})
	wiretest.Message(t, "compared", &CompareResponse{Plans: []comparison{{
		Kind: "page", Verdict: schema.VerdictConvert, Own: 2, Other: 1, Known: true, Notes: []string{"note"}, LossIn: true, LossOut: true, Reason: "why",
	}}})
	wiretest.Message(t, "count", &CountRequest{})
	wiretest.Message(t, "counted", &CountResponse{Counts: []processCount{{Shard: 3, Kind: "page", N: 4}}})
	wiretest.Message(t, "rehearse", &RehearseRequest{Shard: 3, To: id, After: "page/home", Time: 5})
	wiretest.Message(t, "rehearsed", &RehearseResponse{After: "page/home", Kinds: []KindTally{tally}, Failures: []Failure{fail}})
	wiretest.Message(t, "try", &DryRunRequest{Agree: true, Records: []DryRunRecord{{Process: "page/home", Record: []byte{1, 2}}}})
	wiretest.Message(t, "tried", &DryRunResponse{Results: []DryRunResult{{Took: 5, Parked: true, Failure: &fail}, {}}})
	wiretest.Message(t, "weigh", &MeasureRequest{To: id})
	wiretest.Message(t, "weighed", &MeasureResponse{Heavy: []oversized{{Process: "page/home", Bytes: 1, Pause: 2, Stays: "why"}}})
}
