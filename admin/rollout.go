package admin

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// An AllowedRelease names a release whose nodes become ready even if they cannot take the
// cluster's state. It is both request and response.
type AllowedRelease struct {
	Release string `json:"release"`
}

// AllowRelease approves a release, and overrides its checks until [Client.RevokeRelease].
func (c *Client) AllowRelease(ctx context.Context, release string) (AllowedRelease, error) {
	return fetch[AllowedRelease](ctx, c, http.MethodPost, "/v1/allowed-releases", AllowedRelease{Release: release})
}

// RevokeRelease ends the override of a release, which is then rejected. With automatic rollouts, its nodes stop serving.
func (c *Client) RevokeRelease(ctx context.Context, release string) (AllowedRelease, error) {
	return fetch[AllowedRelease](ctx, c, http.MethodPost, "/v1/revoked-releases", AllowedRelease{Release: release})
}

// Phase is the state of a rollout.
type Phase string

// The phases of a rollout.
const (
	Pending     Phase = "pending"
	Preflight   Phase = "preflight"
	Rehearsing  Phase = "rehearsing"
	Progressing Phase = "progressing"
	Paused      Phase = "paused" // until an operator resumes it
	Gating      Phase = "gating" // waiting between stages; continues automatically
	Baking      Phase = "baking"
	Finalizing  Phase = "finalizing"
	Completed   Phase = "completed"
	Aborting    Phase = "aborting"
	RollingBack Phase = "rolling_back"
	RolledBack  Phase = "rolled_back" // all shards are back on the source release
	Failed      Phase = "failed"      // can neither finish nor roll back without an operator
)

// Ended reports whether p is a terminal phase.
func (p Phase) Ended() bool { return p == Completed || p == RolledBack || p == Failed }

// A RolloutSummary is the part of a [Rollout] that [Status] shows.
type RolloutSummary struct {
	Revision segue.Revision `json:"revision"`
	From     string         `json:"from"` // release
	To       string         `json:"to"`   // release
	Phase    Phase          `json:"phase"`
	Stage    int            `json:"stage"`             // number of the stage in Stages, from 1
	Stages   []int          `json:"stages"`            // cumulative percentages of all shards, ending with 100
	Message  string         `json:"message,omitempty"` // why it is in this phase
	Started  time.Time      `json:"started"`
	Updated  time.Time      `json:"updated"` // of the last change of phase or stage
	Share    Share          `json:"share"`   // progress of the shards towards the target release
	// BakeMS is the bake period; see [StartRequest].
	BakeMS int64 `json:"bake_ms,omitempty"`
	// StageMS is the wait between stages; see [StartRequest].
	StageMS int64 `json:"stage_ms,omitempty"`
	// Gates are the health checks; see [StartRequest].
	Gates []string `json:"gates,omitempty"`
	// Automatic is set if the target release's nodes started the rollout themselves.
	Automatic bool `json:"automatic,omitempty"`
	// Order is set if shards and clients change their release one after the other. Stages may then repeat a percentage or
	// begin with 0, and ClientStages has the clients' percentage for each of them.
	Order        *Order `json:"order,omitempty"`
	ClientStages []int  `json:"client_stages,omitempty"`
}

// An Order says whether the shards or the clients of a rollout go first, and why.
type Order struct {
	First  First  `json:"first"`
	Reason string `json:"reason"`
}

// First names what a rollout moves first.
type First string

// The values of [First].
const (
	ShardsFirst  First = "shards"  // the release adds something that its clients may call
	ClientsFirst First = "clients" // the release removes something that the old release's clients may call
)

// A Rollout is one change of release.
type Rollout struct {
	RolloutSummary

	Undoes    segue.Revision `json:"undoes,omitempty"`  // the rollout that this one undoes
	Aborted   bool           `json:"aborted,omitempty"` // by an operator
	Actor     string         `json:"actor"`             // who started it
	Reason    string         `json:"reason"`            // given by the actor
	RequestID string         `json:"request_id"`
	Ledger    Ledger         `json:"ledger"`

	MaxQuarantined *int   `json:"max_quarantined,omitempty"` // see [StartRequest]
	OverBudget     string `json:"over_budget,omitempty"`
	AcceptPauseMS  int64  `json:"accept_pause_ms,omitempty"`
	NoPacing       bool   `json:"no_pacing,omitempty"`

	// Canary lists the processes whose shards form the first stage.
	Canary []string `json:"canary,omitempty"`

	// Opinions holds the latest result of each gate. The gate "crashes" runs along with any other gate; if it was
	// not requested, it is listed last, and only if it has anything to report.
	Opinions []Opinion `json:"opinions,omitempty"`

	// Measurements holds the routes and resources of both releases, if this node saw the rollout.
	Measurements *Measurements `json:"measurements,omitempty"`

	// Warnings is set only in the response that starts the rollout.
	Warnings []string `json:"warnings,omitempty"`
}

// Opinion is the result of a gate.
type Opinion struct {
	Gate    string `json:"gate"`
	Verdict string `json:"verdict"` // pass, fail, or no data
	Why     string `json:"why"`
}

// Share counts shards by their progress towards a release.
type Share struct {
	At     int `json:"at"`     // owned by the release and assigned nowhere else
	Moving int `json:"moving"` // moving to the release
	Held   int `json:"held"`   // due to move, but held
	Total  int `json:"total"`  // all shards
}

// Ledger totals the moves of a rollout, including any rollback.
type Ledger struct {
	Moved           uint64  `json:"moved"`       // processes; one that moved twice counts twice
	Quarantined     uint64  `json:"quarantined"` // processes that could not move
	Held            []Held  `json:"held"`        // shards, newest last
	Lost            uint64  `json:"lost"`        // processes
	Shards          uint64  `json:"shards"`      // moves of shards
	Bytes           uint64  `json:"bytes"`       // of the moved records
	Digest          string  `json:"digest"`      // of the moved records, 64 hexadecimal digits
	AbortedSessions uint64  `json:"aborted_sessions"`
	Restarts        uint64  `json:"restarts"` // owners that failed during the rollout
	PauseMS         PauseMS `json:"pause_ms"`

	// QuarantinedProcesses stayed where they were while their shard moved, newest last.
	QuarantinedProcesses []Held `json:"quarantined_processes,omitempty"`

	// Pacing counts how often each rule that balances handoffs against calls applied: throttled, backed_off,
	// narrowed, writes_throttled, writes_stopped, gave_up. See "Pacing" in docs/guides/roll-out.md.
	Pacing map[string]uint64 `json:"pacing,omitempty"`

	// Hooks are the hooks that apply to the rollout, in the order in which they run.
	Hooks []HookResult `json:"hooks,omitempty"`

	// Answers compares how the two releases handled the same messages. It is set if the rollout had [GateAnswers].
	Answers *Answers `json:"answers,omitempty"`

	// Regressions lists the entry points for which the errors gate rolled the release back. It is empty after a panic or a
	// hung turn, which cannot be accepted.
	Regressions []Regression `json:"regressions,omitempty"`
}

// Held identifies a shard or process that could not move.
type Held struct {
	Shard   segue.ShardID `json:"shard"`
	Process string        `json:"process,omitempty"` // address of the process that could not move
	Reason  string        `json:"reason"`
}

// PauseMS is the distribution of cutover pauses, in milliseconds. Max is exact; the quantiles
// overestimate by at most 4.5%.
type PauseMS struct {
	P50  float64 `json:"p50"`
	P99  float64 `json:"p99"`
	P999 float64 `json:"p999"`
	Max  float64 `json:"max"`
}

// A StartRequest asks for a rollout.
type StartRequest struct {
	To     string `json:"to"`               // release. Required.
	Stages []int  `json:"stages,omitempty"` // cumulative percentages ending with 100; default 5, 50, 100
	Reason string `json:"reason,omitempty"` // at most [MaxText] bytes
	Actor  string `json:"actor,omitempty"`  // caller's name, not verified; default "api"
	// BakeMS is how long the former owners remain mirrors after the last shard has moved, at most
	// [MaxBake]. Zero disables these mirrors, during the rollout too. [Client] always sends this
	// field; a JSON request that omits it gets [DefaultBake].
	BakeMS int64 `json:"bake_ms"`
	// StageMS is the wait between stages, at most [MaxBake], or [StageHold]. Default: none, or
	// [GateTime] if there are gates.
	StageMS int64 `json:"stage_ms,omitempty"`
	// Gates are up to 8 health checks evaluated during the rollout and its bake period: "errors", "latency", "resources",
	// "crashes", or the URL of an HTTP check or Prometheus query. A failing gate triggers a rollback. Any gate
	// also enables "crashes". Each URL is tested before the rollout starts, and the admin API masks its
	// credentials. [GateAnswers], which compares the behavior of the releases, is evaluated once, before the first
	// move.
	Gates []string `json:"gates,omitempty"`
	// Canary lists processes as KIND/KEY. Their shards move first, in a stage of their own. Entries of Stages that
	// are no larger than this stage are dropped. With Canary and without gates, StageMS defaults to [StageHold].
	Canary []string `json:"canary,omitempty"`
	// RequestID is an idempotency key of 1 to 128 printable ASCII characters. Default: random.
	RequestID string `json:"request_id,omitempty"`
	// AcceptPauseMS is the longest acceptable pause of an oversized process, at most [MaxPause]. If it
	// is zero, any [HeavyProcess] prevents the rollout. A process whose containers change faster than
	// they are copied is quarantined if it would exceed this limit; without a limit it moves, however
	// long it pauses.
	AcceptPauseMS int64 `json:"accept_pause_ms,omitempty"`
	// AcceptRestart lists the kinds whose processes may be ended because a schema.Restart step between the two
	// releases declares that their state cannot be converted. An undo before the rollout is finalized brings them
	// back.
	AcceptRestart []string `json:"accept_restart,omitempty"`
	// NoPacing moves state at full speed. By default, handoffs slow down to protect the latency of calls. Use it
	// for idle clusters.
	NoPacing bool `json:"no_pacing,omitempty"`
	// MaxQuarantined limits the number of quarantined processes. By default there is no limit, but the
	// rollout is refused if a process is already known to be unable to move.
	MaxQuarantined *int `json:"max_quarantined,omitempty"`
	// OverBudget is the action when MaxQuarantined is exceeded: [OverBudgetPause], the default, or
	// [OverBudgetAbort].
	OverBudget string `json:"over_budget,omitempty"`
	// Supersede replaces an active rollout, which is first rolled back, or finalized if it is baking.
	// If the error matches [segue.ErrRetry], repeat the request with the same RequestID.
	Supersede bool `json:"supersede,omitempty"`
}

// The default and maximum bake periods.
const (
	DefaultBake = 10 * time.Minute
	MaxBake     = 7 * 24 * time.Hour
)

// GateTime is the default wait between the stages of a rollout with gates.
const GateTime = time.Minute

// StageHold makes a rollout wait after each stage until it is resumed; see [StartRequest.StageMS].
const StageHold = -1

// MaxPause is the upper limit of [StartRequest.AcceptPauseMS]. It equals the default call timeout, so calls would
// fail during a longer pause.
const MaxPause = 30 * time.Second

// Values of [StartRequest.OverBudget].
const (
	OverBudgetPause = "pause"
	OverBudgetAbort = "abort"
)

// UndoRequest is the argument of [Client.UndoRollout]. See [StartRequest] for its fields.
type UndoRequest struct {
	Reason    string `json:"reason,omitempty"`
	Actor     string `json:"actor,omitempty"`
	RequestID string `json:"request_id,omitempty"`
}

// PauseRequest is the argument of [Client.PauseRollout].
type PauseRequest = AbortRequest

// ResumeRequest is the argument of [Client.ResumeRollout].
type ResumeRequest struct {
	// Full moves all remaining shards without further stages or waits. It also applies to a rollout that is not
	// paused.
	Full bool `json:"full,omitempty"`
	// RequestID is an idempotency key for rollouts that wait between stages ([StartRequest.StageMS]). It keeps a
	// repeated request from also ending the wait after the next stage.
	RequestID string `json:"request_id,omitempty"`
	Reason    string `json:"reason,omitempty"` // at most [MaxText] bytes
	Actor     string `json:"actor,omitempty"`
}

// AbortRequest is the argument of [Client.AbortRollout]. See [StartRequest] for its fields.
type AbortRequest struct {
	Reason string `json:"reason,omitempty"`
	Actor  string `json:"actor,omitempty"`
}

// MaxText is the maximum length of a reason or an actor, in bytes.
const MaxText = 512

// Rollouts returns the rollouts, the newest first.
func (c *Client) Rollouts(ctx context.Context) ([]Rollout, error) {
	return fetch[[]Rollout](ctx, c, http.MethodGet, "/v1/rollouts", nil)
}

// Rollout returns one rollout, the newest one for revision 0.
func (c *Client) Rollout(ctx context.Context, revision segue.Revision) (Rollout, error) {
	return fetch[Rollout](ctx, c, http.MethodGet, "/v1/rollouts/"+revisionRef(revision), nil)
}

// StartRollout starts a rollout and returns without waiting for it. It is idempotent for a given
// RequestID. While [GateAnswers], a [BeforeMove] hook or a long check runs, the error matches
// [segue.ErrRetry]: repeat the request.
func (c *Client) StartRollout(ctx context.Context, r StartRequest) (Rollout, error) {
	return fetch[Rollout](ctx, c, http.MethodPost, "/v1/rollouts", r)
}

// UndoRollout starts a rollout that reverts the latest completed or baking one. It is idempotent
// for a given RequestID.
func (c *Client) UndoRollout(ctx context.Context, r UndoRequest) (Rollout, error) {
	return fetch[Rollout](ctx, c, http.MethodPost, "/v1/rollouts/undo", r)
}

// AbortRollout starts rolling back an active rollout. Revision 0 means the latest.
func (c *Client) AbortRollout(ctx context.Context, revision segue.Revision, r AbortRequest) (Rollout, error) {
	return fetch[Rollout](ctx, c, http.MethodPost, "/v1/rollouts/"+revisionRef(revision)+"/abort", r)
}

// FinalizeRollout ends the bake period of a rollout. Revision 0 means the latest.
func (c *Client) FinalizeRollout(ctx context.Context, revision segue.Revision) (Rollout, error) {
	return fetch[Rollout](ctx, c, http.MethodPost, "/v1/rollouts/"+revisionRef(revision)+"/finalize", nil)
}

// RetryRollout runs the failed [AfterFinalize] or [AfterRollback] hook of a rollout again. If there
// is none, it lets the nodes of a failed automatic rollout start a new one. Revision 0 means the latest.
func (c *Client) RetryRollout(ctx context.Context, revision segue.Revision) (Rollout, error) {
	return fetch[Rollout](ctx, c, http.MethodPost, "/v1/rollouts/"+revisionRef(revision)+"/retry", nil)
}

// PauseRollout stops a rollout from moving more shards. Revision 0 means the latest.
func (c *Client) PauseRollout(ctx context.Context, revision segue.Revision, r PauseRequest) (Rollout, error) {
	return fetch[Rollout](ctx, c, http.MethodPost, "/v1/rollouts/"+revisionRef(revision)+"/pause", r)
}

// ResumeRollout continues a rollout that is paused or waiting between stages. Revision 0 means the latest. It is
// idempotent for a given RequestID.
func (c *Client) ResumeRollout(ctx context.Context, revision segue.Revision, r ResumeRequest) (Rollout, error) {
	return fetch[Rollout](ctx, c, http.MethodPost, "/v1/rollouts/"+revisionRef(revision)+"/resume", r)
}

func revisionRef(r segue.Revision) string {
	if r == 0 {
		return apiwire.Current
	}

	return strconv.FormatUint(uint64(r), 10)
}
