package admin

import (
	"context"
	"net/http"
)

// A Scenario is a failure whose loss a [LossForecast] predicts.
type Scenario string

// The scenarios.
const (
	NodeCrash    Scenario = "node_crash"    // one node is killed, and restarts with its data directory
	MachineLoss  Scenario = "machine_loss"  // the nodes and disks of one machine never return
	PowerFailure Scenario = "power_failure" // all nodes are killed, and restart with their data directories
	ClusterCrash Scenario = "cluster_crash" // one bug crashes all nodes at once, and they restart with their data directories
	BadRelease   Scenario = "bad_release"   // a release with the same settings is deployed, and all its nodes crash once they own state
)

// An Exposure says which acknowledged writes a failure would lose.
type Exposure string

// The exposures, from best to worst.
const (
	LosesNothing      Exposure = "nothing"
	LosesRecentWrites Exposure = "recent_writes" // at most those of the async bound
	LosesUnknown      Exposure = "unknown"
	LosesProcesses    Exposure = "processes" // with their whole state
)

// A Prediction is the worst result of one scenario for one kind, over all nodes or machines that could fail.
type Prediction struct {
	Kind     string   `json:"kind"`
	Scenario Scenario `json:"scenario"`
	Loses    Exposure `json:"loses"`
	Why      string   `json:"why,omitempty"`  // the cause of the loss, or a caveat if nothing is lost
	Next     string   `json:"next,omitempty"` // the setting or action that changes the result
}

// A LossForecast says what the cluster would lose in a failure now.
type LossForecast struct {
	Predictions []Prediction `json:"predictions"` // sorted by kind
	Errors      []string     `json:"errors"`      // one for each node that did not report; its kinds may be missing
}

// Forecast predicts losses from the settings of all nodes and the placement of mirrors.
func (c *Client) Forecast(ctx context.Context) (LossForecast, error) {
	return fetch[LossForecast](ctx, c, http.MethodGet, "/v1/forecast", nil)
}
