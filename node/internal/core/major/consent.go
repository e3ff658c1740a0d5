// Package major records an operator's consent to a rollout across a schema.Restart step, which ends the processes
// of a kind. From that consent it derives what each of the two releases may do with the states that the other
// wrote. See docs/internals/majors.md.
package major

import (
	"context"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// Consent is one node's access to the note that records accepted restarts.
type Consent struct {
	Cluster notes.Log
	Release string
}

// Record stores the consent to the next rollout, by kind.
func (c *Consent) Record(ctx context.Context, next segue.Revision, kinds map[string]notes.Restart) error {
	if len(kinds) == 0 {
		return nil
	}

	note := notes.Restarts.Current(c.Cluster)
	all := map[string]notes.Restart{}

	maps.Copy(all, note.Value)
	maps.DeleteFunc(all, func(_ string, r notes.Restart) bool { return r.Revision+ownership.MaxRollouts < next })

	for kind, r := range kinds {
		if former := all[kind]; former.From == r.From {
			c.Cluster.Table(func(t *ownership.Table) { r.Retired = retiredBy(t, former) })
		}

		r.Revision = next
		all[kind] = r
	}

	_, err := note.Update(ctx, c.Cluster, all)

	return err
}

// A crossing is a rollout whose restart an operator has accepted, together with the undo rollouts that directly
// follow it.
type crossing struct {
	notes.Restart

	releases []string // empty if the rollout never started or has left the history
	latest   bool     // no other rollout follows
	active   bool
	reverted bool // the release from before the rollout is in service
	asked    bool // the rollout has ended as an operator requested
}

func crossingOf(t *ownership.Table, r notes.Restart) crossing {
	x := crossing{Restart: r}

	ro, ok := t.Rollout(r.Revision)
	if !ok || ro.To != r.Release {
		x.reverted = len(t.Rollouts) == 0 || r.Revision >= t.Rollouts[0].Revision
		x.asked = !x.reverted

		return x
	}

	x.releases = []string{ro.From, ro.To}

	for {
		next, ok := t.Rollout(ro.Revision + 1)
		if !ok || next.Undoes < r.Revision {
			x.latest, x.active = !ok, !ro.Phase.Ended()
			x.reverted = (ro.To == r.Release) != (ro.Phase == ownership.Completed)
			x.asked = endedAsAsked(ro)

			return x
		}

		ro = next
	}
}

// endedAsAsked reports whether an operator chose the outcome of a rollout. A gate, a crash, a stop or the start of
// another release can also decide it.
func endedAsAsked(ro *ownership.Rollout) bool {
	if ro.Phase == ownership.RolledBack {
		return ro.Aborted && ro.Ending != ownership.Superseded
	}

	return ro.Phase == ownership.Completed && !ro.Automatic()
}

// keepsNewer reports whether the crossing has left the newer major version in service.
func (x *crossing) keepsNewer() bool { return (x.To > x.From) != x.reverted }

// covers reports whether two versions may lie on opposite sides of the accepted step.
func (x *crossing) covers(a, b schema.Version) bool {
	return uint32(min(a, b)) < max(x.From, x.To) && uint32(max(a, b)) > min(x.From, x.To)
}

func (c *Consent) crossings() map[string]crossing {
	all := map[string]crossing{}

	c.Cluster.Table(func(t *ownership.Table) {
		for kind, r := range notes.Restarts.Read(t).Value {
			all[kind] = crossingOf(t, r)
		}
	})

	return all
}

// Active returns the kinds that the active rollout restarts, if that rollout leads to or from the given release.
func (c *Consent) Active(release string) (kinds []string) {
	for kind, x := range c.crossings() {
		if x.active && slices.Contains(x.releases, release) {
			kinds = append(kinds, kind)
		}
	}

	return kinds
}

// Accepted returns the kinds whose restart does not keep this release from becoming ready. For the release in
// service, the consent outlasts the rollout, because a node of the other release may stand in after a crash.
func (c *Consent) Accepted() (kinds []string) {
	for kind, x := range c.crossings() {
		inService := (c.Release == x.Release) != x.reverted
		if x.latest && slices.Contains(x.releases, c.Release) && (x.active || inService) {
			kinds = append(kinds, kind)
		}
	}

	return kinds
}

// Moves implements image.Consent: it reports whether this release may exchange a kind's processes with the other
// release of the crossing. That stays allowed after the rollout has ended, because the nodes of the departing
// release still have to hand over the processes that they hold.
func (c *Consent) Moves(kind string) bool {
	x := c.crossings()[kind]

	return x.latest && slices.Contains(x.releases, c.Release)
}

// Shelves implements image.Consent: it reports whether this release may put a state of another major version on
// the shelf.
func (c *Consent) Shelves(kind string, own, other schema.Version) bool {
	x := c.crossings()[kind]
	party := x.latest && slices.Contains(x.releases, c.Release)

	return x.covers(own, other) && (party || x.keepsNewer() == (own > other))
}

// Obsolete reports whether a shelved state, which was set aside for an undo, was given up by an operator: the old
// one by accepting a rollout that has completed, the new one by an undo or abort. If no crossing covers the two versions,
// the nodes were restarted with the newer one without a rollout, so only an older state is obsolete, unless the
// newer one was waiting for consent.
func (c *Consent) Obsolete(kind string, own, shelved schema.Version) bool {
	x := c.crossings()[kind]
	if !x.covers(own, shelved) {
		return own > shelved && !c.Withheld(kind, shelved)
	}

	if x.reverted && x.Retired != "" { // an abort gives up this rollout, not the finalized one before it
		return false
	}

	return x.asked && x.keepsNewer() == (own > shelved)
}

// Displaced reports whether a rollout or its undo has taken the given schema version of a kind out of service.
func (c *Consent) Displaced(kind string, own schema.Version) bool {
	x := c.crossings()[kind]
	if x.reverted {
		return uint32(own) == x.To
	}

	return uint32(own) == x.From
}

// Retired returns the kinds that this release must no longer serve, because a finalized rollout has replaced them with
// the major version of its successor.
func (c *Consent) Retired(t *ownership.Table) (kinds []string, successor string) {
	for kind, r := range notes.Restarts.Read(t).Value {
		if release := retiredBy(t, r); release == "" || release != c.Release {
			continue
		}

		kinds, successor = append(kinds, kind), r.Release
		if x := crossingOf(t, r); x.latest && x.reverted && x.releases[0] != c.Release {
			successor = x.releases[0]
		}
	}

	slices.Sort(kinds)

	return kinds, successor
}

// retiredBy returns the release that an accepted restart keeps out of service, or "". Processes that could not move
// still need their release, so a rollout that has left any behind retires none.
func retiredBy(t *ownership.Table, r notes.Restart) string {
	recalled := func(release string) bool {
		return slices.ContainsFunc(t.Rollouts, func(ro ownership.Rollout) bool { return ro.Revision > r.Revision && ro.To == release })
	}

	if r.Retired != "" && !recalled(r.Retired) {
		return r.Retired
	}

	ro, ok := t.Rollout(r.Revision)
	if !ok || ro.To != r.Release || recalled(ro.From) {
		return ""
	}

	if ro.Phase != ownership.Completed || len(ro.Ledger.Held)+len(ro.Ledger.Quarantined) > 0 {
		return ""
	}

	return ro.From
}
