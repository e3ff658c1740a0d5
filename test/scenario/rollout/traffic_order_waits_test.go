//go:build scenarios

package rollout_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node"
)

const (
	documentCount  = 1500
	documentShards = 256
	conversionTime = 20 * time.Millisecond // in each direction, so a move of all documents takes a minute
	callerPatience = 8 * time.Second
)

type document struct{ Text string }

var (
	documents    = schema.MustDefine[document]("document", 1)
	fillDocument = node.Declare[struct{}, struct{}](documents, "fill")
	starDocument = node.Declare[struct{}, struct{}](documents, "star")
)

func onFill(_ *node.Turn, d *document, _ struct{}) (struct{}, error) {
	d.Text = strings.Repeat("x", 2<<10)

	return struct{}{}, nil
}

// A slowConverter converts one state at a time, so that a few processes take as long to move as a million.
type slowConverter struct {
	busy chan struct{}
	on   atomic.Bool // off during the checks before a rollout
}

func (c *slowConverter) convert(text string) (string, error) {
	if c.on.Load() {
		c.busy <- struct{}{}

		time.Sleep(conversionTime) // in simulated time; it stands for the cost of a conversion
		<-c.busy
	}

	return text, nil
}

// starred returns the kind of a release that converts the documents, and adds a handler.
func (c *slowConverter) starred() node.Kind {
	state := schema.MustDefine[document]("document", 2, schema.Lens(1, "Convert Text.", schema.Convert("Text", c.convert, c.convert)))

	return node.NewKind(state, fillDocument.On(onFill), starDocument.On(onFill))
}

// Without priority, a call would wait for every shard that is to move before its own, and time out.
func TestAwaitedShardsMoveFirst(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		protected bool
		stages    []int
	}{
		"in its stage":                  {false, []int{100}},
		"ahead of its stage":            {false, []int{70, 100}},
		"protected, in its stage":       {true, []int{100}},
		"protected, ahead of its stage": {true, []int{70, 100}},
	} {
		serving := func(kind node.Kind) change {
			return func(cfg *node.Config, _ *http.Server) {
				cfg.Kinds, cfg.Shards = []node.Kind{kind}, documentShards
				cfg.DrainTimeout = node.DefaultDrainTimeout

				if tt.protected {
					cfg.Mirrors, cfg.Durability = 1, node.DurabilityAsync
					cfg.DataDir = t.TempDir()
				}
			}
		}

		t.Run(name, func(t *testing.T) {
			t.Parallel()

			simulate(t, func(s *site) {
				for i := range documentCount {
					_, err := fillDocument.Call(s.t.Context(), s.old[0].Node, fmt.Sprint(i), struct{}{})
					fleettest.Must(s.t, err)
				}

				converter := &slowConverter{busy: make(chan struct{}, 1)}
				next := s.start(newRelease, serving(converter.starred()))
				s.Advance(time.Minute)

				_, err := s.old[0].Admin().StartRollout(s.t.Context(),
					admin.StartRequest{To: newRelease, Stages: tt.stages, StageMS: time.Hour.Milliseconds(), BakeMS: time.Hour.Milliseconds()})
				fleettest.Must(s.t, err)

				converter.on.Store(true)
				defer converter.on.Store(false)

				s.Advance(time.Second)
				s.starDocuments(next.Node)

				if ro := s.latest(); ro.Phase != admin.Progressing {
					s.t.Errorf("the rollout is %s, so the calls have not overtaken its move", ro.Phase)
				}
			}, serving(node.NewKind(documents, fillDocument.On(onFill))))
		})
	}
}

func (s *site) starDocuments(via *node.Node) {
	for i := range 6 {
		ctx, cancel := context.WithTimeout(s.t.Context(), callerPatience)
		_, err := starDocument.Call(ctx, via, fmt.Sprint(i), struct{}{})

		cancel()
		fleettest.Must(s.t, err)
	}
}
