// Package storetest is the conformance suite for implementations of [store.Store].
//
// It cannot cut the power: that Write syncs before it returns remains the implementation's duty.
package storetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/store"
)

// A Backend is the storage of one test: a file or database that starts empty.
type Backend struct {
	// Open returns a new connection to it. Unless the store is shared, the suite closes the
	// previous one first. Required.
	Open func() (store.Store, error)

	// Damage changes a byte of a stored value behind the store's back. No connection is open
	// during the call. Required.
	Damage func(shard segue.ShardID, record store.Record)
}

// Run runs the suite as subtests of t, each on a backend of its own.
func Run(t *testing.T, newBackend func(t *testing.T) Backend) {
	t.Helper()

	for _, test := range []struct {
		name string
		run  func(f *fixture)
	}{
		{"Records", testRecords},
		{"Pages", testPages},
		{"Limits", testLimits},
		{"Model", testModel},
		{"Damage", testDamage},
		{"Closed", testClosed},
		{"Tokens", testTokens},
		{"Binding", testBinding},
		{"Concurrency", testConcurrency},
		{"Takeover", testTakeover},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := &fixture{T: t, backend: newBackend(t)}
			f.store = f.open()
			test.run(f)
		})
	}
}

type fixture struct {
	*testing.T

	backend Backend
	store   store.Store
}

func cluster(id byte) store.Cluster { return store.Cluster{Name: "shop", ID: [16]byte{id}, Shards: 8} }

func token(epoch segue.Epoch) segue.Token { return segue.Token{Generation: 1, Epoch: epoch} }

func put(key, value string) store.Op { return store.Put([]byte(key), []byte(value)) }

func batch(shard segue.ShardID, epoch segue.Epoch, ops ...store.Op) store.Batch {
	return store.Batch{Shard: shard, Token: token(epoch), Ops: ops}
}

func (f *fixture) open() store.Store {
	f.Helper()

	s, err := f.backend.Open()
	f.is("Open", err, nil)
	f.Cleanup(func() { _ = s.Close() }) // it may be closed already

	return s
}

func (f *fixture) reopen() {
	f.Helper()
	f.is("Close", f.store.Close(), nil)
	f.store = f.open()
}

func (f *fixture) bind(id byte) {
	f.Helper()
	f.is("Bind", f.store.Bind(f.Context(), cluster(id)), nil)
}

func (f *fixture) try(batches ...store.Batch) error { return f.store.Write(f.Context(), batches) }

func (f *fixture) write(batches ...store.Batch) {
	f.Helper()
	f.is("Write", f.try(batches...), nil)
}

func (f *fixture) is(call string, got, want error) {
	f.Helper()

	if !errors.Is(got, want) {
		f.Fatalf("%s = %v, want %v", call, got, want)
	}
}

// has checks that a query returns the records in want, written as "key=value", or as "key!" for a damaged record.
func (f *fixture) has(shard segue.ShardID, q store.Query, want ...string) {
	f.Helper()

	var got []string

	for r, err := range store.All(f.Context(), f.store, shard, q) {
		if _, damaged := errors.AsType[*store.DamagedError](err); damaged {
			got = append(got, string(r.Key)+"!")

			continue
		}

		f.is("Scan", err, nil)

		got = append(got, fmt.Sprintf("%s=%s", r.Key, r.Value))
	}

	if !slices.Equal(got, want) {
		f.Fatalf("shard %d, query %+v:\n got %q\nwant %q", shard, q, strings.Join(got, " "), strings.Join(want, " "))
	}
}
