package node_test

import (
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

func TestUnreadRepliesHoldMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const query, write = `{"Bytes":2000000}`, `{"Lines":1,"ReplyBytes":60000}`

		cfg := scrollConfig()
		mib := limitedTo100MiB(&cfg)
		c := newNodes(t, scrollConfig(), cfg)
		edge := c.Node(1)

		c.inscribe(edge, "a", inscription{})
		c.ctx = t.Context()
		mib.Store(99)

		req, _ := http.NewRequestWithContext(c.ctx, http.MethodPost, "http://"+edge.Addrs().Gateway+"/v1/call/scroll/a/recite", strings.NewReader(query))

		unread, err := edge.HTTPClient().Do(req)
		if err != nil || unread.StatusCode != http.StatusOK {
			t.Fatalf("the only large reply = %v, %v", unread, err)
		}
		defer unread.Body.Close()

		c.checkCall(edge, httpCall{"scroll/a/recite", query, 503, "unread replies"})
		c.checkCall(edge, httpCall{"scroll/a/inscribe", write, 413, `"applied":true`}, "Idempotency-Key", "first")
		c.checkCall(edge, httpCall{"scroll/a/inscribe", write, 503, "unread replies"})
		c.checkCall(edge, httpCall{"scroll/a/recite", "{}", 200, `"Lines":1,`})

		c.Advance(time.Minute) // the client is disconnected
		c.checkCall(edge, httpCall{"scroll/a/recite", query, 200, `"Lines":1,`})
		c.checkCall(edge, httpCall{"scroll/a/inscribe", write, 200, `"Lines":1,`}, "Idempotency-Key", "first")
		mib.Store(0)
	})
}

func TestRepliesThatWaitForAMirrorHoldMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := scrollConfig(node.Mirrors(1))
		mib := limitedTo100MiB(&cfg)
		c := newNodes(t, cfg, scrollConfig(node.Mirrors(1)))
		n := c.Node(0)

		c.inscribe(n, "a", inscription{})
		c.awaitOwner(0, "it has a mirror", func(o admin.Owner) bool { return o.Mirror != "" })
		mib.Store(68) // leaves 8 MiB for large replies
		c.Partition(c.Node(1))

		var calls sync.WaitGroup

		calls.Go(func() { node.Call[recitation](c.ctx, n.Node, "scroll/a", inscription{Lines: 1}) })
		synctest.Wait()

		var served atomic.Int32

		for range 5 {
			calls.Go(func() {
				if _, err := node.Call[recitation](c.ctx, n.Node, "scroll/a", recital{Bytes: 3 << 20}); err == nil {
					served.Add(1)
				}
			})
		}

		synctest.Wait()

		if _, text := n.Probe(c.ctx, "/metrics"); !strings.Contains(text, "segue_memory_refusals_total 3\n") {
			t.Error("want three of five queries refused while the mirror is silent")
		}

		c.Heal()
		calls.Wait()

		if served.Load() < 2 {
			t.Errorf("%d queries were served, want at least the 2 that were admitted", served.Load())
		}
	})
}

func TestRefusedWatchResumes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := scrollConfig()
		mib := limitedTo100MiB(&cfg)
		c := newNodes(t, cfg)

		c.inscribe(c.Node(0), "a", inscription{})
		mib.Store(79)

		var got []error

		began := time.Now()

		for _, err := range node.Watch[recitation](c.ctx, c.Node(0).Node, "scroll/a", recital{Bytes: 1 << 20}) {
			got = append(got, err)
			if mib.Swap(0) == 0 || err == nil {
				break
			}
		}

		if len(got) != 2 || !errors.Is(got[0], segue.ErrMemoryLimit) || got[1] != nil || time.Since(began) > 5*time.Second {
			t.Errorf("the watch yielded %v in %v, want a refusal and soon an answer", got, time.Since(began))
		}
	})
}
