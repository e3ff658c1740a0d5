package demo

import (
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/histogram"
	"github.com/segue-cluster/segue/internal/testkit/gauge"
)

// A Report holds the results of a demonstration. JSON field names are stable; new ones may be added.
type Report struct {
	Segue string `json:"segue"` // version
	From  string `json:"from"`  // release
	To    string `json:"to"`    // release
	Nodes Nodes  `json:"nodes"`

	Processes int    `json:"processes"`       // number of campaigns, the processes of the donation example
	Bytes     uint64 `json:"bytes,omitempty"` // size of the backup before the first rollout, if it has one

	PowerLosses []PowerLoss `json:"power_losses,omitempty"`
	// Answers compares how the old and the faulty release handled the same messages. It is set only with
	// [Config.BadRelease].
	Answers *admin.Answers `json:"answers,omitempty"`

	Phases   []Phase  `json:"phases"`
	Requests Requests `json:"requests"`
	Writes   Writes   `json:"writes"`
	Timers   Timers   `json:"timers"`
	Messages Messages `json:"messages"`
	Watchers Watchers `json:"watchers"`

	Followers Followers `json:"followers,omitzero"`

	// PauseMS is the time from the freeze of a process to its activation on the target, by the source's clock.
	// Each quantile is the maximum over the phases, and thus an upper bound for all pauses together.
	PauseMS admin.PauseMS `json:"pause_ms"`
	// GapMS describes clients that read one process in a loop. Each sample is one client's longest time between
	// two successes in one phase, minus its deliberate pause.
	GapMS Quantiles `json:"client_gap_ms"`

	Machine Machine `json:"machine"`
}

// Nodes counts OS processes.
type Nodes struct {
	Old int `json:"old"`
	New int `json:"new"`
	// Killed is the number of new nodes that were killed.
	Killed int `json:"killed,omitempty"`
}

// A Phase is one rollout.
type Phase struct {
	Name        string      `json:"name"`
	Result      admin.Phase `json:"result"`  // how it ended
	Seconds     float64     `json:"seconds"` // duration, as seen by the admin client
	Moved       uint64      `json:"moved"`   // processes
	Quarantined uint64      `json:"quarantined"`
	Held        int         `json:"held"` // shards
	Lost        uint64      `json:"lost"`
	Kill        bool        `json:"kill,omitempty"` // a node was killed, so that some processes moved more than once
}

// Requests summarizes the clients' requests. Latencies cover the steady traffic, from a request's scheduled time
// to its success, including retries.
type Requests struct {
	Sent    uint64  `json:"sent"`
	Failed  uint64  `json:"failed"`  // failed despite retries, or answered incorrectly
	Retried uint64  `json:"retried"` // attempts beyond the first
	P50MS   float64 `json:"p50_ms"`
	P99MS   float64 `json:"p99_ms"`
	MaxMS   float64 `json:"max_ms"`
}

// Writes compares the acknowledged donations and offers with the campaigns' final state.
type Writes struct {
	Acknowledged uint64 `json:"acknowledged"`
	Lost         uint64 `json:"lost"`       // acknowledged but missing
	Duplicated   uint64 `json:"duplicated"` // applied more than once, or never sent
}

// Timers counts the timers that expire sponsors' offers to campaigns. Each must fire exactly once.
type Timers struct {
	Set        uint64 `json:"set"`
	Fired      uint64 `json:"fired"`
	Lost       uint64 `json:"lost"` // did not fire
	Duplicated uint64 `json:"duplicated"`
}

// Messages counts the messages between campaigns. If the request that sent a message was acknowledged, the message
// must arrive exactly once.
type Messages struct {
	Sent       uint64 `json:"sent"`
	Arrived    uint64 `json:"arrived"`
	Lost       uint64 `json:"lost"` // did not arrive
	Duplicated uint64 `json:"duplicated"`
}

// Watchers are clients that stay connected and see each campaign change.
type Watchers struct {
	Clients int    `json:"clients"` // 0 if the nodes' version of Segue has no watches
	Changes uint64 `json:"changes"` // updates received
	Missed  uint64 `json:"missed"`  // clients that did not see the last change
	Back    uint64 `json:"back"`    // older states that came after newer ones
}

// Quantiles are in milliseconds.
type Quantiles struct {
	P50 float64 `json:"p50"`
	P99 float64 `json:"p99"`
	Max float64 `json:"max"`
}

// Machine describes the machine that ran the demonstration.
type Machine struct {
	CPUs int `json:"cpus"`
	// HiccupMaxMS is the longest delay of a 1 ms timer. Pauses and latencies below it may come from the machine's
	// scheduling rather than from Segue.
	HiccupMaxMS float64 `json:"hiccup_max_ms"`
}

// Err returns the violated guarantees, or nil. It ignores latencies, because the machine may be busy with other
// work.
func (r *Report) Err() error {
	var errs []error

	for _, n := range [...]struct {
		count uint64
		what  string
	}{
		{r.Requests.Failed, "requests failed"},
		{r.Writes.Lost, "acknowledged writes were lost"},
		{r.Writes.Duplicated, "writes were duplicated"},
		{r.Timers.Lost, "timers did not fire"},
		{r.Timers.Duplicated, "timers fired twice"},
		{r.Messages.Lost, "messages did not arrive"},
		{r.Messages.Duplicated, "messages arrived twice"},
		{r.Watchers.Missed, "watchers did not see the last change"},
		{r.Watchers.Back, "stale states were shown after newer ones"},
		{r.Followers.Missed, "events did not reach a follower"},
		{r.Followers.Repeated, "events reached a follower twice"},
		{r.Followers.Left, "followers were reported to have left"},
	} {
		if n.count > 0 {
			errs = append(errs, fmt.Errorf("%d %s", n.count, n.what))
		}
	}

	processes := r.Processes
	if r.Followers.Clients > 0 {
		processes++ // the extra process whose events the followers read
	}

	for i := range r.Phases {
		errs = append(errs, r.Phases[i].err(processes))
	}

	return errors.Join(errs...)
}

func (p *Phase) err(processes int) error {
	if p.Kill && p.Result == admin.Baking && p.Quarantined+p.Lost == 0 && p.Held == 0 {
		return nil
	}

	if p.Result != admin.Completed || p.Moved != uint64(processes) || p.Quarantined+p.Lost > 0 || p.Held > 0 {
		return fmt.Errorf("%s is %s: %d of %d processes moved, %d quarantined, %d shards held, %d lost",
			p.Name, p.Result, p.Moved, processes, p.Quarantined, p.Held, p.Lost)
	}

	return nil
}

// add records the outcome of a phase.
func (r *Report) add(name string, took time.Duration, ro *admin.Rollout) {
	l := &ro.Ledger
	r.Phases = append(r.Phases, Phase{
		Name: name, Result: ro.Phase, Seconds: took.Seconds(), Moved: l.Moved, Quarantined: l.Quarantined, Held: len(l.Held),
		Lost: l.Lost,
	})

	p := &r.PauseMS
	*p = admin.PauseMS{
		P50: max(p.P50, l.PauseMS.P50), P99: max(p.P99, l.PauseMS.P99),
		P999: max(p.P999, l.PauseMS.P999), Max: max(p.Max, l.PauseMS.Max),
	}
}

func newReport(c Config, cpus int) Report {
	return Report{
		Segue: segue.Version, From: From, To: c.To, Processes: c.Processes, Phases: []Phase{}, Machine: Machine{CPUs: cpus},
	}
}

func quantilesOf(h *histogram.Histogram) Quantiles {
	return Quantiles{P50: gauge.Millis(h.Quantile(0.5)), P99: gauge.Millis(h.Quantile(0.99)), Max: gauge.Millis(h.Max())}
}
