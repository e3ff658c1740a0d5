package unblock_test

import (
	"testing"

	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/operate/unblock"
)

func TestWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "abandon", &unblock.Request{Process: "page/home"})
}
