//go:build scenarios

package storage_test

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/node"
)

// A backlog is a backup's file. It counts the bytes that the coordinator has received and not written yet.
type backlog struct {
	bytes atomic.Int64
	most  int64
}

func (b *backlog) Write(p []byte) (int, error) {
	b.most = max(b.most, b.bytes.Add(-int64(len(p))))

	return len(p), nil
}

// A backup must neither fill its coordinator's memory, nor fill the link so that its barriers expire.
func TestBackupOfLargeDocuments(t *testing.T) {
	t.Parallel()
	backUpLarge(t, 24, 3<<20)    // fetched
	backUpLarge(t, 400, 200<<10) // inline
}

func backUpLarge(t *testing.T, large, size int) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		const small = 32 // in one shard, which gives the backup all its lanes

		s := newSite(t, 3, release("1.0.0", plain))

		for i, filled := 0, 0; filled < large+small; i++ {
			addr, message := segue.Address{Kind: "document", Key: fmt.Sprint("d", i)}, fill{1}
			if i < large {
				message = fill{size}
			} else if segue.ShardOf(addr, 256) != 0 {
				continue
			}

			if _, err := node.Call[struct{}](t.Context(), s.Node(0).Node, addr.String(), message); err != nil {
				t.Fatal(err)
			}

			filled++
		}

		keeper := s.Start(node.Config{Name: "keeper", Release: "1.0.0"})
		ip := s.Host("keeper").IP()

		var file backlog

		s.Network().Tap(func(w memnet.Way, bytes int) {
			if w.To != w.From && w.To.String() == ip {
				file.bytes.Add(int64(bytes))
			}
		})
		s.within(900, "backup", large+small, func() (int, error) {
			b, err := keeper.Admin().Backup(t.Context(), &file, nil)

			return int(b.Processes), err
		})

		if file.most > 20<<20 {
			t.Errorf("the coordinator held %d MiB, want at most 20", file.most>>20)
		}
	})
}
