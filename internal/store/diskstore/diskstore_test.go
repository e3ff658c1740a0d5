package diskstore_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/store/diskstore"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/storetest"
)

var shop = store.Cluster{Name: "shop", ID: [16]byte{2}, Shards: 8}

func check(tb testing.TB, err error) {
	tb.Helper()

	if err != nil {
		tb.Fatal(err)
	}
}

func open(tb testing.TB, path string, opts diskstore.Options) *diskstore.Store {
	tb.Helper()

	s, err := diskstore.Open(path, opts)
	check(tb, err)
	tb.Cleanup(func() { s.Close() })
	check(tb, s.Bind(tb.Context(), shop))

	return s
}

func write(tb testing.TB, s store.Store, ops ...store.Op) error {
	tb.Helper()

	return s.Write(tb.Context(), []store.Batch{{Ops: ops}})
}

func edit(t *testing.T, path string, change func([]byte) []byte) {
	t.Helper()

	b, err := os.ReadFile(path)
	check(t, err)
	check(t, os.WriteFile(path, change(b), 0o600))
}

func key(i int) []byte { return fmt.Appendf(nil, "account/%06d", i) }

func puts(n, size int) (ops []store.Op) {
	for i := range n {
		ops = append(ops, store.Put(key(i), bytes.Repeat([]byte{byte(i)}, size)))
	}

	return ops
}

func TestConformance(t *testing.T) {
	storetest.Run(t, func(t *testing.T) storetest.Backend {
		t.Helper()

		path := filepath.Join(t.TempDir(), "store")

		return storetest.Backend{
			Open: func() (store.Store, error) { return diskstore.Open(path, diskstore.Options{}) },
			Damage: func(_ segue.ShardID, r store.Record) {
				edit(t, path, func(b []byte) []byte { return bytes.ReplaceAll(b, r.Value, bytes.ToUpper(r.Value)) })
			},
		}
	})
}

// The fixture was written once, in format 1, and must never be regenerated.
func TestFormat1Opens(t *testing.T) {
	f, err := os.Open("testdata/format1.gz")
	check(t, err)

	defer f.Close()

	z, err := gzip.NewReader(f)
	check(t, err)

	b, err := io.ReadAll(z)
	check(t, err)

	path := filepath.Join(t.TempDir(), "store")
	check(t, os.WriteFile(path, b, 0o600))

	s := open(t, path, diskstore.Options{})

	for _, op := range puts(20, 300) {
		if got, err := s.Get(t.Context(), 3, op.Key); err != nil || !bytes.Equal(got, op.Value) {
			t.Errorf("Get(%s) = %x, %v, want %x", op.Key, got, err, op.Value)
		}
	}

	want := segue.Token{Generation: 1, Epoch: 2, Session: 3}
	if stale, ok := errors.AsType[*store.StaleError](store.Claim(t.Context(), s, 3, segue.Token{})); !ok || stale.Current[3] != want {
		t.Errorf("Claim = %v, want the stored token %v", stale, want)
	}

	if err := s.Bind(t.Context(), store.Cluster{Name: "shop", ID: [16]byte{1}, Shards: 8}); !errors.Is(err, store.ErrSuperseded) {
		t.Errorf("Bind of the former cluster = %v, want %v", err, store.ErrSuperseded)
	}
}

func TestDamagedFileIsRefusedAndKept(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"empty":       func([]byte) []byte { return nil },
		"short":       func(b []byte) []byte { return b[:5000] },
		"truncated":   func(b []byte) []byte { return b[:5*4096] },
		"other file":  func(b []byte) []byte { return bytes.Repeat([]byte("text"), len(b)) },
		"meta page 0": func(b []byte) []byte { b[64]++; return b },
		"meta page 1": func(b []byte) []byte { b[4096+64]++; return b },
		"other pages": func(b []byte) []byte { clear(b[2*4096:]); return b },
	} {
		path := filepath.Join(t.TempDir(), "store")
		s := open(t, path, diskstore.Options{})
		check(t, errors.Join(write(t, s, puts(100, 1000)...), s.Close()))

		var damaged []byte

		edit(t, path, func(b []byte) []byte { damaged = damage(b); return damaged })

		if _, err := diskstore.Open(path, diskstore.Options{}); !errors.Is(err, store.ErrDamaged) {
			t.Errorf("%s: Open = %v, want %v", name, err, store.ErrDamaged)
		}

		if after, _ := os.ReadFile(path); !bytes.Equal(after, damaged) {
			t.Errorf("%s: Open changed the file", name)
		}
	}
}

// Keys are damaged in both leaf and branch pages, so that they sort too low or too high.
func TestDamagedKeyIsNotAbsence(t *testing.T) {
	const records = 24

	path := filepath.Join(t.TempDir(), "store")
	s := open(t, path, diskstore.Options{})
	check(t, errors.Join(write(t, s, puts(records, 300)...), s.Close()))

	good, err := os.ReadFile(path)
	check(t, err)

	for at := range good {
		if !bytes.HasPrefix(good[at:], []byte("account/")) {
			continue
		}

		for _, b := range []byte{0, 0xff} {
			changed := bytes.Clone(good)
			changed[at] = b
			check(t, os.WriteFile(path, changed, 0o600))

			s, err := diskstore.Open(path, diskstore.Options{})
			check(t, err)

			for i := range records {
				if _, err := s.Get(t.Context(), 0, key(i)); err != nil && !errors.Is(err, store.ErrDamaged) {
					t.Errorf("byte %d = %#x: Get(%s) = %v", at, b, key(i), err)
				}

				if page, err := s.Scan(t.Context(), 0, store.Query{Prefix: key(i)}); len(page.Records) != 1 && !errors.Is(err, store.ErrDamaged) {
					t.Errorf("byte %d = %#x: Scan(%s) = %d records, %v", at, b, key(i), len(page.Records), err)
				}
			}

			s.Close()
		}
	}
}

func TestFullDisk(t *testing.T) {
	s := open(t, filepath.Join(t.TempDir(), "store"), diskstore.Options{MaxBytes: 1 << 20})
	check(t, write(t, s, puts(10, 10)...))

	if err := write(t, s, puts(10, 1<<20)...); !errors.Is(err, store.ErrFull) {
		t.Fatalf("Write = %v, want %v", err, store.ErrFull)
	}

	if got, err := s.Get(t.Context(), 0, key(0)); err != nil || len(got) != 10 {
		t.Errorf("Get after the failed write = %d bytes, %v, want the former 10", len(got), err)
	}

	check(t, write(t, s, puts(20, 10)...))
}

// After a large deletion commits omit the list of free pages. A copy of the open file is
// what a crash would leave.
func TestCrashAfterLargeDeletion(t *testing.T) {
	path, crashed := filepath.Join(t.TempDir(), "store"), filepath.Join(t.TempDir(), "store")
	s := open(t, path, diskstore.Options{})
	check(t, errors.Join(write(t, s, puts(20, 1<<20)...), write(t, s, store.DeletePrefix(nil)), write(t, s, puts(100, 100)...)))

	b, err := os.ReadFile(path)
	check(t, errors.Join(err, os.WriteFile(crashed, b, 0o600)))

	if page, err := open(t, crashed, diskstore.Options{}).Scan(t.Context(), 0, store.Query{}); err != nil || len(page.Records) != 100 {
		t.Errorf("Scan = %d records, %v, want 100", len(page.Records), err)
	}
}

func TestSecondOpenIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "store")
		s := open(t, path, diskstore.Options{})

		if _, err := diskstore.Open(path, diskstore.Options{}); !errors.Is(err, store.ErrUnavailable) {
			t.Errorf("Open = %v, want %v", err, store.ErrUnavailable)
		}

		check(t, write(t, s, puts(1, 1)...))
	})
}
