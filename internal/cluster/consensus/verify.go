package consensus

import (
	"encoding/binary"
	"errors"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/flock"
)

// inspect verifies every record of the file at path before bbolt and Raft use it. Both panic on unreadable pages
// or entries, on goroutines where the panic cannot be recovered.
func inspect(path string) error {
	err := guarded(path, func() error {
		var file flock.File

		opts := options()
		opts.ReadOnly, opts.OpenFile = true, file.Open

		db, err := bbolt.Open(path, 0o600, opts)
		if err != nil {
			return err
		}

		defer func() { _ = db.Close() }()
		defer file.Unlock()

		return db.View(func(tx *bbolt.Tx) error { return verify(tx, path) })
	})

	switch {
	case err == nil:
		return nil
	case errors.Is(err, segue.ErrUnsupported):
		return err
	}

	return openError(path, err)
}

// verify checks the checksum of every record and that the log has no gap.
func verify(tx *bbolt.Tx, path string) error {
	buckets := map[string]bool{bucketMeta: true, bucketLog: true, bucketStable: true}

	err := tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
		if b == nil || !buckets[string(name)] {
			return damaged(path, "unexpected bucket %q", name)
		}

		delete(buckets, string(name))

		return nil
	})
	if err != nil {
		return err
	}

	for name := range buckets {
		return damaged(path, "missing bucket %q", name)
	}

	if _, err := identityOf(tx, path); err != nil {
		return err
	}

	err = tx.Bucket([]byte(bucketStable)).ForEach(func(key, _ []byte) error {
		_, err := stableValue(tx, path, string(key))

		return err
	})
	if err != nil {
		return err
	}

	return verifyLog(tx, path)
}

func verifyLog(tx *bbolt.Tx, path string) error {
	var last uint64

	return tx.Bucket([]byte(bucketLog)).ForEach(func(key, value []byte) error {
		if len(key) != 8 {
			return damaged(path, "the log has a key of %d bytes after entry %d", len(key), last)
		}

		index := binary.BigEndian.Uint64(key)
		if index == 0 || (last != 0 && index != last+1) {
			return damaged(path, "log entry %d follows entry %d", index, last)
		}

		last = index

		var entry raft.Log
		if err := decodeEntry(value, index, &entry); err != nil {
			return damaged(path, "log entry %d cannot be read: %v", index, err)
		}

		return nil
	})
}

func identityOf(tx *bbolt.Tx, path string) (Identity, error) {
	b := tx.Bucket([]byte(bucketMeta))
	if b == nil {
		return Identity{}, damaged(path, "the node's identity record is missing")
	}

	v := b.Get([]byte(keyIdentity))
	if v == nil {
		return Identity{}, damaged(path, "the node's identity record is missing")
	}

	id, err := decodeIdentity(v)

	switch {
	case errors.Is(err, segue.ErrUnsupported):
		return Identity{}, err
	case err != nil:
		return Identity{}, damaged(path, "the node's identity record cannot be read: %v", err)
	}

	return id, nil
}
