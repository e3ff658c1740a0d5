package watch

import (
	"testing"

	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func TestWatchWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "version", &VersionRequest{Kind: "page", Key: "home"})
	wiretest.Message(t, "versioned", &VersionResponse{Version: 3})
	wiretest.Message(t, "changed", &ChangedRequest{News: []notice{{Kind: "page", Key: "home", Version: 4}}})
}
