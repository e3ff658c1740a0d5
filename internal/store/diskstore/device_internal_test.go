package diskstore

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/store"
)

// A badDevice damages the pages that contain a text, below the page cache, until their file is written again.
type badDevice struct {
	text  string
	err   error // of a read; nil for wrong bytes
	stuck bool  // writes do not help
}

var longAgo = time.Unix(1e9, 0)

func (d badDevice) install(t *testing.T, s *Store) {
	t.Helper()

	logs := logPaths(s.path)
	for _, path := range append(logs[:], s.path) {
		if err := os.Chtimes(path, longAgo, longAgo); err != nil {
			t.Fatal(err)
		}
	}

	s.readDevice = func(e extent) ([]byte, error) {
		b, err := e.read(0)
		if info, _ := os.Stat(e.path); !bytes.Contains(b, []byte(d.text)) || (!d.stuck && !info.ModTime().Equal(longAgo)) {
			return b, err
		}

		if d.err != nil {
			return nil, d.err
		}

		return bytes.ReplaceAll(b, []byte(d.text), make([]byte, len(d.text))), nil
	}
}

// markedStore has the texts "leaf" and "overflow" in pages of shard 1, "other" far into shard 2, and "logged" only in its log.
func markedStore(t *testing.T) *Store {
	t.Helper()

	s, err := Open(filepath.Join(t.TempDir(), "store.db"), Options{})
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { _ = s.Close() })

	records := func(shard segue.ShardID, marked map[int][]byte) store.Batch {
		b := store.Batch{Shard: shard}
		for i := range 400 {
			b.Ops = append(b.Ops, store.Put(fmt.Appendf(nil, "%03d", i), append(make([]byte, 1500), marked[i]...)))
		}

		return b
	}

	s.log.after = 0

	err = errors.Join(s.Bind(t.Context(), store.Cluster{Name: "shop", ID: [16]byte{1}, Shards: 4}),
		s.Write(t.Context(), []store.Batch{
			records(1, map[int][]byte{10: []byte("leaf"), 399: append(make([]byte, 3*pageSize), "overflow"...)}),
			records(2, map[int][]byte{390: []byte("other")}),
		}))

	for _, value := range []string{"starts the log", "logged", "last"} {
		err = errors.Join(err, s.Write(t.Context(), []store.Batch{{Shard: 3, Ops: []store.Op{store.Put([]byte("k"), []byte(value))}}}))
	}

	if err != nil {
		t.Fatal(err)
	}

	return s
}

func TestScrubRewritesWhatTheCacheHides(t *testing.T) {
	t.Parallel()

	s := markedStore(t)

	for _, c := range []struct {
		device badDevice
		all    int64 // repairs
		err    error
	}{
		{device: badDevice{text: "absent"}},
		{device: badDevice{text: "leaf"}, all: 1},
		{device: badDevice{text: "overflow"}, all: 1},
		{device: badDevice{text: "other"}, all: 1},
		{device: badDevice{text: "logged"}, all: 1},
		{device: badDevice{text: "leaf", err: syscall.EIO}, all: 1},
		{device: badDevice{text: "leaf", err: syscall.EINVAL}},
		{device: badDevice{text: "leaf", stuck: true}, err: store.ErrDamaged},
	} {
		var all atomic.Int64

		c.device.install(t, s)

		if err := s.Scrub(t.Context(), func(int) {}, func() { all.Add(1) }); !errors.Is(err, c.err) || all.Load() != c.all {
			t.Errorf("Scrub on %+v = %v after %d repairs, want %v after %d", c.device, err, all.Load(), c.err, c.all)
		}

		if err := s.Verify(t.Context(), 1, func([]byte) {}); err != nil {
			t.Errorf("Verify on %+v = %v", c.device, err)
		}
	}
}

func TestScrubFindsDamageThatOnlyARestartWouldRead(t *testing.T) {
	t.Parallel()

	for _, part := range []string{"log", "meta page"} {
		s := markedStore(t)

		path := s.path
		if part == "log" {
			path = logPaths(s.path)[s.log.active]
		}

		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}

		at := bytes.Index(content, []byte("logged"))
		if part != "log" {
			at = (1-metaPages(content).latest())*pageSize + metaChecksum
		}

		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err == nil {
			_, err = f.WriteAt([]byte{^content[at]}, int64(at))
			err = errors.Join(err, f.Close())
		}

		if err != nil {
			t.Fatal(err)
		}

		if err := s.Scrub(t.Context(), func(int) {}, func() {}); !errors.Is(err, store.ErrDamaged) {
			t.Errorf("Scrub with a damaged %s = %v, want %v", part, err, store.ErrDamaged)
		}
	}
}

func TestScrubTakesNoWriteForDamage(t *testing.T) {
	t.Parallel()

	var group sync.WaitGroup
	defer group.Wait()

	s, done := markedStore(t), make(chan struct{})
	s.log.segmentBytes = 16 << 10

	group.Go(func() {
		defer close(done)

		for i := range 200 {
			op := store.Put(fmt.Appendf(nil, "%03d", i), bytes.Repeat([]byte{byte(i)}, 1500))
			if err := s.Write(t.Context(), []store.Batch{{Shard: 1, Ops: []store.Op{op}}}); err != nil {
				t.Error(err)
			}
		}
	})

	repaired := func() { t.Error("an intact page was rewritten") }

	for {
		if err := s.Scrub(t.Context(), func(int) {}, repaired); err != nil {
			t.Fatal(err)
		}

		select {
		case <-done:
			return
		default:
		}
	}
}
