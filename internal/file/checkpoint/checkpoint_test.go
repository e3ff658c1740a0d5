package checkpoint_test

import (
	"bytes"
	"compress/gzip"
	"encoding/hex"
	"errors"
	"io"
	"iter"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
)

var by = checkpoint.Owner{Node: segue.NodeID{7}, Inc: 17}

func example() []checkpoint.Shard {
	return []checkpoint.Shard{
		{ID: 3, Processes: []checkpoint.Process{
			{Address: "campaign/a", Ver: 5, Record: []byte("a record")}, {Address: "campaign/b", Record: bytes.Repeat([]byte{1}, 100)},
		}},
		{ID: 4},
	}
}

// yield gives shards, and then an error if there is one.
func yield(shards []checkpoint.Shard, err error) iter.Seq2[checkpoint.Shard, error] {
	return func(yield func(checkpoint.Shard, error) bool) {
		for _, s := range shards {
			if !yield(s, nil) {
				return
			}
		}

		if err != nil {
			yield(checkpoint.Shard{}, err)
		}
	}
}

func TestRoundTrip(t *testing.T) {
	path := filepath.Join(t.TempDir(), "checkpoint")

	if _, got, err := checkpoint.Read(path, by.Node); got != nil || err != nil {
		t.Errorf("Read without a file = %v, %v, want nothing", got, err)
	}

	if err := checkpoint.Write(path, by, yield(example(), nil)); err != nil {
		t.Fatal(err)
	}

	// A failed write preserves the previous file and leaves no temporary one.
	full := errors.New("no space left")
	if err := checkpoint.Write(path, by, yield(example()[1:], full)); !errors.Is(err, full) {
		t.Errorf("Write = %v, want %v", err, full)
	}

	inc, got, err := checkpoint.Read(path, by.Node)
	if diff := cmp.Diff(example(), got); err != nil || diff != "" || inc != by.Inc {
		t.Errorf("Read = incarnation %d, %v (-want +got):\n%s", inc, err, diff)
	}

	if files, err := os.ReadDir(filepath.Dir(path)); err != nil || len(files) != 1 {
		t.Errorf("the directory has %v, %v, want one file", files, err)
	}
}

// golden returns a file that an earlier build wrote for example().
func golden(t *testing.T, name string) []byte {
	t.Helper()

	b, err := os.ReadFile(filepath.Join("testdata", "golden", name))
	if err == nil && filepath.Ext(name) == ".hex" {
		b, err = hex.DecodeString(strings.Join(strings.Fields(string(b)), ""))
	} else if err == nil {
		var z io.Reader
		z, err = gzip.NewReader(bytes.NewReader(b))
		if err == nil {
			b, err = io.ReadAll(z)
		}
	}

	if err != nil {
		t.Fatal(err)
	}

	return b
}

func readBytes(t *testing.T, path string, b []byte, node segue.NodeID) (segue.Incarnation, []checkpoint.Shard, error) {
	t.Helper()

	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}

	return checkpoint.Read(path, node)
}

func TestEveryFormatOpens(t *testing.T) {
	path := filepath.Join(t.TempDir(), "checkpoint")

	for name, want := range map[string][]checkpoint.Shard{
		"checkpoint.hex": example(), "chunked.gz": {oversized()}, "format2.gz": example(),
	} {
		inc, got, err := readBytes(t, path, golden(t, name), by.Node)
		if err != nil || inc != by.Inc || !reflect.DeepEqual(got, want) {
			t.Errorf("Read(%s) = incarnation %d, %d shards, %v, want what was written", name, inc, len(got), err)
		}

		if _, _, err := checkpoint.Read(path, segue.NodeID{8}); !errors.Is(err, checkpoint.ErrDamaged) {
			t.Errorf("Read(%s) as another node = %v, want %v", name, err, checkpoint.ErrDamaged)
		}
	}
}

// A changed byte or a truncation is reported unless it hits unused space, and every shard that
// is returned is as it was written.
func TestDamage(t *testing.T) {
	path, good := filepath.Join(t.TempDir(), "checkpoint"), golden(t, "format2.gz")
	salvaged := map[segue.ShardID]bool{}

	try := func(what string, i int, b []byte) {
		inc, got, err := readBytes(t, path, b, by.Node)
		if (err != nil && !errors.Is(err, checkpoint.ErrDamaged)) || (err == nil && len(got) != len(example())) {
			t.Errorf("byte %d %s: Read = %d shards, %v, want all or %v", i, what, len(got), err, checkpoint.ErrDamaged)
		}

		for _, s := range got {
			if inc != by.Inc || !slices.ContainsFunc(example(), func(want checkpoint.Shard) bool { return cmp.Equal(want, s) }) {
				t.Errorf("byte %d %s: Read returned %+v of incarnation %d", i, what, s, inc)
			}

			salvaged[s.ID] = salvaged[s.ID] || len(got) == 1
		}
	}

	for i := range good {
		if i%512 == 0 {
			try("and all after it missing", i, good[:i])
		}

		if good[i] != 0 || i%4096 < 80 {
			changed := bytes.Clone(good)
			changed[i] ^= 0x10
			try("changed", i, changed)
		}
	}

	if !salvaged[3] || !salvaged[4] {
		t.Errorf("shards that outlived damage to the other: %v, want both", salvaged)
	}
}

// Any changed byte or truncation is detected, and the shards that are still returned are intact.
func TestLegacyDamage(t *testing.T) {
	path, good := filepath.Join(t.TempDir(), "checkpoint"), golden(t, "checkpoint.hex")
	most := 0 // shards that were saved

	refused := func(what string, i int, b []byte) {
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}

		inc, saved, err := checkpoint.Read(path, by.Node)
		if !errors.Is(err, checkpoint.ErrDamaged) {
			t.Errorf("Read with byte %d %s = %v, want %v", i, what, err, checkpoint.ErrDamaged)
		}

		if diff := cmp.Diff(example()[:len(saved)], saved, cmpopts.EquateEmpty()); diff != "" || (len(saved) > 0 && inc != by.Inc) {
			t.Errorf("Read with byte %d %s: incarnation %d (-want +got):\n%s", i, what, inc, diff)
		}

		most = max(most, len(saved))
	}

	for i := range good {
		changed := bytes.Clone(good)
		changed[i] ^= 0x10
		refused("changed", i, changed)
		refused("missing, and all after it,", i, good[:i])
	}

	if want := len(example()) - 1; most != want {
		t.Errorf("at most %d shards were saved, want %d", most, want)
	}
}
