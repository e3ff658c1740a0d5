package consensus

import (
	"context"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// RaftStore is what raft sees of a store.
type RaftStore interface {
	raft.LogStore
	raft.StableStore
}

// RaftView returns what raft sees of s, with errors returned.
func RaftView(s *Store) RaftStore {
	if s.disk != nil {
		return s.disk
	}

	return s.logs.(*memory)
}

// Snapshots returns the snapshot store of s.
func Snapshots(s *Store) raft.SnapshotStore { return s.snaps }

// SetFault installs f as a hook that can fail each transaction of s before its commit.
func SetFault(s *Store, f func(what string) error) { s.disk.fault.Store(&f) }

// SetSpace lets f decide whether the log of s gets more room.
func SetSpace(s *Store, f func() error) {
	s.disk.allocate = func(file *os.File, from, to int64) error {
		if err := f(); err != nil {
			return err
		}

		return allocate(file, from, to)
	}
}

// Attach registers f as the failure callback of s.
func Attach(s *Store, f func(error)) error { return s.take(f) }

// EncodeEntry and EncodeIdentity return records as they are on disk.
func EncodeEntry(l *raft.Log) ([]byte, error) { return encodeEntry(l) }

func EncodeIdentity(id Identity) []byte { return id.encode() }

// DecodeEntry and DecodeIdentity read them.
func DecodeEntry(b []byte, index uint64, l *raft.Log) error { return decodeEntry(b, index, l) }

func DecodeIdentity(b []byte) (Identity, error) { return decodeIdentity(b) }

// Publish gives a file its name.
func Publish(tmp, path string) error { return publish(tmp, path) }

// NewLogBridge is what raft logs to.
var NewLogBridge = newLogBridge

// The contents of a data directory.
const (
	FileName     = fileName
	SnapshotsDir = snapshotsDir
	TempPrefix   = tempPrefix

	MaxAccepted = maxAccepted
)

// Dir returns the directory of s.
func (s *Store) Dir() string { return filepath.Dir(s.disk.path) }

// Reseal replaces the checksum at the end of b.
func Reseal(b []byte) []byte { return seal(nil, b[:len(b)-4:len(b)-4]) }

// Receive passes a request to r as if it came from a leader, and fails unless r accepts it.
func Receive(ctx context.Context, r *Raft, rpc raft.RPC) error {
	return r.inject(ctx, rpc, r.pushes.Load())
}

// Deliver passes a request to r, and returns the response.
func Deliver(r *Raft, request raft.WithRPCHeader) raft.RPCResponse {
	done := make(chan raft.RPCResponse, 1)
	r.pulled <- injection{raft.RPC{Command: request, RespChan: done}, r.pushes.Load()}

	return <-done
}
