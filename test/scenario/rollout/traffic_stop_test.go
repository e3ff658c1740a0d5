//go:build scenarios

package rollout_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

var (
	tallies   = schema.MustDefine[counter]("tally", 1)
	addTally  = node.Declare[counter, counter](tallies, "add")
	readTally = node.DeclareQuery[struct{}, counter](tallies, "read")
)

// startPolled starts a node whose route /poll/DURATION waits that long, and then adds one to a tally. The route /await
// watches the tally until it changes. Both ignore the stop.
func (s *site) startPolled(release string, changes ...change) *testcluster.Node {
	var self atomic.Pointer[node.Node]

	kind := node.NewKind(tallies,
		addTally.On(func(_ *node.Turn, c *counter, m counter) (counter, error) { c.N += m.N; return *c, nil }),
		readTally.On(func(_ *node.Turn, c *counter, _ struct{}) (counter, error) { return *c, nil }))

	n := s.start(release, append(changes,
		func(cfg *node.Config, server *http.Server) {
			cfg.Kinds, cfg.DrainTimeout = append(cfg.Kinds, kind), node.DefaultDrainTimeout
			server.ReadTimeout, server.WriteTimeout = 0, 0
		},
		route("/poll/{time}", func(w http.ResponseWriter, r *http.Request) {
			wait, _ := time.ParseDuration(r.PathValue("time"))

			select {
			case <-time.After(wait):
			case <-r.Context().Done():
			}

			if c, err := addTally.Call(r.Context(), self.Load(), "a", counter{1}); err != nil {
				self.Load().WriteError(w, r, err)
			} else {
				fmt.Fprint(w, release, " ", c.N)
			}
		}),
		route("/await", func(w http.ResponseWriter, r *http.Request) {
			for c, err := range readTally.Watch(r.Context(), self.Load(), "a", struct{}{}) {
				if err != nil || c.N > 1 {
					fmt.Fprint(w, c.N, err)

					return
				}
			}
		}))...)
	self.Store(n.Node)

	return n
}

// open sends a request. The channel gets its status and body, or its error.
func (s *site) open(n *testcluster.Node, method, url string, header ...string) <-chan string {
	answer := make(chan string, 1)

	r, _ := http.NewRequestWithContext(s.t.Context(), method, "http://"+url, http.NoBody)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}

	go func() {
		resp, err := n.HTTPClient().Do(r)
		if err != nil {
			answer <- err.Error()

			return
		}
		defer resp.Body.Close()

		body, err := io.ReadAll(resp.Body)
		answer <- fmt.Sprint(resp.StatusCode, " ", string(body), " ", err)
	}()

	s.Advance(time.Second)

	return answer
}

// stopTakes stops nodes, and checks for how much simulated time they run on.
func (s *site) stopTakes(least, most time.Duration, nodes ...*testcluster.Node) {
	s.t.Helper()

	began := time.Now()
	s.MustStop(nodes...)

	if took := time.Since(began); took < least || took > most {
		s.t.Errorf("the stop took %v, want %v to %v", took, least, most)
	}
}

func (s *site) tally(n *testcluster.Node, by int64) int64 {
	s.t.Helper()

	c, err := addTally.Call(s.t.Context(), n.Node, "a", counter{by})
	fleettest.Must(s.t, err)

	return c.N
}

func simulateEmpty(t *testing.T, test func(*site)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		test(&site{Cluster: testcluster.New(t, testcluster.Config{Latency: time.Millisecond}), t: t})
	})
}

func TestOpenRequestsOutlastTheHandoff(t *testing.T) {
	t.Parallel()

	simulateEmpty(t, func(s *site) {
		first, second := s.startPolled(oldRelease), s.startPolled(oldRelease)
		s.tally(first, 1)

		poll, watch := s.open(first, http.MethodGet, target(first, "/poll/3m")), s.open(first, http.MethodGet, target(first, "/await"))

		first.Terminate()
		s.Advance(20 * time.Second)

		// The only node that the first one knew is replaced in turn.
		third := s.startPolled(oldRelease)
		s.MustStop(second)
		s.want("long poll", <-poll, "200 1.0.0 2 <nil>")
		s.want("watch", <-watch, "200 2 <nil> <nil>")
		s.stopTakes(0, settleTime, first)

		if got := s.tally(third, 0); got != 2 {
			t.Errorf("the tally is %d, want 2", got)
		}
	})
}

func TestPassedRequestsOutlastTheHandoff(t *testing.T) {
	t.Parallel()

	for _, stopped := range []string{"passing", "receiving"} {
		simulateEmpty(t, func(s *site) {
			s.old = []*testcluster.Node{s.startPolled(oldRelease), s.startPolled(oldRelease)}
			next := []*testcluster.Node{s.startPolled(newRelease), s.startPolled(newRelease)}
			s.rollOut(100)

			poll := s.open(s.old[1], http.MethodGet, target(s.old[1], "/poll/2m"))

			s.stopTakes(time.Minute, 2*time.Minute+settleTime, map[string]*testcluster.Node{"passing": s.old[1], "receiving": next[1]}[stopped])
			s.want(stopped, <-poll, "200 1.0.1 1 <nil>")
		})
	}
}

func TestStopLimitsEndlessResponses(t *testing.T) {
	t.Parallel()

	for _, tt := range []struct {
		path, accept string
		least, most  time.Duration
	}{
		{"/events", "text/event-stream", 5 * time.Second, 12 * time.Second},
		{"/events", "application/grpc", 30 * time.Second, 40 * time.Second},
		{"/poll/1h", "*/*", node.DefaultDrainTimeout, node.DefaultDrainTimeout + 15*time.Second},
	} {
		for _, passed := range []bool{false, true} {
			simulateEmpty(t, func(s *site) {
				s.old = []*testcluster.Node{s.startPolled(oldRelease), s.startPolled(oldRelease)}
				if passed {
					s.startPolled(newRelease)
					s.rollOut(100)
				}

				answer := s.open(s.old[1], http.MethodGet, target(s.old[1], tt.path), "Accept", tt.accept)

				s.stopTakes(tt.least, tt.most, s.old[1])
				<-answer
				s.Advance(settleTime) // the handler notices its cancellation
			})
		}
	}
}

func TestLastHostServesOpenRequestsAndSavesInTime(t *testing.T) {
	t.Parallel()

	for name, keep := range map[string]func(*node.Config){
		"checkpoint": func(cfg *node.Config) { cfg.Checkpoint = true },
		"durability": func(cfg *node.Config) { cfg.Durability = node.DurabilityAsync },
	} {
		simulateEmpty(t, func(s *site) {
			dir := s.t.TempDir()
			kept := func(cfg *node.Config, _ *http.Server) { cfg.Name, cfg.DataDir = "n0", dir; keep(cfg) }

			n := s.startPolled(oldRelease, kept)
			s.tally(n, 1)

			poll, endless := s.open(n, http.MethodGet, target(n, "/poll/4s")), s.open(n, http.MethodGet, target(n, "/poll/1h"))

			n.Terminate()
			s.Advance(9 * time.Second) // less than the default grace period of Docker
			s.Kill(n)
			s.want(name, <-poll, "200 1.0.0 2 <nil>")
			<-endless

			if got := s.tally(s.startPolled(oldRelease, kept), 0); got != 2 {
				t.Errorf("%s: the tally is %d after the restart, want 2", name, got)
			}
		})
	}
}

func TestGatewayCallOutlastsTheHandoff(t *testing.T) {
	t.Parallel()

	slow := func(cfg *node.Config, _ *http.Server) {
		cfg.Kinds = append(cfg.Kinds, node.NewKind(schema.MustDefine[counter]("slow", 1),
			node.On("run", func(*node.Turn, *counter, struct{}) (counter, error) {
				time.Sleep(20 * time.Second)

				return counter{1}, nil
			})))
	}

	simulateEmpty(t, func(s *site) {
		s.startPolled(oldRelease, slow)

		n := s.startPolled(oldRelease, slow)
		_, err := n.Admin().Drain(s.t.Context(), n.Name().String())
		fleettest.Must(s.t, err)
		s.Advance(settleTime)

		answer := s.open(n, http.MethodPost, n.Addrs().Gateway+"/v1/call/slow/a/run")

		s.MustStop(n)
		s.want("call", strings.TrimSpace(<-answer), `200 {"N":1}`)
	})
}
