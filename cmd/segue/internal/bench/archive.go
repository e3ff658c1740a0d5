package bench

import (
	"bytes"
	"context"
	"os"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
)

// archives is the name of the kind of large processes.
const archives = "archive"

const (
	blockSize        = 16 << 10 // bytes of data in one entry of archive.Blocks
	blocksPerMessage = 512      // entries that one store message adds
)

// archive is the state of a large process. Its data is in a container, which moves in chunks, so it can exceed the
// size limit of a record.
type archive struct {
	Visits int64                           `msgpack:"visits"`
	Blocks section.Map[int64, blockOfData] `msgpack:"blocks"`
}

type blockOfData struct {
	Visits int64  `msgpack:"visits"`
	Data   []byte `msgpack:"data"`
}

// store is the message that adds N entries to an archive's Blocks, with keys starting at From.
type store struct{ From, N int64 }

func archiveKind() node.Kind {
	return node.NewKind(schema.MustDefine[archive](archives, 1),
		node.On("store", func(_ *node.Turn, a *archive, m store) (struct{}, error) {
			for i := m.From; i < m.From+m.N; i++ {
				a.Blocks.Set(i, blockOfData{Data: bytes.Repeat([]byte{byte(i), byte(i >> 8)}, blockSize/2)})
			}

			return struct{}{}, nil
		}),
		node.On("visit", func(t *node.Turn, a *archive, _ visit) (place, error) {
			a.Visits++
			a.Blocks.Update(a.Visits*31%max(int64(a.Blocks.Len()), 1), func(b *blockOfData) { b.Visits++ })

			return place{PID: os.Getpid(), Session: uint64(t.Token().Session)}, nil
		}),
		node.On("end", func(t *node.Turn, _ *archive, _ end) (struct{}, error) {
			t.End()

			return struct{}{}, nil
		}),
		node.WhenLost(node.Empty),
	)
}

// fillArchive gives a process a state of size bytes.
func (s *site) fillArchive(ctx context.Context, address string, size int) error {
	for i, n := 0, size/blockSize; i < n; i += blocksPerMessage {
		m := store{From: int64(i), N: int64(min(blocksPerMessage, n-i))}
		if _, err := node.Call[struct{}](ctx, s.guests.all[0].Node, address, m); err != nil {
			return err
		}
	}

	return nil
}

// endProcess ends a process.
func (s *site) endProcess(ctx context.Context, address string) error {
	_, err := node.Call[struct{}](ctx, s.guests.all[0].Node, address, end{})

	return err
}
