package consensus_test

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// large are entries that soon use up the room of a log.
func large(from, to uint64) []*raft.Log {
	list := entries(from, to)
	for _, l := range list {
		l.Data = make([]byte, 100<<10)
	}

	return list
}

func full() error { return fmt.Errorf("allocate: %w", syscall.ENOSPC) }

// A log whose disk is full goes on for a while. Then it refuses entries, and nothing
// else, until there is space again.
func TestFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, t.TempDir())
		v := consensus.RaftView(s)

		var f fatal
		must(t, consensus.Attach(s, f.report))
		consensus.SetSpace(s, full)

		last := uint64(0)

		var err error
		for ; err == nil && last < 1000; last++ {
			err = v.StoreLogs(large(last+1, last+1))
		}

		last--

		if last < 30 || err == nil || errors.Is(err, consensus.ErrDisk) || !strings.Contains(err.Error(), "the disk is full") {
			t.Fatalf("entry %d of 100 KiB on a full disk: %v, want an error after 30 that is not final", last+1, err)
		}

		wantBounds(t, v, 1, last)

		for term := range uint64(50) { // elections go on
			must(t, v.SetUint64([]byte("CurrentTerm"), term))
			must(t, errors.Join(v.SetUint64([]byte("LastVoteTerm"), term), v.Set([]byte("LastVoteCand"), []byte("me"))))
		}

		must(t, v.DeleteRange(1, 10)) // as after a snapshot
		must(t, v.StoreLogs(large(last+1, last+5)))

		consensus.SetSpace(s, func() error { return nil })
		time.Sleep(time.Minute)
		must(t, v.StoreLogs(large(last+6, last+200)))

		if n := f.calls.Load(); n != 0 {
			t.Errorf("OnFatal(%v)", *f.err.Load())
		}

		wantBounds(t, v, 11, last+200)
	})
}

// Raft cannot tolerate the rejection of an entry that it assumes is stored, so that fails the store.
func TestFullDiskAfterCut(t *testing.T) {
	s := open(t, t.TempDir())
	v := consensus.RaftView(s)

	var f fatal
	must(t, consensus.Attach(s, f.report))
	must(t, v.StoreLogs(entries(1, 5)))
	must(t, v.DeleteRange(4, 5))
	consensus.SetSpace(s, full)

	if err := v.StoreLogs(large(4, 200)); !errors.Is(err, consensus.ErrDisk) {
		t.Errorf("StoreLogs = %v, want %v", err, consensus.ErrDisk)
	}

	f.want(t, s, consensus.ErrDisk)
}
