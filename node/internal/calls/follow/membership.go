package follow

import (
	"context"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/eventlog"
)

type membershipRead struct{ number, membership uint64 }

// Membership returns the [Batch].Membership of a process, from a read that begins after this call. Concurrent callers share
// reads. It reports false if the read fails, or if the kind has no stream and therefore no membership number.
func (s *Service) Membership(ctx context.Context, addr segue.Address) (membership uint64, known bool) {
	k := s.Names[addr.Kind]
	if k == nil || len(k.Streams) == 0 {
		return 0, false
	}

	topic, before := Topic{Addr: addr, Stream: k.Streams[0].Name}, s.membershipReads.Load()

	for {
		result := s.memberships.DoChan(addr.String(), func() (any, error) {
			number := s.membershipReads.Add(1)
			b, _, err := s.fetch(context.WithoutCancel(ctx), s.Router.Call, topic, eventlog.Start{End: true})

			return membershipRead{number: number, membership: b.Membership}, err
		})

		select {
		case r := <-result:
			if read := r.Val.(membershipRead); read.number > before {
				return read.membership, r.Err == nil
			}
		case <-ctx.Done():
			return 0, false
		}
	}
}
