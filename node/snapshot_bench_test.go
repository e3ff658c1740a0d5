package node_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// line is 64 bytes of a state, encoded.
type line struct {
	Text string
	N    int64
}

type sheetState struct {
	N     int64
	Lines []line
}

// sheet is a counter whose state has the given size in bytes.
func sheet(size int, options ...node.KindOption) node.Kind {
	return node.NewKind(schema.MustDefine[sheetState]("counter", 1), append(options,
		node.Init(func(string) (s sheetState) {
			for range size / 64 {
				s.Lines = append(s.Lines, line{Text: strings.Repeat("x", 53)})
			}

			return s
		}),
		node.On("add", func(_ *node.Turn, s *sheetState, m add) (sum, error) { s.N += m.By; return sum{s.N}, nil }),
	)...)
}

// BenchmarkSnapshots measures writes to unprotected states of several sizes. An album keeps its state in a container.
func BenchmarkSnapshots(b *testing.B) {
	for _, size := range []int{8, 1 << 10, 64 << 10} {
		n := newLoopbackNodes(b, node.Config{Kinds: []node.Kind{sheet(size)}}).Node(0)
		b.Run(fmt.Sprintf("bytes=%d", size), func(b *testing.B) { calls(b, n, 1, increment) })
	}

	n := newLoopbackNodes(b, node.Config{Kinds: []node.Kind{counterKind(), albumKind()}}).Node(0)
	fillAlbum(b, n, "album/1", 4096)
	b.Run("album of 16 MiB", func(b *testing.B) {
		calls(b, n, 1, func(ctx context.Context, n *testcluster.Node, _ string) error {
			_, err := node.Call[int64](ctx, n.Node, "album/1", jot{Page: 7})

			return err
		})
	})
}
