//go:build scenarios

package storage_test

import (
	"bytes"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// Documents give each other bytes during the backup, which must neither lose nor duplicate one.
func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const documents = 1000

		var file bytes.Buffer

		s := newSite(t, 3, release("1.0.0", plain))
		callEach(s, documents, fill{10})

		var givers sync.WaitGroup

		for i := range documents / 4 {
			givers.Go(func() {
				time.Sleep(time.Duration(i+1) * 6 * time.Millisecond)

				if _, err := node.Call[struct{}](t.Context(), s.Node(1).Node, fmt.Sprint("document/", i), give{documents - 1 - i}); err != nil {
					t.Error(err)
				}
			})
		}

		s.within(60, "backup", documents, func() (int, error) {
			b, err := s.Node(0).Admin().Backup(t.Context(), &file, nil)

			return int(b.Processes), err
		})

		givers.Wait()

		s = newSite(t, 3, release("1.0.0", plain))

		for _, selection := range []*admin.RestoreSelection{nil, {Kinds: []string{"document"}}} {
			s.within(150, "restore", documents, func() (int, error) {
				options := admin.RestoreOptions{Select: selection}
				r, err := s.Node(0).Admin().Restore(t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()), options, nil)

				return int(r.Backup.Processes), err
			})

			if got := s.totalBytes(documents); got != 10*documents {
				t.Errorf("the restored documents have %d bytes, want %d", got, 10*documents)
			}
		}
	})
}

func (s distantSite) totalBytes(documents int) (total int) {
	s.Advance(3 * time.Second)

	for i := range documents {
		got, err := node.Call[summary](s.t.Context(), s.Node(0).Node, fmt.Sprint("document/", i), look{})
		if err != nil {
			s.t.Fatal(err)
		}

		total += got.Bytes
	}

	return total
}

func TestListingsAndRewrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const documents = 200

		s := newSite(t, 5, release("1.0.0", plain))
		callEach(s, documents, notify{})

		s.within(1, "listing of keys", 111, func() (n int, err error) {
			for _, err = range s.Node(0).Keys(t.Context(), "document", "1") {
				n++
			}

			return n, err
		})
		s.within(30, "listing of dead letters", documents, func() (int, error) {
			list, err := s.Node(0).Admin().DeadLetters(t.Context(), "")

			return len(list.Letters), err
		})
		s.within(30, "rewrite", 256, func() (int, error) {
			r, err := s.Node(0).Admin().Rewrite(t.Context(), admin.RewriteRequest{Kind: "document"}, nil)

			return r.ShardsDone, err
		})
	})
}
