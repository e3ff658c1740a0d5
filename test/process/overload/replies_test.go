//go:build e2e && linux

package overload_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const slowReaders = 120

// stall sends requests to one gateway at once, and passes each response to look. The clients then read no further, until all have a response.
func (w *world) stall(request func(i int) string, look func(*http.Response)) {
	conns := make([]net.Conn, slowReaders)

	w.spread(slowReaders, slowReaders, func(i int) bool {
		var (
			resp *http.Response
			err  error
		)

		conns[i], err = new(net.Dialer).DialContext(w.t.Context(), "tcp", w.nodes[0].Addrs.Gateway)
		if err == nil {
			conns[i].SetDeadline(time.Now().Add(fleettest.Timeout))
			io.WriteString(conns[i], request(i))
			resp, err = http.ReadResponse(bufio.NewReader(conns[i]), nil)
		}

		if err != nil {
			w.t.Error(err)
		} else {
			look(resp)
		}

		return true
	})

	w.extendJournal(0, extension{}) // small calls are served meanwhile

	for _, c := range conns {
		c.Close()
	}

	w.retry(func() error {
		_, err := fleet.Post(w.t.Context(), w.client, "http://"+w.nodes[0].Addrs.Gateway+"/v1/call/journal/0/quote", `{"KiB":6000}`)

		return err
	})
}

func TestSlowReaders(t *testing.T) {
	t.Parallel()

	const journals = 7

	w := newWorld(t, 3)
	for i := range journals {
		w.extendJournal(i, extension{})
	}

	var served atomic.Int32

	w.stall(func(i int) string {
		const body = `{"KiB":2048}`

		return fmt.Sprintf("POST /v1/call/journal/%d/quote HTTP/1.0\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", i%journals, len(body), body)
	}, func(resp *http.Response) {
		if resp.StatusCode == http.StatusOK {
			served.Add(1)
		} else if resp.StatusCode != http.StatusServiceUnavailable && resp.StatusCode != http.StatusGatewayTimeout { // a busy machine may time out
			problem, _ := io.ReadAll(resp.Body)
			t.Errorf("a query got %s", problem)
		}
	})

	if served.Load() == 0 {
		t.Error("no query was served")
	}

	w.stall(func(i int) string {
		message := url.QueryEscape(fmt.Sprintf(`{"KiB":1024,"Reader":%d}`, i))

		return fmt.Sprintf("GET /v1/call/journal/%d/quote?message=%s HTTP/1.0\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n", i%journals, message)
	}, func(resp *http.Response) {
		if _, err := io.ReadFull(resp.Body, make([]byte, 20)); err != nil {
			t.Errorf("a watcher got neither an answer nor a problem: %v", err)
		}
	})
}
