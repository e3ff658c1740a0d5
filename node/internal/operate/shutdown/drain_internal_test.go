package shutdown

import (
	"errors"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func TestLostBy(t *testing.T) {
	t.Parallel()

	self := segue.NodeID{1}
	table := &ownership.Table{Losses: []ownership.Loss{
		{Node: self, Inc: 5, Count: 100},
		{Node: segue.NodeID{2}, Inc: 8, Count: 100},
		{Node: self, Inc: 9, Count: 100, Accepted: 20},
	}}

	if err := lostBy(table, self, 9); err != nil {
		t.Errorf("lostBy() = %v with only earlier, foreign and accepted losses", err)
	}

	table.Losses = append(table.Losses, ownership.Loss{Node: self, Inc: 9, Count: 2, Names: []string{"a/b"}})

	const want = `lost 2 of this node's processes, including ["a/b"]`
	if err := lostBy(table, self, 9); !errors.Is(err, segue.ErrProcessLost) || !strings.Contains(err.Error(), want) {
		t.Errorf("lostBy() = %v, want %q", err, want)
	}
}
