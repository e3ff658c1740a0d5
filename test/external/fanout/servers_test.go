//go:build peers

package fanout_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/centrifugal/centrifuge"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/live"
)

const (
	retained = 10_000
	writers  = 16
)

type (
	event struct {
		Sent int64  `json:"sent"` // Unix nanoseconds
		Text string `json:"text"`
	}
	topic struct{ Log node.EventLog[event] }
)

// A load is a request to publish events to the streams 0, 1 and so on.
type load struct {
	Streams int `json:"streams"`
	Events  int `json:"events"` // for each stream
}

func TestMain(m *testing.M) {
	fleettest.Main(m, func() error {
		if os.Args[1] == "segue" {
			return serveSegue(os.Args[2], os.Args[3], os.Args[4:])
		}

		return serveCentrifuge(os.Args[2], os.Args[3])
	})
}

// control lets the test publish from within a server, and read its memory.
func control(publish func(ctx context.Context, key string, e event) error) *http.ServeMux {
	mux := http.NewServeMux()

	mux.HandleFunc("POST /publish", func(w http.ResponseWriter, r *http.Request) {
		var (
			l     load
			group sync.WaitGroup
			errs  [writers]error
		)

		json.NewDecoder(r.Body).Decode(&l)

		for first := range min(writers, l.Streams*l.Events) {
			group.Go(func() {
				for i := first; i < l.Streams*l.Events && errs[first] == nil; i += writers {
					errs[first] = publish(r.Context(), strconv.Itoa(i%l.Streams), event{time.Now().UnixNano(), strings.Repeat("x", 64)})
				}
			})
		}

		group.Wait()

		if err := errors.Join(errs[:]...); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	mux.HandleFunc("GET /memory", func(w http.ResponseWriter, _ *http.Request) {
		var m runtime.MemStats

		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&m)
		fmt.Fprint(w, m.HeapAlloc+m.StackInuse)
	})

	return mux
}

func serveSegue(addr, release string, flags []string) error {
	cfg, err := node.LoadConfig(flags, os.Environ(), os.Stderr)
	if err != nil {
		return err
	}

	state := schema.MustDefine[topic]("topic", 1)
	events, publish := node.DeclareStream[event](state, "events"), node.Declare[event, struct{}](state, "publish")
	cfg.App, cfg.Release = "fanout", release
	cfg.Kinds = []node.Kind{node.NewKind(state,
		events.In(func(s *topic) *node.EventLog[event] { return &s.Log }, node.Retention{Count: retained}),
		publish.On(func(t *node.Turn, s *topic, e event) (struct{}, error) { return struct{}{}, events.Append(t, s, e) }))}

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	mux := control(func(ctx context.Context, key string, e event) error {
		_, err := publish.Call(ctx, n, key, e)

		return err
	})
	mux.Handle("/socket", live.MustNew(n, live.Config{
		Authorize: func(*http.Request, live.Access) (string, error) { return "anyone", nil }, Expose: []live.Endpoint{live.Stream(events)},
		MaxSockets: 1 << 14,
	}))

	return n.Serve(context.Background(), &http.Server{Addr: addr, Handler: mux})
}

// serveCentrifuge subscribes each client, with recovery, to the channel that is its token.
func serveCentrifuge(addr, redis string) error {
	n, err := centrifuge.New(centrifuge.Config{ClientQueueMaxSize: 64 << 20})
	if err != nil {
		return err
	}

	shard, err := centrifuge.NewRedisShard(n, centrifuge.RedisShardConfig{Address: redis})
	if err != nil {
		return err
	}

	broker, err := centrifuge.NewRedisBroker(n, centrifuge.RedisBrokerConfig{Shards: []*centrifuge.RedisShard{shard}})
	if err != nil {
		return err
	}

	n.SetBroker(broker)
	n.OnConnecting(func(_ context.Context, e centrifuge.ConnectEvent) (centrifuge.ConnectReply, error) {
		return centrifuge.ConnectReply{
			Credentials: &centrifuge.Credentials{}, Subscriptions: map[string]centrifuge.SubscribeOptions{e.Token: {EnableRecovery: true}},
			MaxMessagesInFrame: -1, // batch all that is queued, as Segue does
		}, nil
	})

	if err := n.Run(); err != nil {
		return err
	}

	mux := control(func(_ context.Context, key string, e event) error {
		data, _ := json.Marshal(e)
		_, err := n.Publish(key, data, centrifuge.WithHistory(retained, time.Hour))

		return err
	})
	mux.Handle("/socket", centrifuge.NewWebsocketHandler(n, centrifuge.WebsocketConfig{PongTimeout: -1}))
	mux.Handle("/sse", centrifuge.NewSSEHandler(n, centrifuge.SSEConfig{PongTimeout: -1}))

	return http.ListenAndServe(addr, mux)
}
