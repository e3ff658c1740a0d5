package image

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
)

// A DeadLetter is a message that could not be delivered. It is part of the wire format.
type DeadLetter struct {
	ID     handoff.ClientID `msgpack:"i"`
	At     int64            `msgpack:"a"` // when delivery failed, in Unix milliseconds
	Reason string           `msgpack:"r"`
	To     string           `msgpack:"t"`
	Body   handoff.Body     `msgpack:"b"`
}

// DecodeDeadLetters decodes the dead letters of one process.
func DecodeDeadLetters(b []byte) (list []DeadLetter, err error) {
	if len(b) > 0 {
		err = wire.UnmarshalOpen(b, &list, wire.Limits{Bytes: len(b), Elements: len(b), Depth: 8, AnyText: true})
	}

	return list, err
}

// downgradeSent converts a message for a receiver to the audience's version. One that cannot be
// converted keeps its own, and waits for a release that reads it.
func (x *Codec) downgradeSent(to Audience, receiver string, b *handoff.Body) {
	if addr, err := segue.ParseAddress(receiver); err == nil {
		_ = to.downgrade(x.Kinds[addr.Kind], b)
	}
}

// downgradeDeadLetters converts the dead letters of a record to the audience's versions.
func (x *Codec) downgradeDeadLetters(r *handoff.Record, to Audience) error {
	if !to.OlderMessages() {
		return nil
	}

	letters, _ := DecodeDeadLetters(r.Ext[handoff.ExtDeadLetters]) // undecodable ones are passed on unchanged
	if len(letters) == 0 {
		return nil
	}

	for i := range letters {
		x.downgradeSent(to, letters[i].To, &letters[i].Body)
	}

	return setEntry(r, handoff.ExtDeadLetters, letters)
}
