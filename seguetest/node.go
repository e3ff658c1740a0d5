package seguetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// A Node is one run of a node. Pass the embedded Node to [node.Call] and similar functions.
type Node struct {
	*node.Node

	link    *link
	client  *admin.Client
	dataDir string // as configured
	logs    logBuffer
	cancel  context.CancelFunc
	done    chan struct{}
	err     error // result of Run, valid once done is closed
}

// Admin returns a client of the node's admin API. Partitions do not cut it off from the node.
func (n *Node) Admin() *admin.Client { return n.client }

// HTTPClient returns a client that runs on the node's machine, for the gateway and ops
// addresses in [node.Node.Addrs].
func (n *Node) HTTPClient() *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: n.dial, DisableKeepAlives: true}}
}

// Logs returns the node's log so far. It is empty if Config.Logger was set.
func (n *Node) Logs() string { return n.logs.String() }

// Terminate simulates SIGTERM and returns immediately. [Cluster.Stop] waits for the result.
func (n *Node) Terminate() { n.cancel() }

func (n *Node) exited() bool {
	select {
	case <-n.done:
		return true
	default:
		return n.link.down.Load()
	}
}

func (n *Node) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	return n.link.Dial(ctx, addr)
}

// Ready probes the node once, and returns the reason if it is not ready.
func (n *Node) Ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Addrs().Ops+"/readyz", nil)
	if err != nil {
		return fmt.Errorf("probe %s: %w", n.Name(), err)
	}

	resp, err := n.HTTPClient().Do(req)
	if err != nil {
		return fmt.Errorf("probe %s: %w", n.Name(), err)
	}

	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s is not ready: %s", n.Name(), body)
	}

	return errors.Join(err, resp.Body.Close())
}

// logBuffer can be read while the node writes to it.
type logBuffer struct {
	mu   sync.Mutex
	text []byte
}

// Write implements [io.Writer].
func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.text = append(l.text, b...)

	return len(b), nil
}

// String returns the text written so far.
func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()

	return string(l.text)
}
