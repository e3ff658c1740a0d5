package admin

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/segue-cluster/segue"
)

// GateAnswers is the gate that stops a rollout before its first move if [Answers] has an
// unexpected difference.
const GateAnswers = "answers"

// AnswersVerdict is the outcome of a comparison of behavior.
type AnswersVerdict string

// The verdicts.
const (
	AnswersPass   AnswersVerdict = "pass"    // no unexpected difference in what was compared
	AnswersFail   AnswersVerdict = "fail"    // at least one unexpected difference
	AnswersNoData AnswersVerdict = "no data" // nothing could be compared
)

// Answers reports how two releases handled the same messages on copies of the same processes. Handlers are named
// as kind.handler. The functions that create or load a process's first state are named kind.Init and kind.Loader.
type Answers struct {
	Verdict     AnswersVerdict    `json:"verdict"`
	Summary     string            `json:"summary"`                // one sentence
	Compared    []ComparedHandler `json:"compared,omitempty"`     // sorted by handler
	Differences []Difference      `json:"differences,omitempty"`  // unexpected ones first
	NotCompared []NotCompared     `json:"not_compared,omitempty"` // sorted by handler
	// Omitted counts the entries that were dropped from these three lists to fit the report into a rollout's
	// ledger.
	Omitted int `json:"omitted,omitempty"`
	// OmittedUnexpected counts the unexpected differences among the omitted entries. [Client.AcceptAnswers] cannot
	// accept a difference until the report of a later rollout lists it.
	OmittedUnexpected int `json:"omitted_unexpected,omitempty"`
}

// A ComparedHandler counts the processes on which both releases ran a handler.
type ComparedHandler struct {
	Handler   string `json:"handler"`
	Processes uint64 `json:"processes"`
}

// DifferenceStatus says whether a difference fails the gate.
type DifferenceStatus string

// The statuses. Only the first fails the gate.
const (
	DifferenceUnexpected DifferenceStatus = "unexpected"
	DifferenceDeclared   DifferenceStatus = "declared" // marked as intended in the code, with node.Changed
	DifferenceAccepted   DifferenceStatus = "accepted" // by an operator
	DifferenceNoise      DifferenceStatus = "noise"    // ignored, because the field also varies between runs of the old release
)

// A Difference is one field of one handler in which the releases differ.
type Difference struct {
	Handler string `json:"handler"`
	// Field is a path into the handler's outcome. It begins with reply, error, state, timers, sends or ended, as
	// in "reply.Items[].Price". If a [DifferenceNoise] affects only the order or the keys of a collection, the
	// path ends in " (order)" or " (keys)".
	Field     string           `json:"field"`
	Status    DifferenceStatus `json:"status"`
	Processes uint64           `json:"processes"`
	Keys      []string         `json:"keys,omitempty"` // keys of up to three of these processes
	// Panic is set if the handler panics only on the new release. Field is then "error". A panic can be neither declared nor
	// accepted.
	Panic bool `json:"panic,omitempty"`
	// Example is set only if [RehearsalRequest].Values was set, and never in a ledger.
	Example *DifferenceExample `json:"example,omitempty"`
}

// A DifferenceExample has the values of a difference for one process, each cut to 512 bytes.
type DifferenceExample struct {
	Key     string `json:"key"`
	Message string `json:"message"`
	Old     string `json:"old"`
	New     string `json:"new"`
}

// NotCompared counts the processes on which a handler was not compared for one reason.
type NotCompared struct {
	Handler   string `json:"handler"` // kind.* stands for all handlers of the kind
	Reason    string `json:"reason"`
	Processes uint64 `json:"processes"`
}

// MaxSampleMessages limits [RehearsalRequest].Messages.
const MaxSampleMessages = 256

// A SampleMessage is a message that a rehearsal runs in addition to those that owners have sampled from real
// calls.
type SampleMessage struct {
	Kind    string          `json:"kind"`
	Handler string          `json:"handler"`
	Message json.RawMessage `json:"message"` // the JSON body of a gateway call to the current release
}

// AcceptAnswersRequest is the argument of [Client.AcceptAnswers].
type AcceptAnswersRequest struct {
	// Only limits the acceptance to some differences, each as HANDLER or HANDLER:FIELD, or to some regressions, by name.
	// Default: all.
	Only []string `json:"only,omitempty"`
}

// AcceptAnswers accepts the differences or [Regression]s that stopped a rollout, for later rollouts to the same
// release. If the nodes had started the rollout automatically, they start it again once all are accepted. Revision
// 0 means the latest.
func (c *Client) AcceptAnswers(ctx context.Context, revision segue.Revision, r AcceptAnswersRequest) (Rollout, error) {
	return fetch[Rollout](ctx, c, http.MethodPost, "/v1/rollouts/"+revisionRef(revision)+"/accept", r)
}
