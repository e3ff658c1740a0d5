package placement

import "github.com/segue-cluster/segue/internal/cluster/ownership"

// A shard that moves to a node other than its mirror loses the mirror, unless the table assigns it one. So that a
// drain in a bake does not leave the only copy on the new release, the leader assigns such a shard its mirror for
// the rest of the bake. The owner then replaces it like the mirror of a mirrored kind.

// bakeMirrorRelease returns the release that should mirror a shard for the latest rollout's bake or extended
// trial, or "" if the shard is in neither.
func bakeMirrorRelease(t *ownership.Table, s *ownership.Shard) string {
	ro, active := t.Active()

	baking := active && ro.Bake > 0 && !ro.Back() && ro.Phase != ownership.Finalizing
	if !baking {
		ro, baking = ExtendedTrial(t)
	}

	if !baking || t.Members[s.Owner].Release != ro.To {
		return ""
	}

	return ro.From
}

// keepBakeMirrors returns the commands that assign their present mirrors to the baking shards among moves.
func keepBakeMirrors(t *ownership.Table, moves []ownership.Move) []ownership.Command {
	var kept []ownership.Move

	for _, move := range moves {
		s := t.At(move.Shard)
		mirror := t.Members[s.Mirror.Node]
		endangered := s.Mirror.Session != 0 && s.AssignedMirror.IsZero() && move.To != s.Mirror.Node

		if endangered && receives(&mirror) && t.Profiles[s.Owner].ReplacesMirrors && bakeMirrorRelease(t, s) != "" {
			kept = append(kept, ownership.Move{Shard: move.Shard, To: s.Mirror.Node})
		}
	}

	if len(kept) == 0 {
		return nil
	}

	return []ownership.Command{ownership.AssignMirror{Moves: kept}}
}
