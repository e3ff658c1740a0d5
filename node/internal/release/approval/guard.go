package approval

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/internal/text/scrub"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/core/readiness"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/release/answers"
)

// A Guard keeps a node from running what its release has no right to run: anything, or the kinds that failed the gate "answers".
type Guard struct {
	Release   string
	Automatic bool     // the node has automatic rollouts
	Kinds     []string // names
	Cluster   *cluster.Cluster
	Host      *host.Host
	Catalogs  *peer.Catalogs
	Lifecycle *lifecycle.State
	Readiness *readiness.Latch
	Log       *slog.Logger

	withheld  string // why the host runs nothing, "" if it may; owned by Follow
	shards    atomic.Int64
	outage    atomic.Pointer[outage]
	rejection atomic.Pointer[answers.Rejection] // nil if there is none
	passed    atomic.Bool
	mu        sync.Mutex // serializes followTrial and followAnswers
}

// Follow applies the node's rights in a table. The data plane calls it before it acts on that table, from one goroutine at a time.
func (g *Guard) Follow(t *ownership.Table) {
	g.followTrial(t)
	g.followAnswers(t)

	self := t.Members[g.Cluster.ID()]
	if g.Automatic != rights.Automatic(t, &self) || (!g.Automatic && !notes.Releases.Read(t).Found) {
		return // the node is about to renew its declaration, or has no standing to obey
	}

	record := rights.Read(t)
	own := record.Of(&self)

	g.Readiness.Allow(own.Allowed)

	why, shards := "", 0
	if !own.Runs {
		why, shards = Explain(t, &own.Verdict), owned(t, self.Node)
	}

	if why != g.withheld {
		g.withhold(why)
	}

	if before := g.shards.Swap(int64(shards)); before == 0 && shards > 0 && record.Founded() {
		g.Log.Warn("this node holds state that its release may not serve", "reason", why)
	}

	// A node that was ready stays so, and forwards calls. It turns unready only if an operator must act.
	var o outage
	if shards > 0 && !HasHome(t, record) {
		o = outage{why: why, unserved: Unserved(shards, g.Release, false)}
	} else if rights.Revoked(&own.Verdict) {
		o.why = why
	}

	g.outage.Store(&o)
}

// An outage says why a node must be unready even if it was ready before.
type outage struct{ why, unserved string }

func (g *Guard) withhold(why string) {
	g.withheld = why

	if why == "" {
		g.Host.Withhold(kind.Unapproved, nil)
	} else {
		g.Host.Withhold(kind.Unapproved, &kind.Withholding{Kinds: g.Kinds, Why: fmt.Errorf("%s: %w", why, segue.ErrRetry)})
	}
}

func owned(t *ownership.Table, node segue.NodeID) (n int) {
	for i := range t.Shards {
		if t.Shards[i].Owner == node {
			n++
		}
	}

	return n
}

// Err returns why the node is not ready, or nil. It extends the error of the readiness latch.
func (g *Guard) Err() error {
	o, err := cmp.Or(g.outage.Load(), &outage{}), g.Readiness.Err()
	if err == nil && o.why != "" {
		err = errors.New(o.why)
	}

	if o.unserved != "" {
		return fmt.Errorf("%w; %s", err, o.unserved)
	}

	return err
}

// Dispensable reports whether the node owns no shard, and its release has failed or must wait for its verdict while another serves.
func (g *Guard) Dispensable() (dispensable bool) {
	var profile ownership.Profile

	g.Readiness.Describe(&profile)
	g.Cluster.Table(func(t *ownership.Table) {
		self, record := t.Members[g.Cluster.ID()], rights.Read(t)
		source := record.Source(g.Release)
		waits := !record.Of(&self).Ready && len(placement.Eligible(t, placement.OfRelease(source))) > 0

		dispensable = owned(t, self.Node) == 0 && (waits || profile.Rejected != "" || profile.Incompatible != "")
	})

	return dispensable
}

// HoldsAlone reports whether the node owns a shard while no host stays whose release may be ready.
func (g *Guard) HoldsAlone() (alone bool) {
	g.Cluster.Table(func(t *ownership.Table) {
		record := rights.Read(t)
		alone = record.Founded() && owned(t, g.Cluster.ID()) > 0 && !hasHost(t, record, func(r rights.Rights) bool { return r.Ready })
	})

	return alone
}

// Overtaken reports whether another release has replaced this one, or is being rolled out.
func (g *Guard) Overtaken() (overtaken bool) {
	g.Cluster.Table(func(t *ownership.Table) {
		ro, active := t.Active()
		own := rights.Read(t).Of(new(t.Members[g.Cluster.ID()]))
		overtaken = own.Standing == admin.Superseded || (active && ro.To != g.Release)
	})

	return overtaken
}

// Withheld returns the number of shards that the node owns and may not serve.
func (g *Guard) Withheld() int { return int(g.shards.Load()) }

// Allowed reports whether an operator's override is in force for a release.
func (g *Guard) Allowed(release string) (allowed bool) {
	g.Cluster.Table(func(t *ownership.Table) { allowed = rights.Read(t).Recorded(release).Allowed })

	return allowed
}

// HasHome reports whether a host is running to which the state of a holder can return.
func HasHome(t *ownership.Table, record *rights.Record) bool {
	return hasHost(t, record, func(r rights.Rights) bool { return r.Heir != ownership.AnyHeirs })
}

func hasHost(t *ownership.Table, record *rights.Record, match func(rights.Rights) bool) bool {
	for _, m := range t.Members {
		if m.Hosting && !m.Fenced && !m.Draining && !m.Suspended && match(record.Of(&m)) {
			return true
		}
	}

	return false
}

// Unserved describes shards that a release holds without the right to serve them, and what ends that.
func Unserved(shards int, release string, returning bool) string {
	text := fmt.Sprintf("release %s is not approved, and holds %s without serving", release, phrase.Plural(shards, "shard", "shards"))
	if returning {
		return text + "; the state is returning to a release that may serve it"
	}

	return text + "; start a node of an approved release, or let this one serve with: " + Override(release)
}

// Override returns the command that lets a release serve.
func Override(release string) string { return "segue allow-release " + release }

// Explain says why a release may not serve, and what an operator can do. Unauthenticated probes may read the text.
func Explain(t *ownership.Table, v *notes.Verdict) string {
	ro, known := t.Rollout(v.Rollout)
	text := fmt.Sprintf("release %s is %s: %s", v.Release, v.Standing, v.Why)

	switch {
	case !known:
		return text + "; deploy another release, or override with: " + Override(v.Release)
	case ro.Target() == v.Release && ro.Phase != ownership.Completed:
		text = fmt.Sprintf("rollout %d to release %s is %s: %s", ro.Revision, v.Release, ro.Phase, scrub.Text(ro.Outcome()))
	}

	return fmt.Sprintf("%s; deploy another release, retry with: segue rollout retry %d, or override with: %s",
		text, ro.Revision, Override(v.Release))
}

// Decided returns what decided the standing of a release, with the outcome of a rollout that failed, or the gaps in its evidence.
func Decided(t *ownership.Table, v *notes.Verdict) string {
	ro, known := t.Rollout(v.Rollout)
	if !known || ro.Target() != v.Release {
		return v.Why
	}

	if outcome := ro.Outcome(); v.Standing == admin.Rejected && outcome != "" {
		return v.Why + ": " + scrub.Text(outcome)
	}

	if ro.NotCompared != "" {
		return v.Why + "; not compared: " + ro.NotCompared
	}

	return v.Why
}
