package diskstore

import (
	"errors"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/segue-cluster/segue/store"
)

func TestLaterFormatIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "store")

	s, err := Open(path, Options{})
	if err != nil {
		t.Fatal(err)
	}

	err = s.update(t.Context(), func(tx *bbolt.Tx) error {
		return put(tx.Bucket([]byte(bucketMeta)), []byte(keyFormat), []byte{0, 0, 0, formatLogged + 1})
	})
	if err := errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}

	if _, err := Open(path, Options{}); !errors.Is(err, store.ErrFormat) {
		t.Errorf("Open = %v, want %v", err, store.ErrFormat)
	}

	// Open finds some damage before it reads the format.
	if err := Recover(t.Context(), path, func(*Damage) []store.Batch { return nil }); !errors.Is(err, store.ErrFormat) {
		t.Errorf("Recover = %v, want %v", err, store.ErrFormat)
	}
}
