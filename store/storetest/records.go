package storetest

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/store"
)

func testRecords(f *fixture) {
	const last = math.MaxUint32

	f.bind(1)
	f.write()

	reused := []byte("1")
	f.write(
		batch(0, 1, store.Put([]byte("a"), reused), put("b", "old"), put("b", "2"),
			put("empty", ""), put("gone", "x"), store.Delete([]byte("gone"))),
		batch(last, 1, put("a", "other"), put("\xff\xff", "high"), put("\x00", "low")),
	)
	reused[0] = 'x'

	for range 2 {
		f.has(0, store.Query{}, "a=1", "b=2", "empty=")
		f.has(1, store.Query{})
		f.has(last, store.Query{}, "\x00=low", "a=other", "\xff\xff=high")

		for key, want := range map[string]string{"a": "1", "empty": ""} {
			got, err := f.store.Get(f.Context(), 0, []byte(key))
			if err != nil || string(got) != want {
				f.Fatalf("Get(%q) = %q, %v, want %q", key, got, err, want)
			}

			clear(got) // the caller owns the result, so this must not affect the store
		}

		_, err := f.store.Get(f.Context(), 0, []byte("gone"))
		f.is("Get of a deleted record", err, store.ErrNotFound)
		f.reopen()
	}

	f.bind(1)
	f.write(batch(last, 1, store.DeletePrefix(nil), put("new", "1")))
	f.has(last, store.Query{}, "new=1")
	f.has(0, store.Query{KeysOnly: true}, "a=", "b=", "empty=")
}

func testPages(f *fixture) {
	f.bind(1)
	f.write(batch(0, 1, put("a", "123"), put("b", "456"), put("c", "789")), batch(1, 1, put("a", "")))

	for _, test := range []struct {
		query   store.Query
		records int
	}{
		{store.Query{Limit: 2}, 2},
		{store.Query{MaxBytes: 1}, 1},
		{store.Query{MaxBytes: 3}, 1},
		{store.Query{MaxBytes: 4}, 2},
		{store.Query{MaxBytes: 1, KeysOnly: true}, 3},
		{store.Query{Limit: math.MaxInt, MaxBytes: math.MaxInt}, 3},
	} {
		page, err := f.store.Scan(f.Context(), 0, test.query)
		if err != nil || len(page.Records) != test.records || (test.records < 3 && !page.More) {
			f.Errorf("Scan(%+v) = %+v, %v, want %d of 3 records", test.query, page, err, test.records)
		}
	}
}

func testLimits(f *fixture) {
	f.is("Write before Bind", f.try(batch(0, 1, put("a", "1"))), store.ErrInvalid)
	f.bind(1)

	// Use random bytes, so that a database cannot fit the largest key only by compressing it.
	noise := make([]byte, store.MaxValue+1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // never fails

	for _, op := range []store.Op{
		put("", "1"), store.Put(noise[:store.MaxKey+1], nil), store.Put([]byte("a"), noise), {Kind: 99, Key: []byte("a")},
	} {
		f.is("Write of an invalid operation", f.try(batch(0, 1, put("valid", "1"), op)), store.ErrInvalid)
	}

	f.has(0, store.Query{})

	key, value := noise[:store.MaxKey], noise[:store.MaxValue]
	f.write(batch(0, 1, store.Put(key, value), put("after", "1")))

	if got, err := f.store.Get(f.Context(), 0, key); err != nil || !bytes.Equal(got, value) {
		f.Errorf("Get of the largest record = %d bytes, %v, want the %d that were written", len(got), err, len(value))
	}

	f.has(0, store.Query{Prefix: []byte("after")}, "after=1")
}

// testModel compares random operations with a map.
func testModel(f *fixture) {
	f.bind(1)

	r := rand.New(rand.NewPCG(1, 2))
	key := func(least int) []byte {
		b := make([]byte, least+r.IntN(4-least))
		for i := range b {
			b[i] = "\x00ab\xff"[r.IntN(4)]
		}

		return b
	}
	model := [2]map[string]string{{}, {}}

	for step := range 60 {
		var batches []store.Batch

		for i := range 20 {
			shard, op := r.IntN(2), store.Put(key(1), []byte(strconv.Itoa(step*20+i)))
			if others := []store.Op{store.Delete(key(1)), store.DeleteRange(key(0), key(0)), store.DeletePrefix(key(1))}; r.IntN(8) == 0 {
				op = others[r.IntN(len(others))]
			}

			applyTo(model[shard], op)
			batches = append(batches, batch(segue.ShardID(shard), 1, op))
		}

		f.write(batches...)

		for shard, records := range model {
			for _, q := range []store.Query{{}, {Prefix: key(0), After: key(0), Limit: r.IntN(4), MaxBytes: r.IntN(9)}} {
				f.has(segue.ShardID(shard), q, selectFrom(records, q)...)
			}
		}
	}
}

func applyTo(records map[string]string, op store.Op) {
	switch op.Kind {
	case store.OpPut:
		records[string(op.Key)] = string(op.Value)
	case store.OpDelete:
		delete(records, string(op.Key))
	case store.OpDeleteRange:
		maps.DeleteFunc(records, func(k, _ string) bool { return k >= string(op.Key) && (len(op.End) == 0 || k < string(op.End)) })
	}
}

func selectFrom(records map[string]string, q store.Query) (list []string) {
	for _, k := range slices.Sorted(maps.Keys(records)) {
		if strings.HasPrefix(k, string(q.Prefix)) && k > string(q.After) {
			list = append(list, k+"="+records[k])
		}
	}

	return list
}

func testDamage(f *fixture) {
	victim := store.Record{Key: []byte("b"), Value: []byte("the value that will be damaged")}

	f.bind(1)
	f.write(batch(3, 1, put("a", "1"), store.Put(victim.Key, victim.Value), put("c", "3")))
	f.is("Close", f.store.Close(), nil)
	f.backend.Damage(3, victim)
	f.store = f.open()

	value, err := f.store.Get(f.Context(), 3, victim.Key)
	if d, ok := errors.AsType[*store.DamagedError](err); !ok || d.Shard != 3 || !bytes.Equal(d.Key, victim.Key) || value != nil {
		f.Fatalf("Get of a damaged record = %q, %v, want a DamagedError that names it", value, err)
	}

	f.has(3, store.Query{}, "a=1", "b!", "c=3")
	f.has(3, store.Query{KeysOnly: true}, "a=", "b=", "c=")

	f.bind(1)
	f.write(batch(3, 1, put("b", "2")))
	f.has(3, store.Query{}, "a=1", "b=2", "c=3")
}

func testClosed(f *fixture) {
	f.bind(1)

	unavailable := func(ctx context.Context, when string) {
		_, err := f.store.Get(ctx, 0, []byte("a"))
		f.is("Get "+when, err, store.ErrUnavailable)

		_, err = f.store.Scan(ctx, 0, store.Query{})
		f.is("Scan "+when, err, store.ErrUnavailable)
		f.is("Write "+when, store.Claim(ctx, f.store, 0, token(1)), store.ErrUnavailable)
	}

	canceled, cancel := context.WithCancel(f.Context())
	cancel()
	unavailable(canceled, "with a canceled context")

	f.write(batch(0, 1, put("a", "1")))
	f.is("Close", f.store.Close(), nil)
	unavailable(f.Context(), "after Close")
}
