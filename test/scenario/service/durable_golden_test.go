//go:build scenarios

package service_test

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store"
)

const storedFixture = "testdata/stored-1.json"

func fixtureRelease() node.Config {
	cfg := release("1.0.0", action("arm", func(t *node.Turn, _ *counter) error { return t.After("x", time.Hour, tick{}) }))
	cfg.Kinds = append(cfg.Kinds, shelfKind())

	return cfg
}

// Records of entry format 1 stay readable: a snapshot with a request ID and a timer, and a
// sectioned state with a delta.
func TestStoredRecordsStayReadable(t *testing.T) {
	if _, err := os.Stat(storedFixture); errors.Is(err, fs.ErrNotExist) && os.Getenv("UPDATE_GOLDEN") == "1" {
		onSite(t, true, writeStoredFixture)
	}

	var shards map[segue.ShardID][]store.Record

	text, err := os.ReadFile(storedFixture)
	err = errors.Join(err, json.Unmarshal(text, &shards)) //nolint:musttag // the fixture uses the field names
	if err != nil {
		t.Fatal(err)
	}

	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		db := s.database.Open()
		if err := db.Bind(t.Context(), store.Cluster{Name: "test", ID: [16]byte{1}, Shards: 8}); err != nil {
			t.Fatal(err)
		}

		for shard, records := range shards {
			for _, r := range records {
				if err := db.Write(t.Context(), []store.Batch{{Shard: shard, Ops: []store.Op{store.Put(r.Key, r.Value)}}}); err != nil {
					t.Fatal(err)
				}
			}
		}

		n := s.start(fixtureRelease())
		if got, err := addOnce(t, n, "id", "k"); got != 1 || err != nil {
			t.Errorf("the retry returned %d, %v", got, err)
		}

		wantInventory(t, n, inventory{Turns: 2, Boxes: 2, Count: 3})
		expect(t, n, "k", "get", 1)
		s.Advance(time.Hour)
		expect(t, n, "k", "get", 2)
	})
}

func writeStoredFixture(t *testing.T, s *site) {
	t.Helper()

	n := s.start(fixtureRelease())
	addOnce(t, n, "id", "k")
	expect(t, n, "k", "arm", 1)
	tell(t, n, fill{0, 2})
	tell(t, n, fill{0, 1})

	shards := map[segue.ShardID][]store.Record{}

	for shard := range segue.ShardID(8) {
		for record := range store.All(t.Context(), s.database.Open(), shard, store.Query{}) {
			shards[shard] = append(shards[shard], record)
		}
	}

	text, err := json.MarshalIndent(shards, "", " ") //nolint:musttag // the fixture uses the field names
	err = errors.Join(err, os.MkdirAll("testdata", 0o750), os.WriteFile(storedFixture, append(text, '\n'), 0o600))
	if err != nil {
		t.Fatal(err)
	}
}
