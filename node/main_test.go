package node_test

import (
	"os"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/waiting"
)

func TestMain(m *testing.M) {
	waiting.Tests()
	os.Exit(m.Run())
}
