// Package notes declares every fact that is replicated as an [ownership.Note]: its key, owner, value
// type, versioning and eviction. No other package encodes, decodes or writes a note.
//
// Keys and values are stored in Raft logs and read by other releases, so a declaration never changes.
// To add a fact, declare it below, and add a golden file and a row in docs/internals/ownership.md.
package notes

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// The table of notes.
var (
	// Hooks holds the state of each hook of a rollout.
	Hooks = PerHook[HookRun]{declare(
		Spec{Key: "{hook}", Owner: "hooks", Versioning: EveryWrite, Eviction: WithRollouts}, hookCodec())}

	// Answers holds the result of the gate "answers". That gate is not among the rollout's stored
	// gates, because a leader of an older version of Segue could not evaluate it.
	Answers = PerRollout[AnswersResult]{declare(
		Spec{Key: "answers", Owner: "answers", Versioning: EveryChange, Eviction: WithRollouts}, jsonCodec[AnswersResult]())}

	// FirstStage holds the shards that a rollout moves first. A leader of Segue 0.3.0 ignores it.
	FirstStage = PerRollout[ChosenShards]{declare(
		Spec{Key: "first-stage", Owner: "api", Versioning: EveryChange, Eviction: WithRollouts}, jsonCodec[ChosenShards]())}

	// Retry is set when an operator lets the target of a failed rollout try again.
	Retry = PerRollout[Marker]{declare(
		Spec{Key: "retry", Owner: "autorollout", Versioning: Once, Eviction: WithRollouts}, markerCodec("retry"))}

	// Restarts holds the latest consent to a rollout across a Restart step, by kind.
	Restarts = single(declare(
		Spec{Key: "restarts", Owner: "major", Versioning: EveryChange, Eviction: Never}, jsonCodec[map[string]Restart]()))

	// Roster holds the names of some nodes of each release that were ready and have not been stopped.
	Roster = single(declare(
		Spec{Key: "roster", Owner: "autorollout", Versioning: EveryChange, Eviction: Never}, jsonCodec[[]string]()))

	// Webhook holds the progress of the webhook.
	Webhook = single(declare(
		Spec{Key: "webhook", Owner: "hooks", Versioning: EveryWrite, Eviction: Never}, jsonCodec[WebhookCursor]()))

	// Build holds the build that is in service.
	Build = single(declare(
		Spec{Key: "build", Owner: "coldstart", Versioning: EveryChange, Eviction: Never}, buildCodec()))

	// StoreAdopter holds the incarnation that adopted the shared store.
	StoreAdopter = single(declare[segue.Incarnation](
		Spec{Key: "store", Owner: "durable", Versioning: EveryWrite, Eviction: Never}, incarnationCodec()))

	// StoreOrigin holds what the cluster found in its store when it formed.
	StoreOrigin = single(declare[admin.StoreOrigin](
		Spec{Key: "store-origin", Owner: "durable", Versioning: Once, Eviction: Never}, originCodec()))

	// TokenOffset is added to the generation of the tokens that handlers and callers see. It is set if the
	// cluster formed without consulting its shared store, and another cluster had used that.
	TokenOffset = single(declare(
		Spec{Key: "token-offset", Owner: "durable", Versioning: Once, Eviction: Never}, jsonCodec[uint64]()))

	// StorePosition holds how far each incarnation is known to have written.
	StorePosition = PerIncarnation[Position]{declare(
		Spec{Key: "store/position/{inc}", Owner: "durable", Versioning: Counter, Eviction: WithIncarnations}, positionCodec())}

	// StoreRewind holds the writes that each incarnation has found missing from the store.
	StoreRewind = PerIncarnation[Rewind]{declare(
		Spec{Key: "store/rewind/{inc}", Owner: "durable", Versioning: Counter, Eviction: WithIncarnations}, rewindCodec())}

	// Replaceable holds whether an incarnation may be fenced as soon as its lease has expired.
	Replaceable = PerIncarnation[bool]{declare(
		Spec{Key: "store/replaceable/{inc}", Owner: "durable", Versioning: parity, Eviction: WithIncarnations}, parityCodec())}

	// Reserving holds whether an incarnation is marked as draining only so that its shards wait for it.
	Reserving = PerIncarnation[bool]{declare(
		Spec{Key: "reserving/{inc}", Owner: "cluster", Versioning: EveryChange, Eviction: WithIncarnations}, jsonCodec[bool]())}

	// Operator announces an operator's request. Versions of Segue before 0.3.0 derive no event from it.
	Operator = Announcement{register(
		Spec{Key: "operator.{operation}", Owner: "api", Versioning: Unversioned, Eviction: NotStored})}
)

// A Spec is one row of the table.
type Spec struct {
	// Key is the note's key. Braces enclose a parameter.
	Key string
	// Owner is the package that decides the value.
	Owner      string
	Versioning Versioning
	Eviction   Eviction
}

// Versioning says which version a write proposes. A note is stored only if that exceeds the stored version.
type Versioning string

// The rules for versions. A new note uses one of the first three, and keeps all its data in the value.
const (
	EveryWrite  Versioning = "each write"  // the next version, even for the same value
	EveryChange Versioning = "each change" // the next version, unless the value is the same
	Once        Versioning = "once"        // version 1, so the first write wins
	Counter     Versioning = "counter"     // a number in the value, so the highest wins
	Unversioned Versioning = "none"        // version 0, which is never stored

	parity Versioning = "parity" // the next version, which is odd for true
)

// Eviction says when the ownership table drops a note. The table derives that from the revision and
// from a slash in the key; tests check that each declaration agrees.
type Eviction string

// The rules for eviction. Within a limit, the note that was written least recently is dropped first.
const (
	Never            Eviction = "never"
	WithRollouts     Eviction = "rollout limit"     // shared by the notes of all rollouts
	WithIncarnations Eviction = "incarnation limit" // shared by the notes of all incarnations
	NotStored        Eviction = "not stored"
)

var specs []Spec // complete once the package is initialized

// Specs returns the rows of the table.
func Specs() []Spec { return slices.Clone(specs) }

func register(s Spec) Spec {
	specs = append(specs, s)

	return s
}

// A kind is a row of the table with the encoding of its values.
type kind[V any] struct {
	Spec
	codec[V]
}

func declare[V any](s Spec, c codec[V]) *kind[V] { return &kind[V]{Spec: register(s), codec: c} }
