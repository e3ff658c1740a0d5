package checkpoint_test

import (
	"bytes"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/segue-cluster/segue/internal/file/checkpoint"
)

func oversized() checkpoint.Shard {
	large := bytes.Repeat([]byte("123456789"), 1<<20)

	return checkpoint.Shard{ID: 3, Processes: []checkpoint.Process{
		{Address: "k/record", Ver: 1, Record: large},
		{Address: "k/piece", Ver: 2, Record: []byte{1}, Pieces: [][]byte{{2}, large[1:], {3}}},
		{Address: "k/small", Ver: 3, Record: []byte{4}},
	}}
}

func TestLargeRecords(t *testing.T) {
	path, want := filepath.Join(t.TempDir(), "checkpoint"), oversized()

	if err := checkpoint.Write(path, by, func(yield func(checkpoint.Shard, error) bool) { yield(want, nil) }); err != nil {
		t.Fatal(err)
	}

	_, got, err := checkpoint.Read(path, by.Node)
	if err != nil || len(got) != 1 || !reflect.DeepEqual(got[0].Processes, want.Processes) {
		t.Errorf("Read() = %d shards, %v, want the processes that were written", len(got), err)
	}
}
