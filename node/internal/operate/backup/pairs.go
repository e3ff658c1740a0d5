package backup

import (
	"maps"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/process/operator"
)

// maxPaired bounds each list in the [operator.RecoverStep] that starts a staged process. A sender and receiver
// that do not fit are treated as if only the sender were restored: its messages to that receiver in the backup
// become dead letters.
const maxPaired = wire.DefaultElements

// byReceiver holds the IDs of one process's undelivered messages, by the receiver's address.
type byReceiver = map[string][]handoff.ClientID

// savedMessages returns the outbox and the dead letters of a record, or nil if it has neither.
func savedMessages(r *handoff.Record) (ids byReceiver, _ error) {
	dead, err := image.DecodeDeadLetters(r.Ext[handoff.ExtDeadLetters])
	if len(dead)+len(r.Outbox) > 0 {
		ids = byReceiver{}
	}

	for i := range dead {
		ids[dead[i].To] = append(ids[dead[i].To], dead[i].ID)
	}

	for _, o := range r.Outbox {
		ids[o.To] = append(ids[o.To], o.Request.Client)
	}

	return ids, err
}

// currentMessages returns the undelivered messages that a process had before the restore replaced it. The IDs let
// receivers recognize deliveries that are still in progress. No dead letter is being delivered, so dead letters
// add only their receivers.
func currentMessages(pending *operator.Pending) byReceiver {
	ids := byReceiver{}
	for _, name := range pending.Dead {
		ids[name] = nil
	}

	for _, m := range pending.Outbox {
		ids[m.To] = append(ids[m.To], m.ID)
	}

	return ids
}

// pair finds the senders and receivers of undelivered messages that are both staged, and links them. A removed receiver is back at its
// state in the backup too.
func (p *partial) pair() {
	for from, sender := range p.taken {
		if !sender.staged {
			continue
		}

		receivers := byReceiver{}
		maps.Copy(receivers, sender.saved)
		maps.Copy(receivers, sender.current)

		for name := range receivers {
			switch to, err := segue.ParseAddress(name); {
			case err != nil:
			case p.taken[to] != nil && p.taken[to].staged:
				sender.link(name, p.taken[to], to == from)
			case p.removed[to] && len(sender.current[name]) == 0: // a delivery in progress could not be withdrawn
				sender.link(name, &taken{}, false)
			}
		}
	}
}

// link records that a sender is restored together with a receiver. The receiver gets the IDs of the messages that
// will be resent from the backup, and of the current ones that are withdrawn. A process that sends to itself
// already has both lists.
func (t *taken) link(name string, receiver *taken, self bool) {
	saved, current := t.saved[name], t.current[name]
	if self {
		saved, current = nil, nil
	}

	if max(len(t.together)+1, len(receiver.resent)+len(saved), len(receiver.withdrawn)+len(current)) > maxPaired {
		return
	}

	t.together = append(t.together, name)
	receiver.resent = append(receiver.resent, saved...)
	receiver.withdrawn = append(receiver.withdrawn, current...)
}
