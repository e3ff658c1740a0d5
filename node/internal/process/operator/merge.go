package operator

import (
	"cmp"
	"crypto/rand"
	"slices"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// A merge is part of a partial restore. It combines the outbox and dead letters of a process in the backup with
// those of the running process, so that no message is pending twice. See
// docs/internals/processes.md#messages-in-a-partial-restore.
type merge struct {
	saved    *savedProcess
	self     string
	together map[string]bool // the other receivers that are restored from the same backup
	rewind   Rewind

	outbox []handoff.Outgoing
	dead   []host.DeadLetter
}

func newMerge(saved *savedProcess, q *RecoverStep) *merge {
	m := &merge{saved: saved, self: saved.Addr.String(), together: map[string]bool{}}
	m.rewind = *cmp.Or(q.Rewind, &Rewind{Salt: rand.Text()})

	for _, name := range q.Together {
		m.together[name] = name != m.self
	}

	return m
}

// run gives the saved process the merged messages.
func (m *merge) run(now *image.Content) error {
	dead, err := image.DecodeDeadLetters(now.DeadLetters())
	if err != nil {
		return err
	}

	savedDead, err := image.DecodeDeadLetters(m.saved.DeadLetters())
	if err != nil {
		return err
	}

	m.saved.ignore = slices.Clone(m.rewind.Withdrawn)
	m.keepCurrent(now.Outbox(), dead, m.expected(savedDead))
	m.addSaved(savedDead)
	m.saved.SetOutbox(m.outbox)

	if len(m.dead) == 0 {
		m.saved.SetDeadLetters(nil)

		return nil
	}

	encoded, err := wire.AppendState(nil, m.dead)
	m.saved.SetDeadLetters(encoded)

	return err
}

// expected returns the origins of the messages and timers that the backup will deliver to this process, from its
// own record or from those of restored senders.
func (m *merge) expected(savedDead []host.DeadLetter) map[host.Origin]bool {
	ids := slices.Clone(m.rewind.Resent)

	for i := range savedDead {
		if savedDead[i].To == m.self {
			ids = append(ids, savedDead[i].ID)
		}
	}

	for _, o := range m.saved.Outbox() {
		if o.To == m.self {
			ids = append(ids, o.Request.Client)
		}
	}

	origins := map[host.Origin]bool{}

	for _, id := range ids {
		origins[host.OriginOf(id)] = true

		// A sender's dead letter may have reached this process before the backup. It must not run again under its
		// new ID.
		if m.saved.ids.Remembers(id) {
			m.saved.ignore = append(m.saved.ignore, m.renew(id))
		}
	}

	for _, t := range m.saved.timers {
		origins[host.OriginOfTimer(t.ID)] = true
	}

	return origins
}

// keepCurrent keeps those messages of the running process that the backup does not supersede.
func (m *merge) keepCurrent(outbox []handoff.Outgoing, dead []host.DeadLetter, expected map[host.Origin]bool) {
	superseded := func(to string, id handoff.ClientID) bool {
		return m.together[to] || (to == m.self && expected[host.OriginOf(id)])
	}

	for _, o := range outbox {
		switch {
		case !superseded(o.To, o.Request.Client):
			m.outbox = append(m.outbox, o)
		case o.To == m.self:
			m.saved.ignore = append(m.saved.ignore, o.Request.Client)
		}
	}

	for _, d := range dead {
		if superseded(d.To, d.ID) {
			continue
		}

		if d.To == m.self {
			d.Reason = withDoubt(wiretext.DoubtfulSender, d.Reason)
		}

		m.dead = append(m.dead, d)
	}
}

// addSaved adds the messages of the backup that the process no longer holds. Such a message is sent only if its
// receiver is restored from the same backup, and otherwise becomes a dead letter.
func (m *merge) addSaved(savedDead []host.DeadLetter) {
	held := map[host.Origin]bool{}
	for i := range m.dead {
		held[host.OriginOf(m.dead[i].ID)] = true
	}

	for i := range m.outbox {
		held[host.OriginOf(m.outbox[i].Request.Client)] = true
	}

	for _, d := range savedDead {
		switch {
		case held[host.OriginOf(d.ID)]:
			continue
		case d.To == m.self || m.together[d.To]:
			d.ID = m.renew(d.ID)
		default:
			d.Reason = withDoubt(wiretext.DoubtfulDelivery, d.Reason)
		}

		m.dead = append(m.dead, d)
	}

	var earlier []handoff.Outgoing

	for _, o := range m.saved.Outbox() {
		switch id := o.Request.Client; {
		case held[host.OriginOf(id)]:
		case o.To == m.self || m.together[o.To]:
			o.Request.Client = m.renew(id)
			earlier = append(earlier, o)
		default:
			m.dead = append(m.dead, host.DeadLetter{
				ID:     id,
				At:     time.Now().UnixMilli(),
				Reason: string(wiretext.DoubtfulDelivery),
				To:     o.To,
				Body:   o.Request.Body,
			})
		}
	}

	m.outbox = append(earlier, m.outbox...)
}

// renew returns the new ID of a saved message. The receiver may remember the old ID from a delivery that the
// restore undoes, and would drop the message as a duplicate.
func (m *merge) renew(id handoff.ClientID) handoff.ClientID { return host.DeriveID(id, m.rewind.Salt) }

// withDoubt puts a warning before the reason of a dead letter, once.
func withDoubt(doubt wiretext.Doubt, reason string) string {
	if doubt.Begins(reason) {
		return reason
	}

	return wire.Clip(string(doubt)+": "+reason, host.MaxDeadReason)
}
