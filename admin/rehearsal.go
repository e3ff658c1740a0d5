package admin

import (
	"context"
	"io"
	"net/http"
	"time"
)

// MaxRehearsal is the longest that a rehearsal may take.
const MaxRehearsal = time.Hour

// RehearsalResult is the outcome of a rehearsal.
type RehearsalResult string

// The results.
const (
	RehearsalRuns       RehearsalResult = "running"
	RehearsalPassed     RehearsalResult = "passed"     // every state survived the round trip unchanged
	RehearsalFailed     RehearsalResult = "failed"     // some states failed or changed
	RehearsalIncomplete RehearsalResult = "incomplete" // no failures, but some states were not tested
)

// Rehearsal reports the conversion of copies of all processes to another release and back. Live
// processes are not affected.
type Rehearsal struct {
	From      string          `json:"from"` // release that most shards leave
	To        string          `json:"to"`   // release
	Result    RehearsalResult `json:"result"`
	Seconds   float64         `json:"seconds"`   // elapsed time
	Processes uint64          `json:"processes"` // processes to rehearse; counted again for the final report
	Rehearsed uint64          `json:"rehearsed"` // sum of passed, changed, failed and parked
	Kinds     []RehearsedKind `json:"kinds"`     // sorted by name
	// Failures are the first 100 states that failed or changed, sorted by address.
	Failures []RehearsalFailure `json:"failures"`
	// Unfinished describes the parts that could not be completed.
	Unfinished []string `json:"unfinished"`
	// Unseen describes the processes that were skipped because a turn outlasted the wait for them.
	Unseen []string `json:"unseen,omitempty"`
	// Answers compares the behavior of the releases. It does not affect Result. It is nil in
	// progress reports and in the sample of a plan.
	Answers *Answers `json:"answers,omitempty"`
}

// A RehearsedKind counts the processes of one kind.
type RehearsedKind struct {
	Kind    string `json:"kind"`
	Passed  uint64 `json:"passed"`  // unchanged by the round trip
	Changed uint64 `json:"changed"` // changed by the round trip
	Failed  uint64 `json:"failed"`  // conversion failed in either direction
	Parked  uint64 `json:"parked"`  // the release does not define the kind and would park them
	Ended   uint64 `json:"ended"`   // ended before they were copied
	Skipped uint64 `json:"skipped"` // poisoned, moving, or too busy to be copied
	Bytes   uint64 `json:"bytes"`   // total size of the records
	Largest uint64 `json:"largest"` // size of the largest record, in bytes
	Process string `json:"process"` // address of the process with that record
	// PauseMS is the predicted pause, from encoding, conversion and transfer times.
	PauseMS PauseMS `json:"pause_ms"`
}

// RehearsalFailure describes a process that failed to convert or changed in the round trip. Its error texts come
// from the kind's functions; the state itself is not included.
type RehearsalFailure struct {
	Process string `json:"process"` // address
	Class   string `json:"class"`   // "changed", or the schema.Class of the error
	From    uint32 `json:"from"`    // version before the step that failed, 0 if none did
	To      uint32 `json:"to"`      // version after that step
	Op      string `json:"op"`      // the step's operation, "" if unknown
	Field   string `json:"field"`   // "" if unknown
	Reason  string `json:"reason"`
}

// A RehearsalRequest asks for a rehearsal.
type RehearsalRequest struct {
	To string `json:"to"` // release. Required.
	// Values adds an example with real values, which may be personal data, to each difference.
	Values bool `json:"values,omitempty"`
	// Messages are run on every process of their kind: at most [MaxSampleMessages], of 16 KiB each.
	Messages *[]SampleMessage `json:"messages,omitempty"` // a pointer, so that requests can be compared with ==
}

// Samples returns Messages, or nil if there are none.
func (r RehearsalRequest) Samples() []SampleMessage {
	if r.Messages == nil {
		return nil
	}

	return *r.Messages
}

// Rehearse converts a copy of every process to a release and back. It calls progress, if not nil,
// with each update, including the result. Canceling ctx stops the rehearsal.
func (c *Client) Rehearse(ctx context.Context, r RehearsalRequest, progress func(Rehearsal)) (Rehearsal, error) {
	for re, err := range fetchLines[Rehearsal](ctx, c, http.MethodPost, "/v1/rehearsals", r) {
		if err != nil {
			return re, err
		}

		if progress != nil {
			progress(re)
		}

		if re.Result != RehearsalRuns {
			return re, nil
		}
	}

	return Rehearsal{}, c.transportError(ctx, io.ErrUnexpectedEOF)
}
