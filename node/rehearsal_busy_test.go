package node_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	poller       struct{ Padding []byte }
	startPolling struct {
		Takes time.Duration
		Bytes int
	}
	pollOnce struct{ Takes time.Duration }
)

func pollerKind(done <-chan struct{}) node.Kind {
	return node.NewKind(schema.MustDefine[poller]("poller", 1),
		node.On("start", func(t *node.Turn, p *poller, m startPolling) (struct{}, error) {
			p.Padding = make([]byte, m.Bytes)

			return struct{}{}, t.Every("poll", time.Second, pollOnce{m.Takes})
		}),
		node.On("poll", func(_ *node.Turn, _ *poller, m pollOnce) (struct{}, error) {
			select {
			case <-time.After(m.Takes):
			case <-done:
			}

			return struct{}{}, nil
		}))
}

// Busy processes are waited for together, and only one that never ends its turn is skipped.
func TestRehearsalOfBusyProcesses(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct{ processes, bytes int }{
		"more than one request holds": {processes: 600},
		"more than memory holds":      {processes: 12, bytes: 1 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				done := make(chan struct{})
				defer close(done)

				kinds := []node.Kind{pollerKind(done)}
				c := newNodes(t, node.Config{Expect: 1, Shards: 16, Kinds: kinds}, node.Config{Release: "1.0.1", Kinds: kinds})

				for i := range tt.processes {
					mustCall[struct{}](t, c.Node(0), fmt.Sprint("poller/", i), startPolling{Takes: 2 * time.Second, Bytes: tt.bytes})
				}

				mustCall[struct{}](t, c.Node(0), "poller/hung", startPolling{Takes: time.Hour})
				time.Sleep(2 * time.Second)

				r, err := c.Node(1).Admin().Rehearse(c.ctx, admin.RehearsalRequest{To: "1.0.1"}, func(admin.Rehearsal) {})
				if err != nil || r.Result != admin.RehearsalPassed || r.Rehearsed != uint64(tt.processes) || r.Kinds[0].Skipped != 1 || r.Seconds > 40 {
					t.Errorf("Rehearse() = %+v, %v, want %d rehearsed and 1 skipped within 40 simulated seconds", r, err, tt.processes)
				}

				if want := "1 process stayed busy, such as poller/hung"; len(r.Unseen) != 1 || r.Unseen[0] != want {
					t.Errorf("the rehearsal has not seen %q, want %q", r.Unseen, want)
				}
			})
		})
	}
}
