package node_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

type (
	rejection struct{}
	mailing   struct {
		To    string
		Times int
	}
)

// benchDefault starts nodes on loopback with the default protection, and returns the first once the shards have their mirrors.
func benchDefault(b *testing.B, count int, kinds ...node.Kind) *testcluster.Node {
	b.Helper()

	c := newLoopbackNodes(b)
	c.Protect()

	for i := range count {
		c.Start(node.Config{Name: fmt.Sprint("n", i), Machine: fmt.Sprint("m", i), Shards: 8, Kinds: kinds})
	}

	c.Await("the shards have their mirrors", func() bool {
		s, err := c.Node(0).Admin().Status(b.Context())

		return err == nil && s.Health == admin.Healthy && s.Shards.Mirrored == 8*min(count-1, 1)
	})

	return c.Node(0)
}

// BenchmarkDefaultWrites measures writes that succeed, and writes that their handler rejects before any change.
func BenchmarkDefaultWrites(b *testing.B) {
	reject := node.On("reject", func(*node.Turn, *sheetState, rejection) (struct{}, error) { return struct{}{}, errors.New("no") })

	for _, count := range []int{1, 2} {
		for _, size := range []int{100, 64 << 10} {
			b.Run(fmt.Sprintf("nodes=%d/bytes=%d", count, size), func(b *testing.B) {
				n := benchDefault(b, count, sheet(size, reject))

				b.Run("success", func(b *testing.B) { calls(b, n, 32, increment) })
				b.Run("rejected", func(b *testing.B) {
					calls(b, n, 32, func(ctx context.Context, n *testcluster.Node, process string) error {
						if _, err := node.Call[struct{}](ctx, n.Node, process, rejection{}); !errors.Is(err, segue.ErrHandler) {
							return fmt.Errorf("want the handler's error, got: %w", err)
						}

						return nil
					})
				})
			})
		}
	}
}

// BenchmarkSendBesideABacklog measures turns that send one message, while others of their process wait for a receiver that is down.
func BenchmarkSendBesideABacklog(b *testing.B) {
	sender := sheet(100, node.On("mail", func(t *node.Turn, _ *sheetState, m mailing) (_ struct{}, err error) {
		for i := 0; i < m.Times && err == nil; i++ {
			err = t.Send(m.To, add{By: 1})
		}

		return struct{}{}, err
	}))
	receiver := node.NewKind(schema.MustDefine[counter]("box", 1),
		node.On("add", func(*node.Turn, *counter, add) (struct{}, error) { return struct{}{}, nil }),
		node.Loader(func(_ context.Context, key string) (counter, error) {
			if strings.HasPrefix(key, "down") {
				return counter{}, errors.New("it is down")
			}

			return counter{}, nil
		}))

	for _, backlog := range []int{0, 100, 900, 8000} {
		b.Run(fmt.Sprint(backlog), func(b *testing.B) {
			n := benchDefault(b, 2, sender, receiver)
			mustCall[struct{}](b, n, "counter/0", mailing{"box/down", backlog})

			b.Run("send", func(b *testing.B) {
				calls(b, n, 1, func(ctx context.Context, n *testcluster.Node, process string) error {
					_, err := node.Call[struct{}](ctx, n.Node, process, mailing{"box/up", 1})

					return err
				})
			})
		})
	}
}
