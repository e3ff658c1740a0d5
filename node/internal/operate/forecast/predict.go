package forecast

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
)

// Predict returns the worst result of each scenario, for each kind that a node has reported. It assumes that a kind
// can have processes in every shard, so the results also hold for a cluster that is still empty.
func Predict(c *Cluster) []admin.Prediction {
	kinds := map[string]Kind{}

	for _, n := range c.Nodes {
		if n.Protection != nil {
			maps.Copy(kinds, n.Protection.Kinds)
		}
	}

	var list []admin.Prediction

	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		for _, s := range [...]struct {
			scenario admin.Scenario
			rule     func(*placed) result
		}{
			{admin.NodeCrash, (*placed).nodeCrash},
			{admin.MachineLoss, (*placed).machineLoss},
			{admin.PowerFailure, (*placed).powerFailure},
			{admin.ClusterCrash, (*placed).clusterCrash},
			{admin.BadRelease, (*placed).badRelease},
		} {
			r := c.worst(kind, s.rule)
			list = append(list, admin.Prediction{Kind: kind, Scenario: s.scenario, Loses: r.loses, Why: r.why, Next: r.next})
		}
	}

	return list
}

type result struct {
	loses     admin.Exposure
	why, next string
}

func safe() result                    { return result{loses: admin.LosesNothing} }
func lost(why, next string) result    { return result{admin.LosesProcesses, why, next} }
func unknown(why, next string) result { return result{admin.LosesUnknown, why, next} }

func (r result) severity() int {
	return slices.Index([]admin.Exposure{admin.LosesNothing, admin.LosesRecentWrites, admin.LosesUnknown, admin.LosesProcesses}, r.loses)
}

// bySeverity orders results from best to worst.
func bySeverity(a, b result) int { return a.severity() - b.severity() }

// either returns the better result of two independent protections, or a if they are equal.
func either(a, b result) result { return slices.MinFunc([]result{a, b}, bySeverity) }

// both returns the worse result of two necessary conditions, or a if they are equal.
func both(a, b result) result { return slices.MaxFunc([]result{a, b}, bySeverity) }

func (c *Cluster) worst(kind string, rule func(*placed) result) result {
	var results []result

	for _, s := range c.Shards {
		switch {
		case s.Quarantined != "" && s.Quarantined != kind:
		case s.Owner == nil:
			results = append(results, unknown("a shard has no live owner", "segue status"))
		case s.Owner.Protection == nil:
			results = append(results, unreported(s.Owner))
		default:
			if k, ok := s.Owner.Protection.Kinds[kind]; ok {
				results = append(results, rule(&placed{Shard: s, cluster: c, kind: k}))
			} else if s.Quarantined != "" {
				results = append(results, unknown("a process is parked on a node that lacks the kind", "segue processes --quarantined"))
			}
		}
	}

	if len(results) == 0 {
		return unknown("no node that has the kind owns a shard", "segue status")
	}

	return slices.MaxFunc(results, bySeverity)
}

func unreported(n *Node) result {
	return unknown(n.Name+" did not report its settings", "check that it responds")
}

// A placed is the part of a kind in one shard whose owner has reported.
type placed struct {
	Shard

	cluster *Cluster
	kind    Kind
}

func (p *placed) nodeCrash() result {
	_, mirrored := p.mirror()
	r := either(mirrored, p.stored())

	if p.cluster.candidate(p.Owner) == nil && r.loses == admin.LosesProcesses {
		r = p.stored() // the remedy for a sole node
	}

	if slices.ContainsFunc(p.cluster.Nodes, func(victim *Node) bool {
		return victim.Voter && !victim.hasDisk() && !p.cluster.quorum(func(n *Node) bool { return n != victim })
	}) {
		r = both(r, p.disklessVoters())
	}

	return p.orSharedStore(r)
}

func (p *placed) machineLoss() result {
	mirror, r := p.mirror()

	switch {
	case mirror == nil:
	case mirror.sharesMachine(p.Owner):
		r = lost("an owner and its mirror share a machine", "start a node on another machine")
	case !mirror.apartFrom(p.Owner):
		r = unknown("an owner and its mirror may share a machine", "--machine NAME")
	case slices.ContainsFunc(p.cluster.Nodes, func(victim *Node) bool {
		return victim.Voter && !p.cluster.quorum(func(n *Node) bool { return !n.sharesMachine(victim) })
	}):
		r = unknown("the quorum would be lost, and needs a manual recovery", "--voters 3, on three machines")
	}

	return p.orSharedStore(r)
}

const lastingVolume = "a persistent volume for --data-dir, or a shared store"

// restart returns the result of a crash of all nodes, after which they have their data directories.
func (p *placed) restart() result {
	r := p.stored()
	if !p.cluster.quorum((*Node).hasDisk) {
		r = both(r, p.disklessVoters())
	}

	return p.orSharedStore(r)
}

// replacement is like restart, but an ephemeral data directory that is needed gives the result gone.
func (p *placed) replacement(gone result) result {
	if !p.Owner.Ephemeral && p.cluster.quorum((*Node).hasLastingDisk) == p.cluster.quorum((*Node).hasDisk) {
		return p.restart()
	}

	return p.orSharedStore(both(p.restart(), gone))
}

func (p *placed) powerFailure() result {
	return p.replacement(unknown("ephemeral data directories are deleted if their pods are replaced meanwhile", lastingVolume))
}

// clusterCrash returns the result of a crash of all nodes. Its remedy is the cheapest durability level that keeps the processes.
func (p *placed) clusterCrash() result {
	r := p.restart()
	if r.loses == admin.LosesProcesses {
		r.next = p.enableDurability("async", "node.DurabilityAsync")
	}

	return r
}

// badRelease returns the result of a crashing release, with the caveat that neither a mirror nor a store protects against
// wrong values that the release writes.
func (p *placed) badRelease() result {
	r := p.crashingRelease()
	if r.loses == admin.LosesNothing || r.loses == admin.LosesRecentWrites {
		wrong, remedy := "; wrong values that it writes stay", "segue backup"
		if settings := p.Owner.Protection; settings != nil && settings.Backups {
			wrong, remedy = "; a restore undoes wrong values", "segue restore --before-rollout"
		}

		r.why, r.next = cmp.Or(r.why, "if it only crashes")+wrong, cmp.Or(r.next, remedy)
	}

	return r
}

// crashingRelease returns the result of a release whose nodes all crash. It ignores the kind's mirrors, which move to the
// new release and crash with it.
func (p *placed) crashingRelease() result {
	// Replacing the crashing pods deletes their directories. Without the owner's, the state is gone; without the voters', the quorum.
	gone := unknown("the voters' ephemeral data directories are deleted with the crashing pods", lastingVolume)
	if p.Owner.Ephemeral {
		gone = lost("ephemeral data directories are deleted with the crashing pods", lastingVolume)
	}

	stored := p.replacement(gone)

	switch settings := p.Owner.Protection; {
	case !settings.AutoRollout:
		return either(lost("without a rollout, the old nodes keep no copy", "--auto-rollout"), stored)
	case !settings.Bakes:
		return either(lost("without a bake, the old nodes keep no copy", "--rollout-bake 1m"), stored)
	}

	return result{loses: admin.LosesNothing, why: "if it crashes on trial"}
}

// mirror returns the node that would take over, or nil and the reason.
func (p *placed) mirror() (*Node, result) {
	if p.Mirror != nil && !p.Mirror.Down {
		return p.Mirror, safe()
	}

	switch candidate := p.cluster.candidate(p.Owner); {
	case p.Quarantined != "":
		return nil, lost("a quarantined process has no mirror", "segue processes --quarantined")
	case candidate == nil:
		return nil, lost("no second node can hold a mirror", "start a node on another machine")
	case !p.kind.Mirrored && p.kind.MirrorsSet:
		return nil, lost("the kind has no mirror", "node.Mirrors(1)")
	case !p.kind.Mirrored:
		return nil, lost("the kind has no mirror", "--mirrors 1")
	case slices.Contains(p.Owner.Protection.NeedMirror, p.ID):
		return nil, lost("a mirror is not in sync", "segue owners -o wide")
	default: // the shard gets its mirror with its first process
		return candidate, safe()
	}
}

// enableDurability returns the remedy that gives the kind a durability level. The arguments name the level as a value of
// --durability and as a Go constant.
func (p *placed) enableDurability(value, constant string) string {
	next := "--durability " + value
	if p.kind.DurabilitySet {
		next = "node.Durable(" + constant + ")"
	}

	if settings := p.Owner.Protection; !settings.DataDir && !settings.SharedStore {
		next += ", with --data-dir"
	}

	return next
}

// stored returns the result of reading the kind back from an intact store.
func (p *placed) stored() result {
	next, settings := p.enableDurability("sync", "node.DurabilitySync"), p.Owner.Protection

	switch {
	case p.kind.Durability == handoff.Volatile:
		return lost("the state is only in memory", next)
	case settings.StoreBehind:
		return unknown("the store has lost writes, and is not repaired yet", "segue status")
	case p.kind.Mirrored && p.Mirror == nil && p.cluster.candidate(p.Owner) == nil: // replies wait for the store instead
	case p.kind.Durability == handoff.Async:
		return result{admin.LosesRecentWrites, fmt.Sprintf("the store lags by up to %v", settings.AsyncBound), next}
	}

	return safe()
}

// orSharedStore improves r for a kind in a shared store, which outlives both the machines and the Raft log.
func (p *placed) orSharedStore(r result) result {
	if p.Owner.Protection.SharedStore {
		return either(r, p.stored())
	}

	return r
}

// disklessVoters returns the result for a cluster in which too few voters are known to restart with their Raft log.
func (p *placed) disklessVoters() result {
	for _, n := range p.cluster.Nodes {
		if n.Voter && n.Protection == nil {
			return unreported(n)
		}
	}

	return unknown("too few voters keep their Raft log, so the quorum would be lost", "--data-dir on all voters")
}
