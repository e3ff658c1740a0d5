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
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// The table of notes.
var (
	// Hooks holds the state of each hook of a rollout: an action on external systems, such as before the first
	// move.
	Hooks = PerHook[HookRun]{declare(
		Spec{Key: "{hook}", Owner: "hooks", Versioning: EveryWrite, Eviction: WithRollouts}, hookCodec())}

	// Answers holds the result of the gate "answers", which compares the behavior of both releases. That gate is
	// not among the rollout's stored gates, because it is evaluated before the rollout starts.
	Answers = PerRollout[AnswersResult]{declare(
		Spec{Key: "answers", Owner: "answers", Versioning: EveryChange, Eviction: WithRollouts}, jsonCodec[AnswersResult]())}

	// Regressions holds the entry points that failed the gate "errors", and which of them an operator has accepted.
	Regressions = PerRollout[[]admin.Regression]{declare(
		Spec{Key: "regressions", Owner: "gates", Versioning: EveryChange, Eviction: WithRollouts}, jsonCodec[[]admin.Regression]())}

	// FirstStage holds the shards that a rollout moves first.
	FirstStage = PerRollout[ChosenShards]{declare(
		Spec{Key: "first-stage", Owner: "api", Versioning: EveryChange, Eviction: WithRollouts}, jsonCodec[ChosenShards]())}

	// Order holds the order of a rollout's shards and clients. Read it with [OrderOf].
	Order = PerRollout[Ordering]{declare(
		Spec{Key: "order", Owner: "order", Versioning: EveryChange, Eviction: WithRollouts}, jsonCodec[Ordering]())}

	// Needed holds the shards for which calls have waited, which a rollout moves ahead of their stage.
	Needed = PerRollout[[]segue.ShardID]{declare(
		Spec{Key: "needed", Owner: "ahead", Versioning: EveryChange, Eviction: WithRollouts}, shardsCodec())}

	// Retry is set when an operator lets the target release of a failed rollout start another automatic rollout.
	Retry = PerRollout[Marker]{declare(
		Spec{Key: "retry", Owner: "autorollout", Versioning: Once, Eviction: WithRollouts}, markerCodec("retry"))}

	// Trial is true while the source release of an automatic rollout keeps mirroring after the bake.
	Trial = PerRollout[bool]{declare(
		Spec{Key: "trial", Owner: "rollout", Versioning: EveryChange, Eviction: WithRollouts}, jsonCodec[bool]())}

	// Restarts holds, by kind, an operator's latest consent to the rollout of a major version, which ends the
	// kind's processes.
	Restarts = single(declare(
		Spec{Key: "restarts", Owner: "major", Versioning: EveryChange, Eviction: Never}, jsonCodec[map[string]Restart]()))

	// Unconsented holds, by kind, a major version that has met an older one in service and has no consent to end its
	// processes.
	Unconsented = single(declare(
		Spec{Key: "unconsented", Owner: "major", Versioning: EveryChange, Eviction: Never}, jsonCodec[map[string]Waiting]()))

	// Roster holds the names of some nodes of each release that were ready and have not been stopped. It shows
	// that a release is still deployed, so that a joining node of that release needs no automatic rollout.
	Roster = single(declare(
		Spec{Key: "roster", Owner: "autorollout", Versioning: EveryChange, Eviction: Never}, jsonCodec[[]string]()))

	// Releases holds the standing of recent releases. Read it with package rights.
	Releases = single(declare(
		Spec{Key: "releases", Owner: "approval", Versioning: EveryChange, Eviction: Never}, jsonCodec[Record]()))

	// Automatic is set before a node with automatic rollouts joins. Such a node serves only with an approval.
	Automatic = PerStart[Marker]{declare(
		Spec{Key: "automatic/{start}", Owner: "cluster", Versioning: EveryWrite, Eviction: WithIncarnations}, markerCodec("automatic"))}

	// Webhook holds which node posts the cluster's alerts to the webhook URL, and how far it has got.
	Webhook = single(declare(
		Spec{Key: "webhook", Owner: "hooks", Versioning: EveryWrite, Eviction: Never}, jsonCodec[WebhookCursor]()))

	// Backups holds the outcome of the latest backup that the cluster took by itself. Each write makes the nodes list their backups.
	Backups = single(declare(
		Spec{Key: "backups", Owner: "archive", Versioning: EveryWrite, Eviction: Never}, jsonCodec[BackupOutcome]()))

	// Build holds the name and the schema digest of the release that is in service.
	Build = single(declare(
		Spec{Key: "build", Owner: "coldstart", Versioning: EveryChange, Eviction: Never}, buildCodec()))

	// Builds holds the builds of recent releases, the latest last.
	Builds = single(declare(
		Spec{Key: "builds", Owner: "cluster", Versioning: EveryChange, Eviction: Never}, jsonCodec[[]Built]()))

	// StoreAdopter holds the incarnation that marked the shared store as this cluster's, by writing a key to it.
	// Other nodes look for that key to verify that they use the same store.
	StoreAdopter = single(declare[segue.Incarnation](
		Spec{Key: "store", Owner: "durable", Versioning: EveryWrite, Eviction: Never}, incarnationCodec()))

	// StoreOrigin holds when the cluster formed, and whether its store was empty at that time.
	StoreOrigin = single(declare[admin.StoreOrigin](
		Spec{Key: "store-origin", Owner: "durable", Versioning: Once, Eviction: Never}, originCodec()))

	// TokenOffset is added to the generation of the fencing tokens that handlers and callers see, to raise them
	// above those of an earlier cluster on the same shared store. It is needed only if this cluster formed without
	// reading the earlier generation from the store.
	TokenOffset = single(declare(
		Spec{Key: "token-offset", Owner: "durable", Versioning: Once, Eviction: Never}, jsonCodec[uint64]()))

	// StorePosition holds the last known commit of each incarnation to its store.
	StorePosition = PerIncarnation[Position]{declare(
		Spec{Key: "store/position/{inc}", Owner: "durable", Versioning: Counter, Eviction: WithIncarnations}, positionCodec())}

	// StoreRewind holds the writes that each incarnation has found missing from the store.
	StoreRewind = PerIncarnation[Rewind]{declare(
		Spec{Key: "store/rewind/{inc}", Owner: "durable", Versioning: Counter, Eviction: WithIncarnations}, rewindCodec())}

	// Replaceable holds whether an incarnation may be fenced as soon as its lease has expired.
	Replaceable = PerIncarnation[bool]{declare(
		Spec{Key: "store/replaceable/{inc}", Owner: "durable", Versioning: parity, Eviction: WithIncarnations}, parityCodec())}

	// Reserving is true while the leader marks an unresponsive incarnation as draining only to reserve its shards
	// for its return. If the node is heard again before it is fenced, the note tells the leader to remove the
	// mark.
	Reserving = PerIncarnation[bool]{declare(
		Spec{Key: "reserving/{inc}", Owner: "cluster", Versioning: EveryChange, Eviction: WithIncarnations}, jsonCodec[bool]())}

	// Restoring is true while an incarnation has a checkpoint that it could restore again after a crash, so that
	// any leader awaits it.
	Restoring = PerIncarnation[bool]{declare(
		Spec{Key: "restoring/{inc}", Owner: "cluster", Versioning: EveryChange, Eviction: WithIncarnations}, jsonCodec[bool]())}

	// Resumed holds the shards that an incarnation resumed without a comparison with their other copy, which is then
	// retained if it is ahead.
	Resumed = PerIncarnation[Resumption]{declare(
		Spec{Key: "resumed/{inc}", Owner: "cluster", Versioning: EveryChange, Eviction: WithIncarnations}, resumptionCodec())}

	// Unserved states that a suspended incarnation got no lease after its last Resume, which only let the leader abort
	// its handoffs. Its former mirrors therefore stay valid. The state machine acts on the log entry that writes this
	// note, not on the stored value.
	Unserved = PerIncarnation[Marker]{declare(
		Spec{Key: "unserved/{inc}", Owner: "cluster", Versioning: EveryWrite, Eviction: WithIncarnations}, markerCodec("unserved"))}

	// Overdue is true once a stopping node that still mirrors shards is close to its drain timeout. Their owners
	// then stop waiting for turns, so as to replace the mirror before it exits.
	Overdue = PerIncarnation[bool]{declare(
		Spec{Key: "overdue/{inc}", Owner: "shutdown", Versioning: EveryChange, Eviction: WithIncarnations}, jsonCodec[bool]())}

	// Ephemeral is set if the data directory of an incarnation is deleted with its pod or container.
	Ephemeral = PerIncarnation[Marker]{declare(
		Spec{Key: "ephemeral/{inc}", Owner: "shutdown", Versioning: EveryWrite, Eviction: WithIncarnations}, markerCodec("ephemeral"))}

	// Failover holds the failover time of an incarnation that does not use the default.
	Failover = PerIncarnation[FailoverTimes]{declare(
		Spec{Key: "failover/{inc}", Owner: "cluster", Versioning: EveryChange, Eviction: WithIncarnations}, jsonCodec[FailoverTimes]())}

	// Operator announces an operator's request, which nodes report as an audit event.
	Operator = Announcement{register(
		Spec{Key: "operator.{operation}", Owner: "api", Versioning: Unversioned, Eviction: NotStored})}
)

// A Spec is the declaration of one note in the list above.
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

// The rules for versions. A newly declared note should use one of the first three, which store no data in the
// version number.
const (
	EveryWrite  Versioning = "each write"  // the next version, even for the same value
	EveryChange Versioning = "each change" // the next version, unless the value is the same
	Once        Versioning = "once"        // version 1, so the first write wins
	Counter     Versioning = "counter"     // a number in the value, so the highest wins
	Unversioned Versioning = "none"        // version 0, which is never stored

	parity Versioning = "parity" // for a bool: the next version if the value changes; odd versions mean true
)

// Eviction documents when the ownership table drops a note. The ownership table does not read this value. It
// applies WithRollouts to notes with a rollout's revision, WithIncarnations to other notes with a slash in their
// key, and Never to the rest. Tests check that each declaration agrees.
type Eviction string

// The rules for eviction. When the number of notes exceeds a limit, the least recently written one is dropped.
const (
	Never            Eviction = "never"
	WithRollouts     Eviction = "rollout limit"     // shared by the notes of all rollouts
	WithIncarnations Eviction = "incarnation limit" // shared by the notes of all incarnations
	NotStored        Eviction = "not stored"
)

var specs []Spec // complete once the package is initialized

// Specs returns the declarations of all notes.
func Specs() []Spec { return slices.Clone(specs) }

func register(s Spec) Spec {
	specs = append(specs, s)

	return s
}

// A kind is the declaration of a note with the encoding of its values. It is unrelated to the kinds of processes.
// A kind is a declared note. Its conversions are fields rather than methods, so that only this package compiles them.
type kind[V any] struct {
	spec  Spec
	draft func(V) draft
	note  func(slot, ownership.Note) Note[V]
}

func declare[V any](s Spec, c codec[V]) *kind[V] {
	k := &kind[V]{spec: register(s)}

	k.draft = func(value V) (d draft) {
		d.text, d.err = c.encode(value)
		if c.number != nil {
			d.number = c.number(value)
		}

		return d
	}

	k.note = func(at slot, stored ownership.Note) Note[V] {
		n := Note[V]{key: Key[V]{k, at}, stored: stored}
		if stored.Version == 0 {
			return n
		}

		if value, ok := c.decode(stored.Version, stored.Value); ok {
			n.Value, n.Found = value, true
		}

		return n
	}

	return k
}
