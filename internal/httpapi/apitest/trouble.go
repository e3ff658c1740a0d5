package apitest

import (
	_ "embed" // the file below
	"encoding/json"
	"fmt"

	"github.com/segue-cluster/segue/internal/httpapi"
)

//go:embed trouble.json
var trouble string

// TroubleJSON returns a node's member list, as of noon on 2026-11-25, for a cluster with every type of fault: a
// partition, a paused node, a duplicate name, a third release and more. A test checks it against the list that a
// node derives for such a cluster.
func TroubleJSON() []byte { return []byte(trouble) }

// Trouble returns a cluster with the members of [TroubleJSON].
func Trouble() (Cluster, error) {
	c := Cluster{Position: httpapi.Position{Index: Index, Leader: "shop_1.0.0@10.0.3.11:7946"}}
	if err := json.Unmarshal([]byte(trouble), &c.Members); err != nil {
		return Cluster{}, fmt.Errorf("trouble.json: %w", err)
	}

	return c, nil
}
