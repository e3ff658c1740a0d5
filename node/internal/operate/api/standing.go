package api

import (
	"context"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/node/internal/release/approval"
)

// AllowRelease implements [httpapi.AdminBackend].
func (b *Backend) AllowRelease(ctx context.Context, release string) (admin.AllowedRelease, error) {
	to, err := b.resolveTarget(release)
	if err != nil {
		return admin.AllowedRelease{}, err
	}

	return admin.AllowedRelease{Release: to}, b.Compat.AllowRelease(ctx, to)
}

// RevokeRelease implements [httpapi.AdminBackend].
func (b *Backend) RevokeRelease(ctx context.Context, release string) (admin.AllowedRelease, error) {
	to, err := b.resolveRelease(release)
	if err != nil {
		return admin.AllowedRelease{}, err
	}

	return admin.AllowedRelease{Release: to}, b.Compat.Approval.Revoke(ctx, to)
}

// viewRights calls f with the table, which has the profiles of the restricted members, and its record of releases.
func (b *Backend) viewRights(f func(*ownership.Table, *rights.Record)) {
	profiles := b.Cluster.Restricted()

	b.Cluster.Table(func(t *ownership.Table) {
		t = t.WithProfiles(profiles)
		f(t, rights.Read(t))
	})
}

// showStandings adds the standing of each release to a status: that of its best host. It also reports the shards that no node may serve.
func (b *Backend) showStandings(s *admin.Status) {
	b.viewRights(func(t *ownership.Table, record *rights.Record) {
		for i := range s.Releases {
			r := &s.Releases[i]

			for _, m := range t.Members {
				if m.Release != r.Release || !m.Hosting || m.Fenced {
					continue
				}

				if own := record.Of(&m); r.Standing == "" || rights.Rank(own.Standing) < rights.Rank(r.Standing) {
					r.Standing, r.DecidedBy = own.Standing, approval.Decided(t, &own.Verdict)
				}
			}
		}

		switch shards, release := record.Unserved(); {
		case shards == 0:
		case approval.HasHome(t, record):
			worsen(s, admin.Degraded, "", approval.Unserved(shards, release, true))
		default:
			worsen(s, admin.Unavailable, approval.Override(release), approval.Unserved(shards, release, false))
		}
	})
}

// withStandings adds the standing of their releases to the hosts among members.
func (b *Backend) withStandings(members []admin.Member) []admin.Member {
	b.viewRights(func(t *ownership.Table, record *rights.Record) {
		for i := range members {
			if m := t.Members[members[i].ID]; m.Hosting {
				own := record.Of(&m)
				members[i].Standing, members[i].DecidedBy = own.Standing, approval.Decided(t, &own.Verdict)
			}
		}
	})

	return members
}
