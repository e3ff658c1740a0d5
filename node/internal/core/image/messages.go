package image

import (
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

// CheckMessages returns why this release could not read a timer, an undelivered message, a dead letter or a cached
// reply of a record. Such an error does not keep the process from being served. It takes ownership of r.
func (x *Codec) CheckMessages(addr segue.Address, r *handoff.Record, replies []handoff.Entry) error {
	c := x.NewContent(addr)
	x.Open(&c, r)

	letters, err := DecodeDeadLetters(c.DeadLetters())
	if err != nil {
		return fmt.Errorf("dead letters: %w", err)
	}

	for _, t := range r.Timers {
		if err := x.checkSent(addr.String(), &t.Body); err != nil {
			return fmt.Errorf("timer %q: %w", t.ID, err)
		}
	}

	for _, o := range c.Outbox() {
		if err := x.checkSent(o.To, &o.Request.Body); err != nil {
			return fmt.Errorf("message to %s: %w", o.To, err)
		}
	}

	for _, l := range letters {
		if err := x.checkSent(l.To, &l.Body); err != nil {
			return fmt.Errorf("dead letter to %s: %w", l.To, err)
		}
	}

	for _, e := range replies {
		if b := &e.Reply.Body; b.Codec == handoff.CodecMsgpack { // a JSON reply is resent as it is, so it needs no check
			if err := checkBody(x.Kinds[addr.Kind].message(b.Name).Reply, b); err != nil {
				return fmt.Errorf("cached reply to %q: %w", b.Name, err)
			}
		}
	}

	return nil
}

func (x *Codec) checkSent(receiver string, b *handoff.Body) error {
	addr, err := segue.ParseAddress(receiver)
	if err != nil {
		return err
	}

	if k := x.Kinds[addr.Kind]; k != nil {
		if m, ok := k.Messages[b.Name]; ok {
			return checkBody(m.Request, b)
		}
	}

	return fmt.Errorf("the release has no message %q: %w", b.Name, segue.ErrUnknownMessage)
}

func checkBody(s *codec.Schema, b *handoff.Body) error {
	return Isolate(func() error {
		_, err := codec.DecodeBody(s, b)

		return err
	})
}
