package leader

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// Once the source of an open session is fenced or joins as a new incarnation, the table can give the shard only to
// the target, which may have just some of its processes. If the source has stored the whole shard, its sessions
// must therefore be aborted first, and no Open command may start a session between the aborts and the Fence or
// Join. The table cannot enforce that without a new type of command, so the leader does: it appends every entry.

// order waits until cmd may be appended. The caller calls done when it has the outcome.
func (s *Subsystem) order(ctx context.Context, cmd ownership.Command) (done func(), err error) {
	source, ends := s.endsSource(cmd)
	if !ends {
		return func() {}, nil
	}

	done, err = s.local.HoldOpens(ctx)
	if err != nil {
		return nil, err
	}

	if _, ends := s.endsSource(cmd); !ends { // a duplicate must not block sessions for two more commits
		done()

		return func() {}, nil
	}

	// An Open whose proposer stopped waiting may not have been applied yet.
	err = s.local.Raft.Barrier(ctx)
	if err == nil {
		err = s.enact(ctx, func(t *ownership.Table) []ownership.Command {
			if !t.Live(source.Node, source.Inc) {
				return nil
			}

			known := s.live.EvidenceOf(&source)
			known.Behind = s.live.Profiles.Behind(t)

			return succession.Aborts(t, source.Node, &known)
		})
	}

	if err != nil { // drop err's code: it may say "outcome unknown", but cmd was certainly not appended
		done()

		return nil, fmt.Errorf("abort the handoffs of %s: %s: %w", source.Name, err.Error(), segue.ErrRetry)
	}

	return done, nil
}

// endsSource reports whether cmd ends a live incarnation that may have stored its shards, or whose former mirrors keep copies.
func (s *Subsystem) endsSource(cmd ownership.Command) (m ownership.Member, ends bool) {
	if fence, ok := cmd.(ownership.Fence); ok {
		m = s.local.Member(fence.Node)
		ends = m.Inc == fence.Inc
	} else if join, ok := cmd.(ownership.Join); ok {
		m = s.local.Member(join.Node)
		ends = m.Start != join.Start
	}

	known := s.live.Absences.Of(&m)

	stored := m.Storage != ownership.StorageNone || known.Checkpointed || known.Reserved

	if ends && !stored {
		s.local.Machine.View(func(t *ownership.Table) { stored = len(s.live.Profiles.Behind(t)) > 0 })
	}

	return m, ends && !m.Fenced && stored
}

// enact appends the commands that plan derives from the table, in order, and stops at the
// first that is not applied. It runs on the leader.
func (s *Subsystem) enact(ctx context.Context, plan func(*ownership.Table) []ownership.Command) error {
	var cmds []ownership.Command

	s.local.Machine.View(func(t *ownership.Table) { cmds = plan(t) })

	for _, cmd := range cmds {
		r, err := s.proposeAsLeader(ctx, cmd)
		if err != nil {
			return err
		}

		if err := r.Err(); err != nil && !notes.Carries(cmd) {
			return fmt.Errorf("%s: %s: %w", cmd.Type(), err.Error(), segue.ErrRetry)
		}
	}

	return nil
}

// proposeAsLeader appends a command that depends on this leader's own observations. It never forwards the command,
// because a later leader may know more.
func (s *Subsystem) proposeAsLeader(ctx context.Context, cmd ownership.Command) (ownership.Result, error) {
	entry, err := s.local.Encode(cmd)
	if err != nil {
		return ownership.Result{}, fmt.Errorf("propose: %w", err)
	}

	r, err := s.proposeHere(ctx, entry)
	if err != nil {
		return ownership.Result{}, fmt.Errorf("propose %s: %w", cmd.Type(), err)
	}

	return *r, nil
}

// serveProposal handles [request.OpPropose] on the leader.
func (s *Subsystem) serveProposal(ctx context.Context, _ segue.NodeID, b *request.ProposeBody) (*ownership.Result, error) {
	return s.proposeHere(ctx, b.Entry)
}

// proposeHere appends an entry on this node, if it leads.
func (s *Subsystem) proposeHere(ctx context.Context, entry []byte) (*ownership.Result, error) {
	_, cmd, err := ownership.Decode(entry)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", segue.ErrBadRequest, err)
	}

	done, err := s.order(ctx, cmd)
	if err != nil {
		return nil, err
	}
	defer done()

	return s.local.Append(ctx, cmd.Type(), entry)
}
