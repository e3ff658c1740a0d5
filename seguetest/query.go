package seguetest

import (
	"slices"

	"github.com/segue-cluster/segue/internal/testkit/querycheck"
	"github.com/segue-cluster/segue/node"
)

// checkingQueries returns copies of the kinds. In the copies, a query that changes the state fails the test.
func (c *Cluster) checkingQueries(kinds []node.Kind) []node.Kind {
	kinds = slices.Clone(kinds)
	for i := range kinds {
		querycheck.Enable(&kinds[i], c.reportOnce)
	}

	return kinds
}

func (c *Cluster) reportOnce(err error) {
	if _, repeated := c.reported.LoadOrStore(err.Error(), struct{}{}); !repeated {
		c.tb.Errorf("seguetest: %v", err)
	}
}
