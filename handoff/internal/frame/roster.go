package frame

import (
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/wire"
)

// maxRosterPart bounds the names, and the passive processes, of one roster frame.
const maxRosterPart = 1000

func appendRoster(dst []byte, f *Frame) ([]byte, error) {
	names, passive := f.Names, f.Passive

	for {
		part := rosterBody{
			Session: f.Session, Shard: f.Shard, Names: names[:min(len(names), maxRosterPart)],
			Epoch: f.Position.Epoch, Writes: f.Position.Writes,
		}
		for _, p := range passive[:min(len(passive), maxRosterPart)] {
			part.Passive = append(part.Passive, passiveBody{p.Process.String(), p.Ver, p.Remembers, p.Messages})
		}

		names, passive = names[len(part.Names):], passive[len(part.Passive):]
		part.More = len(names)+len(passive) > 0

		var err error

		dst, err = AppendBody(dst, wire.Roster, &part)
		if err != nil || !part.More {
			return dst, err
		}
	}
}

func decodeRoster(payload []byte) (Frame, error) {
	b, err := DecodeBody[rosterBody](wire.Roster, payload)
	f := Frame{Kind: KindRoster, Session: b.Session, Shard: b.Shard, Names: b.Names, More: b.More}
	f.Position = coverage.Position{Epoch: b.Epoch, Writes: b.Writes}

	for _, p := range b.Passive {
		named, err := withProcess(Frame{Kind: KindRoster}, p.Process, err)
		if err != nil {
			return Frame{}, err
		}

		f.Passive = append(f.Passive, Passive{Process: named.Process, Ver: p.Ver, Remembers: p.Remembers, Messages: p.Messages})
	}

	return f, err
}
