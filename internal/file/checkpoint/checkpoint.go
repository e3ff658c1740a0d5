// Package checkpoint is the file in which a node saves its processes when it stops and no
// other node can take them.
//
// The file is an embedded store. It is written whole and then renamed, so that a crash or a full disk leaves the
// previous checkpoint intact. Files in the frame format of Segue 0.1.0 are still read.
//
// A checkpoint may be outdated: the caller asks the cluster whether the incarnation that wrote
// it was the last owner of a shard.
package checkpoint

import (
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/wire"
)

// ErrDamaged is returned by [Read] for a corrupt or incomplete file.
var ErrDamaged = errors.New("the checkpoint is damaged")

// An Owner is the incarnation of a node that wrote a file.
type Owner struct {
	Node segue.NodeID
	Inc  segue.Incarnation
}

// A Shard holds the saved processes of one shard.
type Shard struct {
	ID        segue.ShardID
	Processes []Process
	Coverage  *coverage.Coverage // nil if Segue 0.4.0 or earlier wrote it
}

// A Process is a handoff record with the chunks that precede it. Record is empty if the process could not be saved
// and is lost.
type Process struct {
	Pieces [][]byte      `msgpack:"-"`
	Idle   time.Duration `msgpack:"-"` // how long it had been unused, 0 if unknown
	Unread int           `msgpack:"-"` // its position in the file, from 1, until [Dir.LoadEarlier] reads the record

	Address string `msgpack:"a"`
	Ver     uint64 `msgpack:"v"`
	Record  []byte `msgpack:"r"`
}

type ownerFrame struct {
	Format uint8             `msgpack:"f"`
	Node   segue.NodeID      `msgpack:"n"`
	Inc    segue.Incarnation `msgpack:"i"`
}

type endFrame struct {
	Shards    uint64 `msgpack:"s"`
	Processes uint64 `msgpack:"p"`
}

func readOwner(b []byte, node segue.NodeID, format uint8) (ownerFrame, error) {
	var by ownerFrame

	err := decode(b, &by)

	switch {
	case err != nil:
		return by, err
	case by.Format != format:
		return by, fmt.Errorf("unknown format %d, this release reads %d: %w", by.Format, format, segue.ErrUnsupported)
	case by.Node != node:
		return by, fmt.Errorf("it belongs to node %s, but this is node %s: %w", by.Node, node, ErrDamaged)
	}

	return by, nil
}

func decode(b []byte, v any) error {
	if err := wire.Unmarshal(b, v, wire.Limits{Bytes: maxFrame, Depth: 4}); err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}

	return nil
}
