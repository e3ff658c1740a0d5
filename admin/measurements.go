package admin

// Measurements compare the two releases of a rollout. They stop changing when its bake ends or it turns back.
type Measurements struct {
	// Routes lists up to 512 HTTP routes of the service, if the rollout has an errors or latency gate.
	Routes []RouteComparison `json:"routes,omitempty"`
	// NotJudged lists up to 512 handlers and routes that ran too rarely for the errors and latency gates to judge them.
	NotJudged []string `json:"not_judged,omitempty"`
	// Resources is nil if a node cannot measure its resource usage.
	Resources *ResourceComparison `json:"resources,omitempty"`
}

// A RouteComparison describes one HTTP route on both releases.
type RouteComparison struct {
	Pattern string     `json:"pattern"`
	Old     RouteStats `json:"old"` // the baseline, which begins before the rollout
	New     RouteStats `json:"new"`
}

// RouteStats describes an HTTP route on one release.
type RouteStats struct {
	Requests uint64  `json:"requests"`
	Failed   uint64  `json:"failed"`   // with a 5xx status, a panic or a failed upgrade
	Rejected uint64  `json:"rejected"` // with a 4xx status
	P90MS    float64 `json:"p90_ms"`   // upper bound of the time until a successful response begins; 0 without any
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
}
