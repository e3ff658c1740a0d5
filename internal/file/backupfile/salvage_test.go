package backupfile_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/backupfile"
)

func TestSalvageKeepsEveryWholeProcess(t *testing.T) {
	t.Parallel()

	var whole bytes.Buffer

	w, err := backupfile.NewWriter(&whole, backupfile.Header{ID: "B"})
	if err != nil {
		t.Fatal(err)
	}

	ends := []int{whole.Len()} // of the header and of each process

	for _, key := range []string{"1", "2"} {
		err = errors.Join(err, w.Add(backupfile.Process{Address: segue.Address{Kind: "a", Key: key}, Record: []byte("state")}))
		ends = append(ends, int(w.Totals.Bytes))
	}

	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}

	for size, want := range map[int]int{ends[0]: 0, ends[1] - 1: 0, ends[1]: 1, ends[2] - 1: 1, ends[2] + 3: 2, whole.Len(): 2} {
		path := filepath.Join(t.TempDir(), "partial")
		if err := os.WriteFile(path, whole.Bytes()[:size], 0o600); err != nil {
			t.Fatal(err)
		}

		f, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}

		got, err := backupfile.Salvage(f)
		if err := errors.Join(err, f.Close()); got != want || err != nil {
			t.Errorf("%d bytes: Salvage() = %d, %v, want %d", size, got, err, want)
		}

		if want == 0 {
			continue
		}

		salvaged, _ := os.ReadFile(path)

		r, err := backupfile.NewReader(bytes.NewReader(salvaged))
		if err != nil {
			t.Fatal(err)
		}

		for _, failure := range r.All() {
			err = errors.Join(err, failure)
		}

		if err != nil || r.Totals.Processes != uint64(want) {
			t.Errorf("%d bytes: the result has %d processes, %v, want %d", size, r.Totals.Processes, err, want)
		}
	}
}
