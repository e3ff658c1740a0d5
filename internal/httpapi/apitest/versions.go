package apitest

import (
	"context"

	"github.com/segue-cluster/segue/admin"
)

// Versions implements [httpapi.AdminBackend]. Releases after the first have version 2 of the kind "campaign", and the
// additional kind "sponsor".
func (b *Backend) Versions(context.Context) []admin.ReleaseVersions {
	b.mu.Lock()
	defer b.mu.Unlock()

	var all []admin.ReleaseVersions

	for i, r := range b.c.Status.Releases {
		v := map[string]uint32{"campaign": 1, "campaign.donate": 2}
		if i > 0 {
			v["campaign"], v["sponsor"] = 2, 1
		}

		all = append(all, admin.ReleaseVersions{Release: r, Versions: v})
	}

	return all
}

// StoredVersions implements [httpapi.Rewriter].
func (*Backend) StoredVersions(context.Context) (admin.StoredVersions, error) {
	versions := []admin.StoredVersion{{Version: 2, Processes: 1200}, {Version: 3, Processes: 40}}

	return admin.StoredVersions{Kinds: []admin.StoredKind{{Kind: "receipt", Oldest: 1, Head: 3, Needed: 2, Versions: versions}}}, nil
}

// Rewrite implements [httpapi.Rewriter]. One process of the kind "sponsor" is parked.
func (*Backend) Rewrite(_ context.Context, r admin.RewriteRequest, progress func(admin.Rewrite)) (admin.Rewrite, error) {
	progress(admin.Rewrite{Shards: 2})

	if r.Kind == "sponsor" {
		return admin.Rewrite{Shards: 2, ShardsDone: 2, Unreadable: 1, Example: "sponsor/odd"}, nil
	}

	return admin.Rewrite{Shards: 2, ShardsDone: 2, Rewritten: 1200}, nil
}
