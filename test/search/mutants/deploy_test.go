//go:build simulation

package mutants_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

const (
	callEvery = 10 * time.Millisecond
	phase     = 1500 // calls before the rollout, and after it
)

// A deployment replaces one package of the examples by a mutant of another. Handlers are mutated
// in a patch of the same release, and steps in the release that adds them.
type deployment struct {
	name     string
	from, to string
	files    []string // patterns
	traffic  func(*workload) call
}

var deployments = []deployment{
	{"donation handlers", "donation/v2.0.0/service", "donation/v2.0.0/service", []string{"donation/v2.0.0/*/handlers.go"}, inCurrencies},
	{"donation steps of 1.0.1", "donation/v1.0.0/service", "donation/v1.0.1/service", []string{"donation/v1.0.1/*/steps.go"}, donations},
	{"donation steps of 2.0.0", "donation/v1.0.1/service", "donation/v2.0.0/service", []string{"donation/v2.0.0/*/steps.go"}, donations},
	{"auction handlers", "auction/v1.1.0", "auction/v1.1.0", []string{"auction/v1.1.0/main.go", "auction/internal/sale/sale.go"}, bids},
	{"auction steps of 1.1.0", "auction/v1.0.0", "auction/v1.1.0", []string{"auction/v1.1.0/main.go"}, bids},
}

func (d deployment) mutates(file string) bool {
	return slices.ContainsFunc(d.files, func(pattern string) bool {
		ok, _ := path.Match(pattern, file)

		return ok
	})
}

// releases is filled by generated files.
var releases = map[string]func() node.Kind{}

// A result is what one deployment did.
type result struct {
	Refused     bool              // by the check of its definition, schemas or conversions
	Differences []string          // unexpected ones, by the gate
	Observed    map[string]string // replies and final states after a rollout without the gate, by path
}

func configOf(release, dir string) node.Config {
	kind := releases[dir]()
	node.Pure()(&kind)

	return node.Config{Release: release, Kinds: []node.Kind{kind}, Shards: 2}
}

// run serves the first phase on the old release, compares the answers, and then serves the second on
// the new one whatever the verdict. It calls report before the rollout too, which a mutant may not survive.
func (d deployment) run(t *testing.T, report func(result)) {
	t.Helper()

	began, cfg := time.Now(), configOf("2.0.0", "new/"+d.to)
	c := testcluster.Volatile(seguetest.New(t))
	old := c.Start(configOf("1.0.0", "old/"+d.from))

	next, err := c.TryLaunch(cfg)
	if err != nil {
		report(result{Refused: true})

		return
	}

	s := &session{t: t, workload: newWorkload(*seed), traffic: d.traffic, processes: map[string]bool{}, observed: map[string]string{}}
	s.serve(old, began.Add(10*time.Second))
	clear(s.observed)

	r, err := old.Admin().Rehearse(t.Context(), admin.RehearsalRequest{To: cfg.Release}, nil)
	if errors.Is(err, segue.ErrRefused) || r.Result == admin.RehearsalFailed {
		report(result{Refused: true})

		return
	}

	if err != nil || r.Result != admin.RehearsalPassed {
		t.Fatalf("rehearsal = %+v, %v", r, err)
	}

	var res result

	for _, diff := range r.Answers.Differences {
		if diff.Status == admin.DifferenceUnexpected {
			res.Differences = append(res.Differences, diff.Handler+":"+diff.Field)
		}
	}

	report(res)
	s.waitUntil(began.Add(55 * time.Second))
	c.Rollout(cfg.Release)
	s.serve(next, began.Add(60*time.Second))
	s.readStates(next)

	res.Observed = s.observed
	report(res)
}

// A session is the client of one cluster.
type session struct {
	t         *testing.T
	workload  *workload
	traffic   func(*workload) call
	processes map[string]bool
	observed  map[string]string
}

// waitUntil keeps the runs of all mutants on the same schedule.
func (s *session) waitUntil(at time.Time) {
	if late := time.Since(at); late > 0 {
		s.t.Fatalf("the run is %v behind its schedule", late)
	}

	time.Sleep(time.Until(at)) // simulated
}

func (s *session) serve(n *seguetest.Node, from time.Time) {
	client := n.HTTPClient()

	for i := range phase {
		s.waitUntil(from.Add(time.Duration(i) * callEvery))

		c := s.workload.draw(s.traffic)
		s.processes[c.process] = true
		body := []byte("{}")

		if c.body != nil {
			body, _ = json.Marshal(c.body)
		}

		url := "http://" + path.Join(n.Addrs().Gateway, "v1/call", c.process, c.message)
		req, _ := http.NewRequestWithContext(s.t.Context(), http.MethodPost, url, bytes.NewReader(body))
		req.Header.Set("Content-Type", "application/json")

		resp, err := client.Do(req)
		fleettest.Must(s.t, err)

		var reply object

		json.NewDecoder(resp.Body).Decode(&reply) // some replies are empty
		resp.Body.Close()

		if resp.StatusCode >= http.StatusBadRequest { // only the wording of an error may change
			reply = object{"code": reply["code"]}
		}

		s.observe(fmt.Sprintf("call %04d %s/%s", i, c.process, c.message), object{"status": resp.StatusCode, "reply": reply})
	}

	time.Sleep(callEvery) // simulated: the last message is delivered
}

func (s *session) readStates(n *seguetest.Node) {
	for _, process := range slices.Sorted(maps.Keys(s.processes)) {
		kind, key, _ := strings.Cut(process, "/")

		p, err := n.Admin().GetProcess(s.t.Context(), segue.Address{Kind: kind, Key: key})
		if errors.Is(err, segue.ErrNotFound) {
			continue
		}

		fleettest.Must(s.t, err)

		var state object

		json.Unmarshal(p.State, &state) // a poisoned process may have none
		s.observe("state "+process, state)
	}
}

// observe records the scalars of a JSON value.
func (s *session) observe(name string, value any) {
	switch value := value.(type) {
	case object:
		for key, v := range value {
			s.observe(name+"."+key, v)
		}
	case []any:
		for i, v := range value {
			s.observe(fmt.Sprint(name, ".", i), v)
		}
	case nil:
	default:
		s.observed[name] = fmt.Sprint(value)
	}
}
