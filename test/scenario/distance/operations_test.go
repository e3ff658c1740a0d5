//go:build scenarios

package distance_test

import (
	"bytes"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/admin"
)

func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const documents = 1000

		var file bytes.Buffer

		s := newSite(t, 3, release("1.0.0", plain))
		callEach(s, documents, fill{10})

		s.within(30, "backup", documents, func() (int, error) {
			b, err := s.Node(0).Admin().Backup(t.Context(), &file, nil)

			return int(b.Processes), err
		})

		s = newSite(t, 3, release("1.0.0", plain))

		for _, selection := range []*admin.RestoreSelection{nil, {Kinds: []string{"document"}}} {
			s.within(150, "restore", documents, func() (int, error) {
				options := admin.RestoreOptions{Select: selection}
				r, err := s.Node(0).Admin().Restore(t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()), options, nil)

				return int(r.Backup.Processes), err
			})
		}
	})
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
