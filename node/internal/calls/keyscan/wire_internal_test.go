package keyscan

import (
	"testing"

	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func TestKeyscanWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "keys", &Request{Kind: "page", Prefix: "ho", Shards: []shardKeys{{Shard: 3, After: "home"}}})
	wiretest.Message(t, "keyed", &Response{Keys: []string{"hotel"}, Rest: []shardKeys{{Shard: 3, After: "hotel"}}})
}
