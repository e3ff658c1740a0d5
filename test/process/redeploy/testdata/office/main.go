// Program office has clerks that do numbered jobs, which desks send or relay to them. It also compiles with the previous version of Segue.
// RELEASE names its release. If DECLARED is set, it declares the error of a closed clerk.
package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type clerk struct {
	Closed bool
	Done   []int // the jobs, in the order in which they ran
	Last   int   // how many of the last ones one release has run
	By     string
}

type desk struct{ Orders int }

type job struct {
	ID  int
	Pad string
}

// An order stands for the jobs From to From+Count-1.
type order struct {
	To, Message string
	From, Count int
	Bytes       int // of each sent job
	DelayMS     int
	Periodic    bool
}

type none = struct{}

var (
	errClosed  = errors.New("the clerk is closed")
	errSoldOut = errors.New("sold out")

	release = os.Getenv("RELEASE")
	self    *node.Node

	clerks = schema.MustDefine[clerk]("clerk", 1)
	desks  = schema.MustDefine[desk]("desk", 1)

	jobs = map[string]node.Handle[clerk, job, none]{
		"plain":   node.Declare[job, none](clerks, "plain"),
		"once":    node.Declare[job, none](clerks, "once", node.Retry(node.RetryPolicy{Attempts: 1})),
		"patient": node.Declare[job, none](clerks, "patient", node.Retry(patience)),
	}
	patience = node.RetryPolicy{Attempts: 1000, Delay: 3 * time.Second, MaxDelay: 3 * time.Second}

	buy     = node.Declare[none, none](clerks, "buy")
	buyFrom = node.Declare[order, none](desks, "buy")
)

func onJob(_ *node.Turn, c *clerk, j job) (none, error) {
	if c.Closed {
		return none{}, errClosed
	}

	if c.By != release {
		c.By, c.Last = release, 0
	}

	c.Done = append(c.Done, j.ID)
	c.Last++

	return none{}, nil
}

func onClose(_ *node.Turn, c *clerk, m struct{ Closed bool }) (none, error) {
	c.Closed = m.Closed

	return none{}, nil
}

func onSchedule(t *node.Turn, c *clerk, o order) (_ none, err error) {
	set := jobs[o.Message].After
	if o.Periodic {
		set = jobs[o.Message].Every
	}

	for id := o.From; id < o.From+o.Count && err == nil; id++ {
		err = set(t, c, fmt.Sprint(o.Message, id), time.Duration(o.DelayMS)*time.Millisecond, job{ID: id})
	}

	return none{}, err
}

func onSend(t *node.Turn, d *desk, o order) (_ none, err error) {
	d.Orders++

	for id := o.From; id < o.From+o.Count && err == nil; id++ {
		err = jobs[o.Message].Send(t, o.To, job{ID: id, Pad: strings.Repeat("x", o.Bytes)})
	}

	return none{}, err
}

func onRelay(t *node.Turn, d *desk, o order) (none, error) {
	d.Orders++

	return jobs[o.Message].Call(t.Context(), self, o.To, job{ID: o.From})
}

// onBuy returns an error that only the callee's kind declares.
func onBuy(t *node.Turn, _ *desk, o order) (none, error) {
	_, err := buy.Call(t.Context(), self, o.To, none{})

	return none{}, fmt.Errorf("buy: %w", err)
}

// onInquire asks another desk to buy, and replies with the code of its error.
func onInquire(t *node.Turn, _ *desk, o order) (struct{ Code string }, error) {
	_, err := buyFrom.Call(t.Context(), self, o.To, o)
	if errors.Is(err, errSoldOut) {
		return struct{ Code string }{"sold_out"}, nil
	}

	if declared := new(segue.ApplicationError); errors.As(err, &declared) {
		return struct{ Code string }{string(declared.Code)}, nil
	}

	return struct{ Code string }{}, err
}

func kinds() []node.Kind {
	declared := node.Errors(segue.DeclareError("sold_out", http.StatusConflict, errSoldOut))
	if os.Getenv("DECLARED") != "" {
		declared = node.Errors(
			segue.DeclareError("sold_out", http.StatusConflict, errSoldOut), segue.DeclareError("closed", http.StatusGone, errClosed))
	}

	return []node.Kind{
		node.NewKind(clerks, declared, jobs["plain"].On(onJob), jobs["once"].On(onJob), jobs["patient"].On(onJob),
			node.On("close", onClose), node.On("schedule", onSchedule),
			buy.On(func(*node.Turn, *clerk, none) (none, error) { return none{}, errSoldOut }),
			node.Query("read", func(_ *node.Turn, c *clerk, _ none) (clerk, error) { return *c, nil })),
		node.NewKind(desks, node.On("send", onSend), node.On("relay", onRelay), node.On("inquire", onInquire), buyFrom.On(onBuy)),
	}
}

func run() error {
	cfg, err := node.LoadConfig(os.Args[1:], os.Environ(), os.Stderr)
	if err != nil {
		return err
	}

	cfg.App, cfg.Release, cfg.Kinds = "office", release, kinds()

	self, err = node.New(cfg)
	if err != nil {
		return err
	}

	ctx, stop := node.Signals(context.Background())
	defer stop()

	return self.Run(ctx)
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
