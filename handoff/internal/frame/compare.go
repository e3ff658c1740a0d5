package frame

import (
	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/wire"
)

// A Comparison has the versions that the two ends of a stream hold.
type Comparison struct {
	Owner coverage.Versions // the owner's versions when it sent COMPARE; zero in a handoff
	Copy  coverage.Versions // the mirror's or target's versions when it answered
}

// compareBody is the payload of COMPARE and COMPARED.
type compareBody struct {
	Session segue.SessionID   `msgpack:"s"`
	Shard   segue.ShardID     `msgpack:"h"`
	Owner   coverage.Versions `msgpack:"o"`
	Copy    coverage.Versions `msgpack:"c"`
	Except  []string          `msgpack:"x,omitempty"`
}

func appendCompare(dst []byte, t wire.FrameType, f *Frame) ([]byte, error) {
	return AppendBody(dst, t, &compareBody{f.Session, f.Shard, f.Comparison.Owner, f.Comparison.Copy, f.Names})
}

func decodeCompare(t wire.FrameType, payload []byte) (Frame, error) {
	b, err := DecodeBody[compareBody](t, payload)

	return Frame{Kind: kindOf(t), Session: b.Session, Shard: b.Shard, Names: b.Except, Comparison: &Comparison{b.Owner, b.Copy}}, err
}
