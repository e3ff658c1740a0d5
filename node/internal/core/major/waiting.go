package major

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// recordEvery is the interval at which a [Recorder] looks at the cluster. It polls, because the table does not show when a
// peer's manifests arrive.
const recordEvery = time.Second

// Withheld implements image.Consent: it reports whether a newer major version is still waiting for consent to end the
// states of a schema version.
func (c *Consent) Withheld(kind string, other schema.Version) bool {
	waiting, ok := notes.Unconsented.Current(c.Cluster).Value[kind]

	return ok && uint32(other) <= waiting.From
}

// A Recorder maintains [notes.Unconsented]. A node that starts on the states of an older major version takes that for a
// deliberate restart of all nodes, unless this note shows that its major version was waiting for consent.
type Recorder struct {
	Consent *Consent
	// Own holds the manifests of this release, and ManifestsOf returns those of a peer.
	Own         []schema.Manifest
	ManifestsOf func(segue.NodeID) ([]schema.Manifest, error)
	Log         *slog.Logger
}

// Run updates the note until ctx is done.
func (r *Recorder) Run(ctx context.Context) {
	for clock.Pause(ctx, recordEvery) {
		note := notes.Unconsented.Current(r.Consent.Cluster)

		kinds := r.next(note.Value)
		if maps.Equal(kinds, note.Value) {
			continue
		}

		if _, err := note.Update(ctx, r.Consent.Cluster, kinds); err != nil {
			r.Log.DebugContext(ctx, "failed to record the major versions that wait for consent; will retry", "err", err)
		}
	}
}

// next returns the note's new value. The newer release adds a kind, and removes it once it has consent. The older release
// removes it once it is alone again.
func (r *Recorder) next(recorded map[string]notes.Waiting) map[string]notes.Waiting {
	kinds := map[string]notes.Waiting{}

	maps.Copy(kinds, recorded)

	for i := range r.Own {
		m := &r.Own[i]

		if older := max(r.olderInService(m), r.rolledBackTo(m)); uint32(older) > kinds[m.Kind].From {
			kinds[m.Kind] = notes.Waiting{Release: r.Consent.Release, From: uint32(older)}
		}

		if waiting, ok := kinds[m.Kind]; ok && r.resolved(m, waiting) {
			delete(kinds, m.Kind)
		}
	}

	return kinds
}

// resolved reports whether this release has consent to end the states, or serves them without the waiting release.
func (r *Recorder) resolved(m *schema.Manifest, waiting notes.Waiting) (resolved bool) {
	from := schema.Version(waiting.From)
	if restartsAfter(m, from) {
		return r.Consent.Shelves(m.Kind, m.Head, from) && r.rolledBackTo(m) == 0
	}

	if _, reads := m.Fingerprint(from); !reads {
		return false
	}

	r.Consent.Cluster.Table(func(t *ownership.Table) {
		resolved = !slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool {
			owner := t.Members[s.Owner]

			return owner.Release != r.Consent.Release || owner.Draining // in a stop of all nodes, the waiting ones leave first
		})

		for _, member := range t.Members {
			resolved = resolved && (member.Fenced || member.Release != waiting.Release)
		}
	})

	return resolved
}

// rolledBackTo returns the schema version that m ends and that a rollback has put back into service, or 0. The rollback takes
// the consent back, unless an earlier rollout was finalized.
func (r *Recorder) rolledBackTo(m *schema.Manifest) schema.Version {
	x := r.Consent.crossings()[m.Kind]
	older := schema.Version(min(x.From, x.To))

	if x.latest && !x.active && !x.keepsNewer() && x.Retired == "" && restartsAfter(m, older) {
		return older
	}

	return 0
}

// olderInService returns the highest schema version of a kind that an owner of a shard runs and that m ends, or 0.
func (r *Recorder) olderInService(m *schema.Manifest) (older schema.Version) {
	if !restartsAfter(m, 0) {
		return 0
	}

	owners := map[segue.NodeID]bool{}

	r.Consent.Cluster.Table(func(t *ownership.Table) {
		for _, s := range t.All() {
			if member, ok := t.Members[s.Owner]; ok && member.Release != r.Consent.Release {
				owners[s.Owner] = true
			}
		}
	})

	for id := range owners {
		manifests, _ := r.ManifestsOf(id) // none until the owner has introduced itself

		for i := range manifests {
			if theirs := &manifests[i]; theirs.Kind == m.Kind && restartsAfter(m, theirs.Head) {
				older = max(older, theirs.Head)
			}
		}
	}

	return older
}

// restartsAfter reports whether a Restart step lies between a schema version and the head of m.
func restartsAfter(m *schema.Manifest, v schema.Version) bool {
	return slices.ContainsFunc(m.Exits, func(e schema.Exit) bool { return e.From >= v && e.Verdict == schema.VerdictRestart })
}
