package backupfile_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

var processes = []backupfile.Process{
	{Address: segue.Address{Kind: "a", Key: "1/é"}, Record: []byte("one")},
	{Address: segue.Address{Kind: "a", Key: "2"}, Condition: backupfile.Parked, Record: []byte("two")},
	{Address: segue.Address{Kind: "a", Key: "3"}, Condition: backupfile.Ended, Record: []byte("six")},
}

func write(tb testing.TB, end func(*backupfile.Writer) error) []byte {
	tb.Helper()

	var file bytes.Buffer

	w, err := backupfile.NewWriter(&file, backupfile.Header{ID: "ID", Cluster: "c", Releases: []string{"1"}, Started: time.Unix(1e9, 0).UTC(), Expected: 2})
	for _, p := range processes {
		err = errors.Join(err, w.Add(p))
	}

	if err := errors.Join(err, end(w)); err != nil {
		tb.Fatal(err)
	}

	return file.Bytes()
}

func read(file []byte) (list []backupfile.Process, err error) {
	r, err := backupfile.NewReader(bytes.NewReader(file))
	if err != nil {
		return nil, err
	}

	for p, err := range r.All() {
		if err != nil {
			return nil, err
		}

		list = append(list, p)
	}

	return list, nil
}

func TestFormat(t *testing.T) {
	file := write(t, (*backupfile.Writer).Close)
	wiretest.Golden(t, "format1", file)

	got, err := read(file)
	if diff := cmp.Diff(processes, got); err != nil || diff != "" {
		t.Errorf("read: %v\n%s", err, diff)
	}
}

func TestEveryChangeIsDetected(t *testing.T) {
	file := write(t, (*backupfile.Writer).Close)
	second := bytes.Index(file, []byte("a/2")) - 8
	variants := [][]byte{append(slices.Clone(file), 0), slices.Delete(slices.Clone(file), second, second+18)} // a whole frame

	for i := range file {
		flipped := slices.Clone(file)
		flipped[i] ^= 1
		variants = append(variants, flipped, file[:i])
	}

	for _, v := range variants {
		if _, err := read(v); !errors.Is(err, backupfile.ErrDamaged) && !errors.Is(err, backupfile.ErrVersion) {
			t.Errorf("read %q: %v", v, err)
		}
	}
}

func TestNewerFormat(t *testing.T) {
	if _, err := read([]byte("SEGUEBAK\x00\x02")); !errors.Is(err, backupfile.ErrVersion) {
		t.Errorf("got %v", err)
	}
}

func TestFailure(t *testing.T) {
	_, err := read(write(t, func(w *backupfile.Writer) error { return w.Fail([]byte("why")) }))
	if f, ok := errors.AsType[*backupfile.FailureError](err); !ok || string(f.Reason) != "why" || !errors.Is(err, backupfile.ErrDamaged) {
		t.Errorf("got %v", err)
	}
}

func FuzzRead(f *testing.F) {
	f.Add(write(f, (*backupfile.Writer).Close))
	f.Fuzz(func(t *testing.T, file []byte) {
		if _, err := read(file); err != nil && !errors.Is(err, backupfile.ErrDamaged) && !errors.Is(err, backupfile.ErrVersion) {
			t.Errorf("untyped error: %v", err)
		}
	})
}
