package checkpoint_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
)

func writeAs(t *testing.T, path string, inc segue.Incarnation, shards ...checkpoint.Shard) {
	t.Helper()

	err := checkpoint.Write(path, checkpoint.Owner{Node: segue.NodeID{1}, Inc: inc}, func(yield func(checkpoint.Shard, error) bool) {
		for _, s := range shards {
			if !yield(s, nil) {
				return
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

func openDir(t *testing.T, path string, log slog.Handler) *checkpoint.Dir {
	t.Helper()

	d, err := checkpoint.Open(path, segue.NodeID{1}, slog.New(log))
	if err != nil {
		t.Fatal(err)
	}

	return d
}

func liveBytes() int64 {
	var m runtime.MemStats

	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)

	return int64(m.HeapAlloc)
}

// A heapProbe measures the heap whenever something is logged to it.
type heapProbe struct{ live int64 }

func (p *heapProbe) Write(b []byte) (int, error) {
	p.live = liveBytes()

	return len(b), nil
}

// A node that stops during or soon after a restore leaves two files, but has memory for only one.
// The test measures the heap, so it must not run in parallel.
func TestOpenHoldsOnlyTheLatestRecords(t *testing.T) {
	const size, marker = 8 << 20, "a/damaged"

	for _, name := range []string{"checkpoint.10", "checkpoint.used", "checkpoint.used-2"} {
		dir := t.TempDir()
		large := checkpoint.Shard{Processes: []checkpoint.Process{
			{Address: "a/b", Record: make([]byte, size/2), Pieces: [][]byte{make([]byte, size/2)}},
		}}

		writeAs(t, filepath.Join(dir, "checkpoint"), 20, large)

		large.Processes[0].Ver++
		writeAs(t, filepath.Join(dir, name), 10, large, checkpoint.Shard{ID: 1, Processes: []checkpoint.Process{{Address: marker}}})

		// Damage is logged right after the file was read, which lets the probe see the peak.
		b, err := os.ReadFile(filepath.Join(dir, name))
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), bytes.ReplaceAll(b, []byte(marker), make([]byte, len(marker))), 0o600)
		}

		if err != nil {
			t.Fatal(err)
		}

		probe, before := &heapProbe{}, liveBytes()
		openDir(t, dir, slog.NewTextHandler(probe, nil))

		if held := probe.live - before; probe.live == 0 || held > size*5/4 {
			t.Errorf("with %s, Open held %d bytes, want about %d", name, held, size)
		}
	}
}

func TestLoadEarlier(t *testing.T) {
	t.Parallel()

	const quarantine = 1 // the only home shard is 0

	saved := make([]checkpoint.Process, 3)
	for i := range saved {
		saved[i] = checkpoint.Process{
			Address: fmt.Sprint("a/", i), Ver: 7, Record: []byte{byte(i)}, Pieces: [][]byte{{1, byte(i)}}, Idle: time.Second,
		}
	}

	dir := t.TempDir()
	path := filepath.Join(dir, "checkpoint.10")
	writeAs(t, path, 10, checkpoint.Shard{Processes: saved})
	writeAs(t, filepath.Join(dir, "checkpoint"), 20, checkpoint.Shard{})

	d, late := openDir(t, dir, slog.DiscardHandler), openDir(t, dir, slog.DiscardHandler)
	d.Regroup(func(shards map[segue.ShardID]checkpoint.Shard) {
		checkpoint.Regroup(shards, 1, map[segue.ShardID]segue.Address{quarantine: {Kind: "a", Key: "0"}})
	})

	d.Resolve(0, checkpoint.Owner{Node: segue.NodeID{1}, Inc: 10})

	if err := d.LoadEarlier(); err != nil {
		t.Fatal(err)
	}

	want := map[segue.ShardID]checkpoint.Shard{0: {Processes: saved[1:]}, quarantine: {ID: quarantine, Processes: saved[:1]}}
	if got := d.Pending(); !reflect.DeepEqual(got, want) {
		t.Errorf("Pending() = %+v, want %+v", got, want)
	}

	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}

	if late.LoadEarlier() == nil {
		t.Error("LoadEarlier() succeeded without the file")
	}
}

// Incarnation 10 has regained shard 1 and repeated shard 0. The next start needs no second read for either.
func TestRepeatedShardIsReadOnce(t *testing.T) {
	t.Parallel()

	shard := func(id segue.ShardID, record string) checkpoint.Shard {
		return checkpoint.Shard{ID: id, Processes: []checkpoint.Process{{Address: fmt.Sprint("a/", id), Record: []byte(record)}}}
	}

	for _, latest := range []string{"checkpoint", "checkpoint.10"} {
		dir, want := t.TempDir(), map[segue.ShardID]checkpoint.Shard{0: shard(0, "old"), 1: shard(1, "new")}
		writeAs(t, filepath.Join(dir, "checkpoint.1"), 1, want[0], shard(1, "old"))
		writeAs(t, filepath.Join(dir, latest), 10, want[0], want[1])

		d := openDir(t, dir, slog.DiscardHandler)
		d.Resolve(0, checkpoint.Owner{Node: segue.NodeID{1}, Inc: 1})
		d.Resolve(1, checkpoint.Owner{Node: segue.NodeID{1}, Inc: 10})

		if got := d.Pending(); !reflect.DeepEqual(got, want) {
			t.Errorf("with %s, Pending() = %+v, want %+v", latest, got, want)
		}
	}
}
