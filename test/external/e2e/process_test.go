package e2e_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/gauge"
)

// within bounds everything that a test waits for.
const within = 60 * time.Second

// machine is where a node runs. The zero machine is that of the test.
type machine struct {
	launch func(run func() error) error                                      // see [fleet.Command]
	env    []string                                                          // of its processes
	dial   func(ctx context.Context, network, addr string) (net.Conn, error) // connects as a process there does
}

// child is a node that runs as a process of its own.
type child struct {
	*fleet.Process

	Name  string // of the node
	Addrs admin.Addrs

	spec  nodeSpec
	admin *admin.Client
	http  *http.Client

	orders *os.File
	ready  atomic.Bool // it was, once
	serves atomic.Bool // clients ask it
	hits   chan hit
	set    chan struct{}
	away   atomic.Bool // it is not to be asked
}

// formerProgram names these tests as built from the previous release of Segue, which then
// runs the nodes of the old release: make versions.
const formerProgram = "E2E_FORMER"

// start starts a node and waits until its ports are bound.
func (f *fixture) start(s nodeSpec) *child {
	t := f.t
	t.Helper()

	program := os.Args[0]
	if former := os.Getenv(formerProgram); former != "" && s.Release == oldRelease {
		program = former
	}

	spec, specErr := json.Marshal(s)
	ordersOut, orders, ordersErr := os.Pipe()
	reports, reportsIn, reportsErr := os.Pipe()
	fleettest.Must(t, errors.Join(specErr, ordersErr, reportsErr))

	p, err := f.Group.Start(s.Name, fleet.Command{
		Args: []string{program}, Env: append([]string{variable + "=" + string(spec), gauge.CalmMonitor}, s.on.env...),
		Files: []*os.File{ordersOut, reportsIn}, Launch: s.on.launch,
	})
	fleettest.Must(t, errors.Join(err, ordersOut.Close(), reportsIn.Close()))

	c := &child{
		Process: p, spec: s, orders: orders, hits: make(chan hit, 64), set: make(chan struct{}, 1),
		http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 100, DialContext: s.on.dial}},
	}
	bound := make(chan up, 1)

	go c.follow(reports, bound)

	select {
	case u := <-bound:
		c.Name, c.Addrs = u.Name, u.Addrs
	case <-c.Exited():
		t.Fatalf("%s exited at its start", s.Name)
	case <-time.After(within):
		t.Fatalf("%s did not start", s.Name)
	}

	c.admin, err = admin.NewClient(admin.ClientConfig{Addr: c.Addrs.Admin})
	fleettest.Must(t, err)
	t.Cleanup(c.admin.Close)
	t.Cleanup(c.http.CloseIdleConnections)

	return c
}

// follow reads what the child reports until it ends.
func (c *child) follow(reports *os.File, bound chan<- up) {
	defer reports.Close()
	defer c.orders.Close()

	for in := json.NewDecoder(reports); ; {
		var r report
		if in.Decode(&r) != nil {
			return
		}

		switch {
		case r.Up != nil:
			bound <- *r.Up
		case r.Hit != nil:
			c.hits <- *r.Hit
		case r.Set:
			c.set <- struct{}{}
		}
	}
}

// stopAt makes the child stop at every one of these steps from now on.
func (c *child) stopAt(ctx context.Context, steps ...step) error {
	if err := c.order(order{Set: true, Stop: steps}); err != nil {
		return err
	}

	select {
	case <-c.set:
		return nil
	case <-c.Exited():
		return fmt.Errorf("%s has exited", c.Name)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// free lets the child go on from all steps, and stops it no more. Stopped by a
// signal, it hears of that later.
func (c *child) free() { _ = c.order(order{Free: true}) } // it may be dead by now

// anyHit waits until one of the children has come to a step, and returns it.
func anyHit(ctx context.Context, children ...*child) (*child, error) {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()

	for {
		for _, c := range children {
			select {
			case <-c.hits:
				return c, nil
			default:
			}
		}

		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// letGo lets the child go on from a step.
func (c *child) letGo(h hit) { _ = c.order(order{Go: h.ID}) } // it may be dead by now

func (c *child) order(o order) error {
	b, err := json.Marshal(o)
	if err == nil {
		_, err = c.orders.Write(append(b, '\n'))
	}

	return err
}

// kill is kill -9. It returns when the process has ended.
func (c *child) kill() {
	c.away.Store(true)
	c.Kill()
}

// alive reports whether the child runs and is to be asked.
func (c *child) alive() bool { return c.Running() && !c.away.Load() }

// wasReady asks the child's probe, and reports whether it was ever ready.
func (c *child) wasReady(ctx context.Context) bool {
	r, err := fleet.Get(ctx, c.http, "http://"+c.Addrs.Ops+"/readyz")
	if err == nil {
		c.ready.Store(true)
		c.serves.Store(true)
	}

	return r.Status != 0 && c.ready.Load()
}

// ends waits until nodes have exited by themselves, without an error.
func (f *fixture) ends(nodes ...*child) {
	f.t.Helper()

	for _, c := range nodes {
		fleettest.Must(f.t, c.Wait(fleettest.Context(f.t, within), 0))
	}
}
