package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

func (a *adminHandler) status(r *http.Request) (admin.Status, error) {
	s := a.b.Status()
	s.Reasons, s.Releases = list(s.Reasons), list(s.Releases)
	s.Stale = s.Leader == ""

	if s.Rollout != nil {
		ro := normalizeRolloutSummary(*s.Rollout)
		s.Rollout = &ro
	}

	return s, noQuery(r)
}

func (a *adminHandler) members(r *http.Request) ([]admin.Member, error) {
	members := slices.Clone(a.b.Members(r.Context()))
	for i := range members {
		members[i] = normalizeMember(members[i])
	}

	return list(members), noQuery(r)
}

func (a *adminHandler) versions(r *http.Request) ([]admin.ReleaseVersions, error) {
	return list(a.b.Versions(r.Context())), noQuery(r)
}

func (a *adminHandler) version(r *http.Request) (admin.Version, error) {
	return a.o.Version, noQuery(r)
}

func (a *adminHandler) losses(r *http.Request) ([]admin.Loss, error) {
	losses := slices.Clone(a.b.Losses())
	for i := range losses {
		losses[i].Processes = list(losses[i].Processes)
	}

	return list(losses), noQuery(r)
}

func (a *adminHandler) owners(r *http.Request) ([]admin.Owner, error) {
	f, err := ownerFilter(r)
	if err != nil {
		return nil, err
	}

	f.Release = a.release(r.Context(), f.Release)
	owners := []admin.Owner{}

	for _, o := range a.b.Owners() {
		if f.Match(o) {
			owners = append(owners, o)
		}
	}

	return owners, nil
}

var shardStates = []admin.ShardState{
	admin.ShardOwned, admin.ShardOpening, admin.ShardMoving, admin.ShardHeld, admin.ShardWaiting, admin.ShardUnowned, admin.ShardLost,
}

func ownerFilter(r *http.Request) (admin.OwnerFilter, error) {
	var f admin.OwnerFilter

	for name, values := range r.URL.Query() {
		if name != "shard" && len(values) > 1 {
			return f, badRequest("query parameter %q is given %d times", name, len(values))
		}

		switch name {
		case "shard":
			for _, v := range values {
				n, err := strconv.ParseUint(v, 10, 32)
				if err != nil {
					return f, badRequest("query parameter shard=%q is not a shard number", v)
				}

				f.Shards = append(f.Shards, segue.ShardID(n))
			}
		case "node":
			f.Node = values[0]
		case "release":
			f.Release = values[0]
		case "state":
			f.State = admin.ShardState(strings.ToLower(strings.TrimSpace(values[0])))
			if f.State != "" && !slices.Contains(shardStates, f.State) {
				return f, badRequest("unknown shard state %q (known: %s)", values[0], strings.Trim(fmt.Sprint(shardStates), "[]"))
			}
		default:
			return f, badRequest("unknown query parameter %q (known: shard, node, release, state)", name)
		}
	}

	return f, nil
}

func (a *adminHandler) rollouts(r *http.Request) ([]admin.Rollout, error) {
	ros := slices.Clone(a.b.Rollouts())
	for i := range ros {
		ros[i] = normalizeRollout(ros[i])
	}

	return list(ros), noQuery(r)
}

func (a *adminHandler) rollout(r *http.Request) (admin.Rollout, error) {
	ros := a.b.Rollouts()

	rev, err := revision(r.PathValue("revision"), ros)
	if err != nil {
		return admin.Rollout{}, err
	}

	for _, ro := range ros {
		if ro.Revision == rev {
			return normalizeRollout(ro), noQuery(r)
		}
	}

	return admin.Rollout{}, problem(segue.ErrNotFound.Code(), "rollout %d does not exist or is no longer in the history", rev)
}

// revision reads the revision in a path: a number, also with an r before it, or
// "current" for the newest of ros.
func revision(ref string, ros []admin.Rollout) (segue.Revision, error) {
	if ref == apiwire.Current {
		if len(ros) == 0 {
			return 0, problem(segue.ErrNotFound.Code(), "no rollout has been started")
		}

		return ros[0].Revision, nil
	}

	n, err := strconv.ParseUint(strings.TrimPrefix(ref, "r"), 10, 64)
	if err != nil || n == 0 {
		return 0, badRequest("invalid rollout revision %q: want a number or current", ref)
	}

	return segue.Revision(n), nil
}

// noQuery rejects any query parameter, so that a mistaken one is not silently ignored.
func noQuery(r *http.Request) error {
	if r.URL.RawQuery == "" {
		return nil
	}

	return badRequest("%s takes no query parameters", r.URL.Path)
}

// normalizeMember returns m without null lists and with its time in UTC.
func normalizeMember(m admin.Member) admin.Member {
	m.Since, m.Flags = m.Since.UTC(), list(m.Flags)

	return m
}

// normalizeRollout returns r without null lists and with times in UTC.
func normalizeRollout(r admin.Rollout) admin.Rollout {
	r.RolloutSummary = normalizeRolloutSummary(r.RolloutSummary)
	r.Ledger.Held = list(r.Ledger.Held)

	return r
}

func normalizeRolloutSummary(r admin.RolloutSummary) admin.RolloutSummary {
	r.Stages = list(r.Stages)
	r.Started, r.Updated = r.Started.UTC(), r.Updated.UTC()

	return r
}
