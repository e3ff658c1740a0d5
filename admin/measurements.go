package admin

// Measurements compare the two releases of a rollout. They stop changing when its bake ends or it turns back.
type Measurements struct {
	// EntryPoints lists up to 512 handlers, routes, RPC methods and requests of live pages, those that fail a gate first. It is
	// empty without an errors or latency gate.
	EntryPoints []EntryPoint `json:"entry_points,omitempty"`
	// Coverage says how many entry points were judged, as in "2 of 4 handlers, 3 of 8 routes".
	Coverage string `json:"coverage,omitempty"`
	// Routes lists up to 512 HTTP routes of the service, if the rollout has an errors or latency gate. Their counts include
	// the RPCs and probes that they serve.
	Routes []RouteComparison `json:"routes,omitempty"`
	// NotJudged lists up to 512 entry points that ran too rarely for the errors and latency gates to judge them.
	NotJudged []string `json:"not_judged,omitempty"`
	// Resources is nil if a node cannot measure its resource usage.
	Resources *ResourceComparison `json:"resources,omitempty"`
}

// An EntryPoint describes a handler, a route, an RPC method, or a call or subscription of live pages, on both releases.
type EntryPoint struct {
	Name   string      `json:"name"` // as in "cart.add", "route GET /carts/{id}", "rpc /shop.Cart/Add" or "live cart.add"
	Status EntryStatus `json:"status"`
	Why    string      `json:"why,omitempty"` // what the gates have found; only the first 16 entry points have it
	Old    RouteStats  `json:"old"`           // the baseline, which begins before the rollout
	New    RouteStats  `json:"new"`
}

// An EntryStatus is the verdict of the errors and latency gates on an [EntryPoint].
type EntryStatus string

// The statuses, in the order of [Measurements].EntryPoints. The first four fail a gate.
const (
	EntryPanicked  EntryStatus = "panicked"
	EntryHung      EntryStatus = "hung"
	EntryFailed    EntryStatus = "failed" // its share of successes has fallen
	EntrySlow      EntryStatus = "slow"
	EntrySuspect   EntryStatus = "suspect"  // it looks worse, but that is not confirmed
	EntryIntended  EntryStatus = "intended" // the release declares a change, or an operator has accepted one
	EntryPassed    EntryStatus = "passed"
	EntryNotJudged EntryStatus = "not_judged"
)

// A Regression is an entry point that failed the errors gate, and that [Client.AcceptAnswers] can accept.
type Regression struct {
	Name string `json:"name"` // as in [EntryPoint]
	// Failures is set if it had more failures, such as status 500. Otherwise an acceptance covers only rejections and unusual responses.
	Failures bool `json:"failures,omitempty"`
	Accepted bool `json:"accepted,omitempty"`
}

// A RouteComparison describes one HTTP route on both releases.
type RouteComparison struct {
	Pattern string     `json:"pattern"`
	Old     RouteStats `json:"old"` // the baseline, which begins before the rollout
	New     RouteStats `json:"new"`
}

// RouteStats describes an HTTP route, or another entry point, on one release.
type RouteStats struct {
	Requests uint64  `json:"requests"`
	Failed   uint64  `json:"failed"`   // with a 5xx status, a panic or an undeclared error
	Rejected uint64  `json:"rejected"` // with a 4xx status, a refusal or a declared error
	P90MS    float64 `json:"p90_ms"`   // upper bound of the time until a successful response begins; 0 without any

	// Unusual counts the empty, redirected, defective and missing responses, if the old release rarely or never has such.
	Unusual uint64 `json:"unusual,omitempty"`
}

// A ResourceComparison describes the resources of both releases.
type ResourceComparison struct {
	Before ResourceUsage `json:"before"` // the old release at the start of the rollout
	Old    ResourceUsage `json:"old"`
	New    ResourceUsage `json:"new"`
}

// ResourceUsage is the sum over the nodes of a release.
type ResourceUsage struct {
	Nodes           int     `json:"nodes"`
	HeapBytes       uint64  `json:"heap_bytes"` // live, as of the last garbage collection
	Goroutines      uint64  `json:"goroutines"`
	CPUCores        float64 `json:"cpu_cores"`
	CallsPerSecond  float64 `json:"calls_per_second"` // HTTP requests, and turns other than timers
	TimersPerSecond float64 `json:"timers_per_second"`

	// FileDescriptors is nil if a node reports none.
	FileDescriptors *uint64 `json:"file_descriptors,omitempty"`
}
