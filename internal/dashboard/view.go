package dashboard

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// Lengths of lists.
const (
	maxMembers = 60 // of all releases together
	maxEvents  = 20
	maxHeld    = 5
	maxListed  = 20 // losses or quarantined processes
)

// Refresh intervals of a page, in seconds. Events trigger a refresh at once; polling only updates progress and
// ages.
const (
	everyMove = 1
	everyRest = 10
)

// A frame is the part that all pages share.
type frame struct {
	admin.Status

	Title   string // "" on the overview
	Section string // the active navigation item
	Now     time.Time
	Every   int // refresh interval in seconds
}

type overview struct {
	frame

	Newest  *rollout // nil if there was none
	Next    []string // suggested commands
	Lost    losses
	Faults  faults
	Legend  []legend
	Grid    []group
	Members []releaseMembers
	Omitted int // members that are not listed
	Events  []admin.Event
}

// A releaseMembers lists the nodes of one release.
type releaseMembers struct {
	Release string
	Nodes   []member
}

// A member is a node with its uptime according to gossip.
type member struct {
	admin.Member

	Up string
}

func (s *site) overview(ctx context.Context, f frame) overview {
	v := overview{frame: f, Next: next(&f.Status), Lost: lossesOf(s.src.Losses()), Events: s.events(ctx, "")}
	members, fresh := s.members.get(ctx)

	v.Section, v.Faults = "overview", s.faults(ctx, &f.Status)
	v.Legend, v.Grid = gridOf(&v.Status, members, s.src.Owners())
	v.Members, v.Omitted = groupByRelease(members, f.Now)

	if rollouts := s.src.Rollouts(); len(rollouts) > 0 {
		v.Newest = s.detailed(&rollouts[0], true, f.Now)
	}

	if !fresh || v.Shards.Moving > 0 || (v.Newest != nil && v.Newest.Live()) {
		v.Every = everyMove
	}

	return v
}

// next returns the commands to suggest to the operator.
func next(s *admin.Status) []string {
	if phrase.Quorumless(s) { // every suggested command needs a leader
		return nil
	}

	ro := s.Rollout
	if ro != nil && !ro.Phase.Ended() {
		return phrase.Next(ro)
	}

	if ro != nil && ro.Phase == admin.RolledBack && len(s.Releases) > 0 && s.Releases[len(s.Releases)-1].Release == ro.To {
		return nil // do not suggest the release that has just failed
	}

	// A release that has nodes but no shards is waiting for its rollout.
	if last := len(s.Releases) - 1; last > 0 && s.Releases[last].Shards == 0 && s.Releases[last].Nodes > 0 {
		to := s.Releases[last].Release

		return []string{"segue rehearse --to " + to, "segue rollout start --to " + to + " --watch"}
	}

	if ro != nil && ro.Phase == admin.Completed &&
		slices.ContainsFunc(s.Releases, func(r admin.Release) bool { return r.Release == ro.From && r.Nodes > 0 }) {
		return []string{"segue rollout undo --watch"}
	}

	return nil
}

// events returns the latest events of a node, or of the cluster for "", newest first. It omits those
// of single shards, which the grid sums up, and those that only concern Segue's internals.
func (s *site) events(ctx context.Context, node string) []admin.Event {
	ctx, cancel := context.WithCancel(ctx)
	cancel() // do not wait for more

	var events []admin.Event

	reader := s.src.Events(0, false)

	for batch, _ := reader.Next(ctx); len(batch) > 0; batch, _ = reader.Next(ctx) {
		for _, e := range batch {
			if e.Matches([]string{"cluster.formed", "member", "leader", "rollout"}) && (node == "" || e.Node == node) {
				events = append(events, e)
			}
		}
	}

	slices.Reverse(events)

	return events[:min(len(events), maxEvents)]
}

// groupByRelease groups the members by release. If the list must be cut, it prefers members with Flags, which mark
// conditions that need attention.
func groupByRelease(members []admin.Member, now time.Time) (list []releaseMembers, omitted int) {
	omitted = max(len(members)-maxMembers, 0)
	if omitted > 0 {
		members = slices.Clone(members)
		slices.SortStableFunc(members, func(a, b admin.Member) int {
			return cmp.Compare(min(len(b.Flags), 1), min(len(a.Flags), 1))
		})
		members = members[:maxMembers]
	}

	for _, m := range members {
		i := slices.IndexFunc(list, func(t releaseMembers) bool { return t.Release == m.Release })
		if i < 0 {
			i = len(list)
			list = append(list, releaseMembers{Release: m.Release})
		}

		list[i].Nodes = append(list[i].Nodes, memberOf(m, now))
	}

	return list, omitted
}

func memberOf(m admin.Member, now time.Time) member {
	row := member{Member: m}
	if up := m.Gossip == admin.StatusAlive || m.Gossip == admin.StatusSuspect || m.Gossip == admin.StatusLeaving; up && !m.Since.IsZero() {
		row.Up = phrase.Duration(now.Sub(m.Since))
	}

	return row
}

// codeWord returns the standard term for a code of the API.
func codeWord(code string) string {
	if code == "given_up" {
		return "fenced"
	}

	return phrase.Code(code)
}

func leaseWord(state admin.LeaseState) string {
	switch state {
	case admin.LeaseRuns:
		return "valid"
	case admin.LeaseOver:
		return "expired"
	case admin.LeaseNone, admin.LeaseUnknown:
	}

	return string(state)
}

// tone returns the severity of a status from the API, which the page shows as a symbol and a color. Unlisted
// statuses are faults.
func tone(word string) string {
	switch word {
	case string(admin.Healthy), string(admin.Completed), "ok", "pass", string(admin.EntryPassed), string(admin.HookSucceeded):
		return "good"
	case string(admin.Degraded), string(admin.Paused), string(admin.StatusSuspect), string(admin.RolledBack), phrase.SlowFlag:
		return "look"
	case "no data", phrase.Partial, string(admin.HookSkipped), string(admin.EntryIntended), string(admin.EntryNotJudged):
		return "idle"
	case string(admin.Forming), string(admin.Pending), string(admin.Preflight), string(admin.Rehearsing),
		string(admin.Progressing), string(admin.Gating), string(admin.Baking), string(admin.Finalizing),
		string(admin.Aborting), string(admin.RollingBack), "joining", "leaving", "draining", string(admin.HookRunning):
		return "busy"
	}

	return "bad"
}
