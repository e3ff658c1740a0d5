package httpapi

import (
	"context"
	"iter"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// An AdminBackend is what [Admin] needs of a node. Its methods are called by
// several goroutines at once. What they return is not changed by the caller
// and must not change later.
type AdminBackend interface {
	Reader
	Surveyor
	Operator
	Capturer
	Quarantine
	Rehearser
}

// A Quarantine knows the processes that are not where their shards are, and makes those
// anew that are lost. It reads as a [Reader] does and changes as an [Operator] does.
type Quarantine interface {
	DeadLetterQueue

	Quarantined() []admin.Process
	// Place says where a process is, false as long as the cluster is not formed.
	Place(addr segue.Address) (admin.Place, bool)

	// RetryProcess sends a quarantined process to where its shard is. One that is
	// on its way already is left alone.
	RetryProcess(ctx context.Context, addr segue.Address) (admin.Process, error)

	// ResetProcess gives up the state of a process, if it has any, and makes it
	// anew.
	ResetProcess(ctx context.Context, addr segue.Address) (admin.Process, error)

	// AcceptLosses gives up what shards lost. Those that lost more than the request
	// knows are refused; for the others it is done all the same.
	AcceptLosses(ctx context.Context, r admin.AcceptRequest) (admin.Accepted, error)
}

// A Reader answers from the node's own table. Its methods do not block and
// also work without a leader.
type Reader interface {
	Position() Position
	Status() admin.Status
	Owners() []admin.Owner     // of every shard, by number
	Rollouts() []admin.Rollout // the newest first
	Losses() []admin.Loss      // the newest first

	// Events returns a reader of the events after an index, and of hints from now
	// on. If resume is set it is told when events after the index are not known
	// any more.
	Events(index uint64, resume bool) EventReader
}

// A Surveyor asks other nodes. Its methods work without a leader, as far as nodes
// answer.
type Surveyor interface {
	Voting
	Monitor

	// Members returns all nodes, by name. It asks the leader about leases, for at
	// most a second.
	Members(ctx context.Context) []admin.Member

	// Versions asks all nodes for their schemas, for a few seconds at most. Releases are in
	// the order of Status.
	Versions(ctx context.Context) []admin.ReleaseVersions

	// Cookies asks all nodes which cookies they use, for a few seconds at most.
	Cookies(ctx context.Context) admin.Cookies

	// RotateCookie makes the next step to the new cookie on all nodes, but for
	// those that are to be shut out.
	RotateCookie(ctx context.Context, without []segue.NodeID) (admin.Cookies, error)
}

// A Position says how far the node's table has come.
type Position struct {
	Index  uint64 // raft index of the last applied entry
	Leader string // name of the leader, "" if the node sees none: then the table may be stale
}

// An Operator carries out changes, wherever the leader is. Its methods return
// when the node's own table shows the change, so that a read that follows does
// too. Their contexts always have a deadline.
//
// Errors match the conditions of package segue, above all [segue.ErrRefused],
// [segue.ErrNotFound], [segue.ErrBadRequest], [segue.ErrNoLeader] and
// [segue.ErrOutcomeUnknown]. An error that is a [*ProblemError] is sent as it
// is.
type Operator interface {
	// StartRollout starts a rollout. A request id that was seen before returns
	// the rollout that it started, whatever has become of it.
	StartRollout(ctx context.Context, r admin.StartRequest) (admin.Rollout, error)

	// UndoRollout starts a rollout back to where the last one came from that is
	// completed or baking. Request ids count as for StartRollout.
	UndoRollout(ctx context.Context, r admin.UndoRequest) (admin.Rollout, error)

	// AbortRollout sends a rollout on its way back. For one that is on its way
	// back already it changes nothing; one that has ended is refused.
	AbortRollout(ctx context.Context, revision segue.Revision, r admin.AbortRequest) (admin.Rollout, error)

	// FinalizeRollout ends the bake of a rollout; one that is not baking is
	// refused, unless it is past that.
	FinalizeRollout(ctx context.Context, revision segue.Revision) (admin.Rollout, error)

	Pauser
	Drainer
}

// A Pauser holds rollouts. Its methods are as those of an [Operator], of which it is
// a part.
type Pauser interface {
	// PauseRollout keeps a rollout from moving more shards. For one that is paused it
	// changes nothing; one that has moved everything or goes back is refused.
	PauseRollout(ctx context.Context, revision segue.Revision, r admin.PauseRequest) (admin.Rollout, error)

	// ResumeRollout lets a rollout go on that is paused or rests. If too many processes
	// stayed behind they count no more against its budget. For one that goes on already
	// it changes nothing, unless the request is for all that is left. Request ids, never
	// empty, count as for StartRollout.
	ResumeRollout(ctx context.Context, revision segue.Revision, r admin.ResumeRequest) (admin.Rollout, error)

	// RetryRollout repeats the failed hook of an ended rollout or, if there is none, lets the
	// nodes of a failed automatic rollout start another.
	RetryRollout(ctx context.Context, revision segue.Revision) (admin.Rollout, error)

	// AcceptAnswers accepts differences that the gate "answers" found for a rollout.
	AcceptAnswers(ctx context.Context, revision segue.Revision, r admin.AcceptAnswersRequest) (admin.Rollout, error)
}

// A Drainer says which nodes own shards. Its methods are as those of an
// [Operator], of which it is a part.
type Drainer interface {
	// Drain moves everything off a node, which stays a member.
	Drain(ctx context.Context, node segue.NodeID) (admin.Member, error)

	// AllowRelease makes the present and future nodes of a release ready even if they
	// cannot take the cluster's state. A release that no member runs is refused.
	AllowRelease(ctx context.Context, release string) (admin.AllowedRelease, error)

	// Undrain lets a node own shards again.
	Undrain(ctx context.Context, node segue.NodeID) (admin.Member, error)

	// Leave has a node hand over everything, leave and end, as SIGTERM does. It returns when
	// that has begun. One without another that could take what it has is refused.
	Leave(ctx context.Context, node segue.NodeID) (admin.Member, error)

	// ForceLeave gives up a dead node and makes the cluster forget it. One that
	// is alive is refused.
	ForceLeave(ctx context.Context, node segue.NodeID) (admin.Member, error)
}

// A Rehearser tells what a rollout would do. It changes nothing. Errors are those
// of an [Operator], the same that the rollout itself would meet at its start.
type Rehearser interface {
	// Plan compares the releases and looks at a sample of the processes.
	Plan(ctx context.Context, r admin.PlanRequest) (admin.Plan, error)

	// Rehearse takes a copy of every process to the release and back. It calls
	// progress now and then, from one goroutine, and ends soon after ctx does. A
	// rehearsal that has begun has a result.
	Rehearse(ctx context.Context, r admin.RehearsalRequest, progress func(admin.Rehearsal)) (admin.Rehearsal, error)
}

// A Caller runs calls to processes.
type Caller interface {
	// Call sends body, a message of process to, to its owner and returns the
	// reply. body is JSON that has not been looked into, empty for no body.
	// requestID makes a retry take effect once; "" if the client gave none. form
	// says how the JSON is meant. ctx always has a deadline. Called by several
	// goroutines.
	//
	// Errors match the conditions of package segue. Owner and Token of the
	// result are used also if there is an error.
	Call(ctx context.Context, to segue.Address, message string, body []byte, requestID string, form Form) (Result, error)

	// Watch asks a query, and yields its reply as JSON, or the error that came instead, each
	// time that is another one, until ctx ends. Its own error says what is wrong
	// with the question. The other arguments are as those of Call.
	Watch(ctx context.Context, to segue.Address, message string, body []byte, form Form) (iter.Seq2[[]byte, error], error)
}

// A Form has the versions of message and reply in which a client speaks. 0 stands for
// that of the node's own release.
type Form struct {
	Message, Reply uint32
	Quoted         bool // the client wants 64-bit and big integers as strings
}

// A Result is what came of a call.
type Result struct {
	Body  []byte      // JSON, empty for null
	Owner string      // name of the node that ran it, "" if none did
	Token segue.Token // under which it ran, zero if it did not
}

// A Health answers the probes of [Ops]. Its methods are called by several
// goroutines and must answer at once; each returns all its checks, in an order
// that does not change.
type Health interface {
	// Live says whether this OS process works. It must not depend on others.
	Live() []Check
	// Ready says whether the node can serve or forward calls.
	Ready() []Check
	// ReadyForHandoff says whether the node can receive shards.
	ReadyForHandoff() []Check
	// Started says whether starting is over.
	Started() []Check
	// Admitted is Ready until that first passes, and then Live.
	Admitted() []Check
}

// A Check is one thing that was looked at.
type Check struct {
	Name string
	Err  error // why it failed, nil if it did not
}
