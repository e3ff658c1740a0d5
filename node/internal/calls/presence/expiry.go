package presence

import (
	"cmp"
	"errors"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/incident"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

var errSkipped = errors.New("it failed for this member recently")

// overload identifies a refusal for lack of capacity. Other incidents have a member as their subject.
func overload(addr segue.Address) incident.Key { return incident.Key{Process: addr} }

// Observer returns an observer that records an incident when a process with presence refuses requests for lack of capacity,
// since renewals may be among them.
func Observer(h *host.Host, kinds map[string]*kind.Kind) host.Observer {
	refused := func(addr segue.Address, code segue.Code, _ string) {
		if code != segue.ErrMailboxFull.Code() && code != segue.ErrBusy.Code() && code != segue.ErrMemoryLimit.Code() {
			return
		}

		if k := kinds[addr.Kind]; k != nil && k.Handlers[RenewMessage] != nil {
			h.Incidents.Note(overload(addr))
		}
	}

	return host.Observer{
		Refused: refused,
		Unserved: func(_ segue.ShardID, addr segue.Address, _ string, code segue.Code, detail string) {
			refused(addr, code, detail)
		},
	}
}

// Expire runs a tick, unless the process has refused requests since the last one, and returns the first error of left. A failure
// undoes the departures of all members, so a member is skipped once after an error, and for some time after a panic.
func Expire(t *host.Turn, set *Set, left func(member string) error) error {
	if t.OnCopy() {
		return age(set, left)
	}

	incidents := t.Incidents()
	if incidents.Recent(overload(t.Address())) {
		incidents.Forget(overload(t.Address()))

		return nil
	}

	var first error

	_ = age(set, func(member string) error { // its result may be errSkipped
		panicked := incident.Key{Process: t.Address(), Subject: "!" + member}
		failed := incident.Key{Process: t.Address(), Subject: "?" + member}

		if incidents.Recent(panicked) || incidents.Recent(failed) {
			incidents.Forget(failed)

			return errSkipped
		}

		incidents.Note(panicked)
		err := left(member)
		incidents.Forget(panicked) // not reached after a panic

		if err != nil {
			incidents.Note(failed)
			first = cmp.Or(first, err)
		}

		return err
	})

	return first
}
