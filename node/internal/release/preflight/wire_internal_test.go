package preflight

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/release/answers"
	"github.com/segue-cluster/segue/node/internal/release/replay"
)

func TestPreflightWireFormat(t *testing.T) {
	t.Parallel()

	id := segue.NodeID{0xd0, 6: 0x40, 8: 0x80, 15: 1}
	tally := KindTally{
		Kind: "page", Passed: 1, Changed: 2, Failed: 3, Parked: 4, Ended: 5, Skipped: 6, Bytes: 7, Largest: 8, Which: "page/home", Pauses: []byte{9},
	}
	fail := Failure{Process: "page/home", Class: "transform", From: 1, To: 2, Op: "drop Visits", Field: "Visits", Reason: "why"}
	finding := answers.Finding{
		Handler: "page.visit", Field: "reply", Differs: 1, Noisy: 2, Clock: true, Declared: true, Keys: []string{"home"},
		Example: &answers.Example{Key: "home", Message: "{}", Old: "1", New: "2"},
	}
	value := answers.Value{Version: 1, Bytes: []byte{2}, Failure: "why"}
	effects := []answers.Effect{{Target: "id", Handler: "visit", After: 1, Period: 2, Message: value}}

	wiretest.Message(t, "compare", &CompareRequest{With: id})
	wiretest.Message(t, "compared", &CompareResponse{Plans: []comparison{{
		Kind: "page", Verdict: schema.VerdictConvert, Own: 2, Other: 1, Known: true, Notes: []string{"note"}, LossIn: true, LossOut: true, Reason: "why",
	}}})
	wiretest.Message(t, "count", &CountRequest{})
	wiretest.Message(t, "counted", &CountResponse{Counts: []processCount{{Shard: 3, Kind: "page", N: 4}}})
	wiretest.Message(t, "rehearse", &RehearseRequest{Shard: 3, To: id, After: "page/home", Time: 5})
	wiretest.Message(t, "rehearsed", &RehearseResponse{After: "page/home", Kinds: []KindTally{tally}, Failures: []Failure{fail}})
	wiretest.Message(t, "rehearse_further", &RehearseRequest{Shard: 3, To: id, Further: []ownership.Move{{Shard: 4, To: id}}})
	wiretest.Message(t, "rehearsed_further", &RehearseResponse{Further: 1})
	wiretest.Message(t, "try", &DryRunRequest{Agree: true, Records: []DryRunRecord{{Process: "page/home", Record: []byte{1, 2}}}})
	wiretest.Message(t, "tried", &DryRunResponse{Results: []DryRunResult{{Took: 5, Parked: true, Failure: &fail}, {}}})
	wiretest.Message(t, "answers", &AnswersRequest{
		Rehearse: RehearseRequest{Shard: 3, To: id}, Values: true, Messages: []GivenMessage{{Kind: "page", Handler: "visit", JSON: []byte("{}")}},
		Known: []answers.Finding{finding}, Census: map[string]uint64{"page": 4},
	})
	wiretest.Message(t, "answered", &AnswersResponse{Tally: answers.Tally{
		Coverage: []answers.Coverage{{Handler: "page.visit", Skipped: "why", Processes: 1}}, Findings: []answers.Finding{finding},
	}})
	wiretest.Message(t, "trial", &ReplayRequest{Copies: []ReplayCopy{{
		Process: "page/home", Record: []byte{1}, Replays: []replay.Replay{{Message: handoff.Body{Name: "visit", Bytes: []byte{2}}, Now: 3, Seed: 4}},
	}}})
	wiretest.Message(t, "outcomes", &ReplayResponse{
		Outcomes: []answers.Outcome{{Skipped: "why", Error: "error", Detail: "text", Reply: value, State: value, Ended: true, Timers: effects, Sends: effects}},
		Changes:  []answers.Change{{Handler: "page.visit", Field: "reply", Why: "why"}},
	})
	wiretest.Message(t, "trial_start", &ReplayRequest{Copies: []ReplayCopy{{
		Process: "page/home", Replays: []replay.Replay{{Message: handoff.Body{Name: replay.LoadMessage}, Timer: "id", Loads: true}},
	}}})
	wiretest.Message(t, "outcomes_start", &ReplayResponse{
		Outcomes: []answers.Outcome{{State: answers.Value{Dropped: []string{"Visits"}}}}, Starts: true, Inits: []string{"page"},
	})
	wiretest.Message(t, "outcomes_clock", &ReplayResponse{Clock: 1})
	wiretest.Message(t, "store", &StoreResponse{Unusable: "why"})
	wiretest.Message(t, "weigh", &MeasureRequest{To: id})
	wiretest.Message(t, "weighed", &MeasureResponse{Heavy: []oversized{{Process: "page/home", Bytes: 1, Pause: 2, Stays: "why"}}})
}

// Released nodes refuse a request with a field that they do not know.
func TestStrandedRequestOmitsTheOptionsOfKinds(t *testing.T) {
	t.Parallel()

	b, err := wire.Marshal(&StrandedRequest{Kinds: []string{"page"}, Catalog: peer.Catalog{
		Release: "1.0.0", Heads: map[string]schema.Version{"page.visit": 1}, Options: map[string]kind.Options{"page": {"ExpireIdle": "1h"}},
	}})
	if err != nil {
		t.Fatal(err)
	}

	wiretest.Golden(t, "stranded", b)
}
