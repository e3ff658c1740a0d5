package admin

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// Defaults and limits of [Client.Top].
const (
	DefaultTopWindow = 3 * time.Second
	MaxTopWindow     = 20 * time.Second
	DefaultTopLimit  = 10
	MaxTopLimit      = 100
)

// Top ranks the processes of a cluster, as observed during a window of time.
type Top struct {
	WindowMS int64         `json:"window_ms"`
	Busiest  []ProcessLoad `json:"busiest"` // by turns
	Slowest  []ProcessLoad `json:"slowest"` // by mean duration of a turn
	Largest  []ProcessSize `json:"largest"`
	// Sized counts the processes that were measured for Largest. It omits those that are passive,
	// unused since their last move, or not reached within the window.
	Sized     uint64   `json:"sized"`
	Processes uint64   `json:"processes"` // on the nodes that answered
	Errors    []string `json:"errors"`    // one for each node that could not be queried
}

// ProcessLoad describes the turns of one process. Under heavy load it is estimated from a sample.
type ProcessLoad struct {
	Process        string  `json:"process"` // address
	Node           string  `json:"node"`
	TurnsPerSecond float64 `json:"turns_per_second"`
	MeanMS         float64 `json:"mean_ms"`
	MaxMS          float64 `json:"max_ms"`
	Message        string  `json:"message"` // name of the message that had the longest turn
}

// ProcessSize is the estimated size of a process's encoded state.
type ProcessSize struct {
	Process string `json:"process"` // address
	Node    string `json:"node"`
	Bytes   uint64 `json:"bytes"`
}

// Top observes the cluster for a window of time and returns at most limit processes in each ranking.
func (c *Client) Top(ctx context.Context, window time.Duration, limit int) (Top, error) {
	return fetch[Top](ctx, c, http.MethodGet, fmt.Sprintf("/v1/top?window_ms=%d&limit=%d", window.Milliseconds(), limit), nil)
}
