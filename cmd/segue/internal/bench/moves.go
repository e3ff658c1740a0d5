package bench

import "strings"

// A Move summarizes one way to move all of the benchmark's processes to new nodes, such as a rollout or SIGTERM.
// Each number is the median of the runs, and 0 if it was not measured.
type Move struct {
	Figure string `json:"figure"` // prefix of the names of the move's results in [Report.Figures]
	What   string `json:"what"`   // human-readable label

	Seconds float64 `json:"seconds"`
	// ToBaseline is the duration relative to a move at full speed without client traffic.
	ToBaseline float64 `json:"to_baseline,omitempty"`

	PauseMS float64 `json:"pause_p50_ms,omitempty"`
	// ClientMS is the 99th percentile of the client's latency, and ToBefore its ratio to the one before the move.
	ClientMS float64 `json:"client_p99_ms,omitempty"`
	ToBefore float64 `json:"client_p99_to_before,omitempty"`
}

// moves returns the measured moves. A move by Erlang or Redis follows the Segue move that it is compared with.
func (r *Report) moves() []Move {
	var list []Move

	median := func(name string) float64 {
		if f := r.Figure(name); f != nil {
			return f.Median
		}

		return 0
	}

	add := func(name, what string) {
		if r.Figure(name+".wall") != nil {
			list = append(list, Move{
				Figure: name, What: what, Seconds: median(name + ".wall"), ToBaseline: median(name + ".wall.to_baseline"),
				PauseMS: median(name + ".pause.p50"), ClientMS: median(name + ".client.p99"),
				ToBefore: median(name + ".client.p99.to_before"),
			})
		}
	}

	for _, d := range deployments() {
		add(d.name, d.what)

		state, _, _ := strings.Cut(d.what, ":")
		move := strings.TrimPrefix(d.name, "handoff")

		add(string(Erlang)+move, state+": Erlang/OTP")
		add(string(Redis)+move, state+": Redis MIGRATE")
	}

	return list
}
