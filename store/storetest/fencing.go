package storetest

import (
	"errors"
	"maps"
	"math"
	"strconv"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/store"
)

func testTokens(f *fixture) {
	f.bind(1)
	f.write(batch(0, 5, put("a", "1")), batch(1, 7), batch(1, 6))
	f.write(batch(0, 5, put("a", "2")))
	f.reopen()
	f.bind(1)

	err := f.try(batch(2, 9, put("a", "x")), batch(0, 4, put("a", "x")), batch(1, 8), batch(1, 6))
	want := map[segue.ShardID]segue.Token{0: token(5), 1: token(7)}

	if stale, ok := errors.AsType[*store.StaleError](err); !ok || !maps.Equal(stale.Current, want) {
		f.Fatalf("Write under stale tokens = %v, want a StaleError with %v", err, want)
	}

	f.has(0, store.Query{}, "a=2")
	f.has(2, store.Query{})
	f.write(batch(2, 1), batch(1, 7)) // the refused write raised no token

	ascending := []segue.Token{
		{Session: math.MaxUint64},
		{Epoch: 1},
		{Epoch: math.MaxUint64},
		{Generation: 1},
		{Generation: math.MaxUint64},
	}

	var previous segue.Token

	for _, t := range ascending {
		f.is("Claim with "+t.String(), store.Claim(f.Context(), f.store, 3, t), nil)
		f.is("Claim below "+t.String(), store.Claim(f.Context(), f.store, 3, previous), store.ErrStaleToken)
		previous = t
	}
}

func testBinding(f *fixture) {
	holds := func(want store.Cluster) {
		f.Helper()

		if got, err := f.store.Cluster(f.Context()); err != nil || got != want {
			f.Fatalf("Cluster() = %+v, %v, want %+v", got, err, want)
		}
	}

	holds(store.Cluster{})
	f.is("Bind without an ID", f.store.Bind(f.Context(), store.Cluster{}), store.ErrInvalid)
	f.is("Bind", f.store.Bind(f.Context(), store.Cluster{Name: "trial", ID: [16]byte{9}, Shards: 2}), nil)
	f.bind(1) // a store without records takes any cluster
	f.write(batch(0, 1000, put("a", "1")))

	former := f.store
	if f.store.Shared() {
		f.store = f.open()
	} else {
		f.reopen()
	}

	holds(cluster(1))
	f.is("Bind with another name", f.store.Bind(f.Context(), store.Cluster{Name: "other", ID: [16]byte{2}, Shards: 8}), store.ErrMismatch)
	f.is("Bind with another shard count",
		f.store.Bind(f.Context(), store.Cluster{Name: "shop", ID: [16]byte{2}, Shards: 9}), store.ErrMismatch)
	holds(cluster(1))

	f.bind(2)
	f.write(batch(0, 3, put("b", "2"))) // a lower epoch succeeds, because binding a new cluster resets the tokens

	if former.Shared() {
		for shard := range segue.ShardID(2) {
			f.is("Write of the former cluster",
				former.Write(f.Context(), []store.Batch{batch(shard, 2000, put("a", "x"))}), store.ErrSuperseded)
		}
	}

	f.bind(3)
	f.reopen()
	f.is("Bind of a former cluster", f.store.Bind(f.Context(), cluster(1)), store.ErrSuperseded)
	holds(cluster(3))
	f.has(0, store.Query{}, "a=1", "b=2")
}

// testConcurrency checks that writes to two shards in opposite orders do not deadlock, and that a concurrent Scan
// never sees half of a write.
func testConcurrency(f *fixture) {
	f.bind(1)

	var group sync.WaitGroup

	for writer := range 4 {
		group.Go(func() {
			for i := range 10 {
				value, first := strconv.Itoa(writer*100+i), segue.ShardID(writer%2)
				if err := f.try(batch(first, 1, put("a", value), put("b", value)),
					batch(1-first, 1, put("a", value), put("b", value))); err != nil {
					f.Errorf("Write = %v", err)
				}

				page, err := f.store.Scan(f.Context(), first, store.Query{})
				if err != nil || len(page.Records) != 2 || string(page.Records[0].Value) != string(page.Records[1].Value) {
					f.Errorf("Scan = %q, %v, want both records of one write", page.Records, err)
				}
			}
		})
	}

	group.Wait()
}

// testTakeover checks that a new owner's first read includes every write that the former
// owner ever gets acknowledged, whether it takes over by token or as a new cluster.
func testTakeover(f *fixture) {
	for round := range byte(6) {
		f.bind(round + 1)

		successor, refusal := f.store, store.ErrStaleToken
		if f.store.Shared() {
			successor = f.open()
			f.is("Bind", successor.Bind(f.Context(), cluster(round+1)), nil)
		}

		ended := f.countUntilRefused()

		if f.store.Shared() && round%2 == 1 {
			refusal = store.ErrSuperseded

			f.is("Bind", successor.Bind(f.Context(), cluster(round+100)), nil)
		} else {
			f.is("Claim", store.Claim(f.Context(), successor, 0, token(2)), nil)
		}

		seen, err := successor.Get(f.Context(), 0, []byte("n"))
		acknowledged, refused := ended()
		f.is("Write of the former owner", refused, refusal)

		if err != nil || string(seen) != strconv.Itoa(acknowledged) {
			f.Fatalf("the new owner read %q, %v, but write %d was acknowledged", seen, err, acknowledged)
		}
	}
}

// countUntilRefused writes 1, 2, 3 and so on in the background, and returns after the first write. The returned
// function waits for the first error.
func (f *fixture) countUntilRefused() func() (acknowledged int, err error) {
	var group sync.WaitGroup

	write := func(n int) error { return f.try(batch(0, 1, put("n", strconv.Itoa(n)))) }
	n, err := 1, write(1)

	group.Go(func() {
		for ; err == nil; err = write(n) {
			n++
		}
	})

	return func() (int, error) {
		group.Wait()

		return n - 1, err
	}
}
