package ahead_test

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/core/ahead"
)

func TestWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "expedite", &ahead.ExpediteRequest{Shards: []segue.ShardID{3, 250}})
}
