package httpapi

import (
	"context"
	"iter"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// An AdminBackend is the part of a node that [Admin] uses. Its methods are called concurrently. Neither the caller
// nor the backend may modify a returned value.
//
// A method that changes nodes, rollouts, quarantined processes or losses works wherever the leader is. It returns
// when the node's own table shows the change, so that a read that follows does too. Its context always has a deadline.
//
// Errors match the conditions of package segue, above all [segue.ErrRefused], [segue.ErrNotFound],
// [segue.ErrBadRequest], [segue.ErrNoLeader] and [segue.ErrOutcomeUnknown]. A [*ProblemError] is sent as it is.
type AdminBackend interface {
	Reader
	Rewriter

	// Nodes. Members and Versions work without a leader, using the nodes that respond.

	// Members returns all nodes, by name. It asks the leader about leases, for at
	// most a second.
	Members(ctx context.Context) []admin.Member

	// Versions asks all nodes for their schemas, for a few seconds at most. Releases are in
	// the order of Status.
	Versions(ctx context.Context) []admin.ReleaseVersions

	// Drain moves everything off a node, which stays a member.
	Drain(ctx context.Context, node segue.NodeID) (admin.Member, error)

	// Undrain lets a node own shards again.
	Undrain(ctx context.Context, node segue.NodeID) (admin.Member, error)

	// Leave makes a node hand off its shards, leave and exit, as SIGTERM does. It returns once that has begun, and
	// refuses if no other node could take the shards.
	Leave(ctx context.Context, node segue.NodeID) (admin.Member, error)

	// ForceLeave fences a dead node and removes it from the cluster. It refuses a live node.
	ForceLeave(ctx context.Context, node segue.NodeID) (admin.Member, error)

	// Raft and cookies. Cookies and RotateCookie work without a leader, using the nodes that respond.

	// Raft asks all nodes for their log positions, for at most a second. It works without a leader.
	Raft(ctx context.Context) (admin.Raft, error)

	// TransferLeader makes a voter the leader, any other than the present one if
	// node is zero.
	TransferLeader(ctx context.Context, node segue.NodeID) (admin.Raft, error)

	// RemoveServer removes a fenced voter from the Raft configuration.
	RemoveServer(ctx context.Context, node segue.NodeID) (admin.Raft, error)

	// Recover restores a leader after the permanent loss of a quorum.
	Recover(ctx context.Context, r admin.RecoverRequest) (admin.Recovery, error)

	// Cookies asks all nodes which cookies they use, for a few seconds at most.
	Cookies(ctx context.Context) admin.Cookies

	// RotateCookie takes the next step of a cookie rotation on all nodes except the listed ones, which will be
	// locked out.
	RotateCookie(ctx context.Context, without []segue.NodeID) (admin.Cookies, error)

	// Previews of a rollout. They change nothing, and return the errors that starting the rollout would.

	// Plan compares the releases and looks at a sample of the processes.
	Plan(ctx context.Context, r admin.PlanRequest) (admin.Plan, error)

	// Rehearse converts a copy of every process to the release and back. It calls progress periodically, from one
	// goroutine, and returns soon after ctx ends. Once begun, a rehearsal always has a result.
	Rehearse(ctx context.Context, r admin.RehearsalRequest, progress func(admin.Rehearsal)) (admin.Rehearsal, error)

	// Rollouts.

	// AllowRelease makes the present and future nodes of a release ready even if they
	// cannot take the cluster's state. A release that no member runs is refused.
	AllowRelease(ctx context.Context, release string) (admin.AllowedRelease, error)

	// RevokeRelease ends the effect of AllowRelease. A release without an override is refused.
	RevokeRelease(ctx context.Context, release string) (admin.AllowedRelease, error)

	// StartRollout starts a rollout. A repeated request ID returns the rollout that it started, in any phase.
	StartRollout(ctx context.Context, r admin.StartRequest) (admin.Rollout, error)

	// UndoRollout starts a rollout that reverses the last completed or baking one. Request IDs work as in
	// StartRollout.
	UndoRollout(ctx context.Context, r admin.UndoRequest) (admin.Rollout, error)

	// PauseRollout stops a rollout from moving more shards. It does nothing if the rollout is paused, and refuses
	// one that has moved all shards or is rolling back.
	PauseRollout(ctx context.Context, revision segue.Revision, r admin.PauseRequest) (admin.Rollout, error)

	// ResumeRollout continues a rollout that is paused or waiting between stages. If it paused because too many
	// processes were quarantined, those no longer count against its limit. A running rollout is unaffected, unless
	// r.Full asks to skip the remaining stages. The request ID is never empty and works as in StartRollout.
	ResumeRollout(ctx context.Context, revision segue.Revision, r admin.ResumeRequest) (admin.Rollout, error)

	// AbortRollout starts a rollback. It does nothing if the rollback has begun, and refuses a rollout that has
	// ended.
	AbortRollout(ctx context.Context, revision segue.Revision, r admin.AbortRequest) (admin.Rollout, error)

	// FinalizeRollout ends the bake period. It refuses a rollout that is neither baking nor past its bake.
	FinalizeRollout(ctx context.Context, revision segue.Revision) (admin.Rollout, error)

	// RetryRollout repeats the failed hook (an action on an external system) of an ended rollout. If no hook
	// failed and the rollout was an automatic one that failed, it lets the target release's nodes start a new
	// rollout.
	RetryRollout(ctx context.Context, revision segue.Revision) (admin.Rollout, error)

	// AcceptAnswers accepts the differences between the two releases' behavior that the gate "answers" found.
	AcceptAnswers(ctx context.Context, revision segue.Revision, r admin.AcceptAnswersRequest) (admin.Rollout, error)

	// Surveys of all processes. They work without a leader, and list the nodes that do not respond.

	// Keys yields the keys of all processes of a kind that begin with a prefix. Nothing
	// follows an error.
	Keys(ctx context.Context, kind, prefix string) iter.Seq2[string, error]

	// Trouble lists the processes with faults, such as poisoned ones. It returns within a few seconds.
	Trouble(ctx context.Context) admin.Trouble

	// Top ranks the busiest, slowest and largest processes. It observes them for the duration window, and returns
	// at most a few seconds later.
	Top(ctx context.Context, window time.Duration, limit int) admin.Top

	// Forecast predicts the losses of each kind in a failure. It returns within a few seconds.
	Forecast(ctx context.Context) admin.LossForecast

	// The state of processes on any node. The HTTP handlers have already validated the syntax of the requests.

	// GetProcess returns the state, timers and outbox of a process.
	GetProcess(ctx context.Context, process segue.Address) (admin.ProcessDetail, error)

	// PutProcess replaces the state of a process.
	PutProcess(ctx context.Context, process segue.Address, r admin.PutRequest) (admin.PutResult, error)

	// PatchProcess changes chosen fields of a process.
	PatchProcess(ctx context.Context, process segue.Address, r admin.PatchRequest) (admin.PutResult, error)

	// CallProcess sends a message to a process.
	CallProcess(ctx context.Context, process segue.Address, r admin.CallRequest) (admin.CallResult, error)

	// DeleteProcesses yields the addresses of the deleted processes. Nothing follows an error.
	// The context has no deadline.
	DeleteProcesses(ctx context.Context, r admin.DeleteRequest) iter.Seq2[string, error]

	// Capture returns the redacted state of a process on any node.
	Capture(ctx context.Context, process segue.Address) (admin.Capture, error)

	// Quarantined and lost processes. Quarantined and Place follow the rules of [Reader].

	// Quarantined lists the quarantined processes.
	Quarantined() []admin.Process

	// Place returns the location of a process, or false until the cluster has formed.
	Place(addr segue.Address) (admin.Place, bool)

	// RetryProcess moves a quarantined process to its shard's owner. It does nothing if the process is already
	// moving.
	RetryProcess(ctx context.Context, addr segue.Address) (admin.Process, error)

	// ResetProcess discards any state of a process and recreates it.
	ResetProcess(ctx context.Context, addr segue.Address) (admin.Process, error)

	// AcceptLosses accepts the losses of shards. It refuses a shard with a loss after the index r.Seen, which the
	// operator cannot have reviewed, but still accepts the other shards.
	AcceptLosses(ctx context.Context, r admin.AcceptRequest) (admin.Accepted, error)

	// Dead letters.

	// DeadLetters lists one page of undeliverable messages.
	DeadLetters(ctx context.Context, f admin.DeadLetterFilter, cursor string) (admin.DeadLetters, error)

	// ResolveDeadLetters discards dead letters, or requeues as many as fit the sender's
	// outbox. If an ID is unknown it changes nothing.
	ResolveDeadLetters(ctx context.Context, action admin.DeadLetterAction, r admin.DeadLetterRequest) (admin.DeadLetterResult, error)

	// ResolveDeadLettersInBulk reports its progress from the calling goroutine. The context has no deadline.
	ResolveDeadLettersInBulk(
		ctx context.Context, action admin.DeadLetterAction, r admin.BulkDeadLetterRequest, progress func(admin.BulkDeadLetterResult),
	) (admin.BulkDeadLetterResult, error)
}

// A Reader answers from the node's own table. Its methods do not block and
// also work without a leader.
type Reader interface {
	Position() Position
	Status() admin.Status
	Owners() []admin.Owner     // one for each shard, by shard number
	Rollouts() []admin.Rollout // the newest first
	Losses() []admin.Loss      // the newest first

	// Events returns a reader of the events after an index, and of future hints (local observations that are not
	// in the Raft log). If resume is set, the reader reports a gap when some of those events are no longer
	// retained.
	Events(index uint64, resume bool) EventReader
}

// A Position describes how current the node's table is.
type Position struct {
	Index  uint64 // raft index of the last applied entry
	Leader string // name of the leader, "" if the node sees none: then the table may be stale
}

// A Caller runs calls to processes. It adds a reply to the memory claim of its context, if that has one.
type Caller interface {
	// Call sends a message to the owner of a process and returns the reply. The body is undecoded JSON and may be
	// empty; form gives its schema version. The requestID is the client's idempotency key, or "". The context
	// always has a deadline. Call is used concurrently.
	//
	// Errors match the conditions of package segue. Owner and Token of the
	// result are used also if there is an error.
	Call(ctx context.Context, to segue.Address, message string, body []byte, requestID string, form Form) (Result, error)

	// Watch yields a query's JSON reply or error whenever that changes, until ctx ends. Watch itself fails if the
	// request is invalid. The arguments are as for Call.
	Watch(ctx context.Context, to segue.Address, message string, body []byte, form Form) (iter.Seq2[[]byte, error], error)
}

// A Form holds the schema versions that a client uses for a message and its reply. Zero means the version of the
// node's own release.
type Form struct {
	Message, Reply uint32
	Quoted         bool // the client wants 64-bit and big integers as strings
}

// A Result is the outcome of a call.
type Result struct {
	Body  []byte      // JSON, empty for null
	Owner string      // name of the node that ran the call, "" if none did
	Token segue.Token // fencing token of the call, zero if it did not run
}

// A Health answers the probes of [Ops]. Its methods are called by several
// goroutines and must answer at once; each returns all its checks, in an order
// that does not change.
type Health interface {
	// Live reports whether this OS process works. It must not depend on other nodes.
	Live() []Check
	// Ready says whether the node can serve or forward calls.
	Ready() []Check
	// ReadyForHandoff says whether the node can receive shards.
	ReadyForHandoff() []Check
	// Started reports whether startup has finished.
	Started() []Check
	// Admitted returns the checks of Ready until they have passed once, and those of Live from then on.
	Admitted() []Check
}

// A Check is the result of one health check.
type Check struct {
	Name string
	Err  error // why it failed, nil if it did not
	// Pending is set if Err describes normal progress, and not a fault.
	Pending bool
}
