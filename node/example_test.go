package node_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/client"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	poll      struct{ Points int } // the state
	ballot    struct{ Points int } // a message
	pollCount struct{ Points int } // a reply
)

var errNoPoints = errors.New("a vote needs points")

var (
	Poll  = schema.MustDefine[poll]("poll", 1)
	Vote  = node.Declare[ballot, pollCount](Poll, "vote")
	Count = node.DeclareQuery[struct{}, pollCount](Poll, "count")
)

func onVote(_ *node.Turn, p *poll, m ballot) (pollCount, error) {
	if m.Points <= 0 {
		return pollCount{}, errNoPoints
	}

	p.Points += m.Points

	return pollCount{p.Points}, nil
}

func onCount(_ *node.Turn, p *poll, _ struct{}) (pollCount, error) { return pollCount{p.Points}, nil }

// startPolls runs a one-node cluster on loopback, whose polls have the given further options.
func startPolls(options ...node.KindOption) (*node.Node, func()) {
	n, err := node.New(node.Config{
		App: "polls", Release: "1.0.0", Cookie: rand.Text(), Bind: "127.0.0.1:0", Gateway: "127.0.0.1:0", Shards: 8, Volatile: true,
		Kinds: []node.Kind{node.NewKind(Poll, append(options, Vote.On(onVote), Count.On(onCount))...)},
	})
	if err != nil {
		panic(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)

	go func() { done <- n.Run(ctx) }()

	return n, func() { cancel(); <-done }
}

func Example() {
	n, err := node.New(node.Config{
		App: "polls", Release: "1.0.0", Cookie: rand.Text(), Bind: "127.0.0.1:0",
		Kinds:    []node.Kind{node.NewKind(Poll, Vote.On(onVote))},
		Volatile: true, // a service sets DataDir instead, to keep its state
	})
	if err != nil {
		panic(err)
	}

	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error)

	go func() { done <- n.Run(ctx) }()

	fmt.Println(Vote.Call(ctx, n, "lunch", ballot{3}))
	fmt.Println(Vote.Call(ctx, n, "lunch", ballot{5}))

	stop()
	<-done
	// Output:
	// {3} <nil>
	// {8} <nil>
}

//nolint:testableexamples // it serves until a signal arrives; the test of examples/minimal runs such a program
func ExampleMain() {
	node.Main(node.Service{App: "polls", Kinds: []node.Kind{node.NewKind(Poll, Vote.On(onVote), Count.On(onCount))}})
}

func ExampleLoadConfig() {
	cfg, err := node.LoadConfig([]string{"--cookie-file", "cookie", "--join", "10.0.0.1"}, []string{"SEGUE_ZONE=a"}, os.Stderr)
	fmt.Println(cfg.Join, cfg.Zone, err)
	// Output: [10.0.0.1:7946] a <nil>
}

func ExampleDeclare() {
	reset := node.Declare[struct{}, pollCount](Poll, "reset")

	n, stop := startPolls(reset.On(func(_ *node.Turn, p *poll, _ struct{}) (pollCount, error) {
		before := pollCount{p.Points}
		p.Points = 0

		return before, nil
	}))
	defer stop()

	ctx := context.Background()

	fmt.Println(Vote.Call(ctx, n, "lunch", ballot{3}))
	fmt.Println(reset.Call(ctx, n, "lunch", struct{}{}))
	fmt.Println(Count.Call(ctx, n, "lunch", struct{}{}))
	// Output:
	// {3} <nil>
	// {3} <nil>
	// {0} <nil>
}

func ExampleHandle_CallOnce() {
	n, stop := startPolls()
	defer stop()

	for range 2 { // the repeated ID takes effect once
		fmt.Println(Vote.CallOnce(context.Background(), n, "ballot-17", "lunch", ballot{3}))
	}
	// Output:
	// {3} <nil>
	// {3} <nil>
}

func ExampleHandle_Send() {
	forward := node.Declare[ballot, struct{}](Poll, "forward")

	n, stop := startPolls(forward.On(func(t *node.Turn, _ *poll, m ballot) (struct{}, error) {
		return struct{}{}, Vote.Send(t, "dinner", m)
	}))
	defer stop()

	ctx := context.Background()
	if _, err := forward.Call(ctx, n, "lunch", ballot{3}); err != nil {
		panic(err)
	}

	for c, err := range Count.Watch(ctx, n, "dinner", struct{}{}) {
		if !errors.Is(err, segue.ErrNotFound) { // the message creates the process
			fmt.Println(c, err)

			break
		}
	}
	// Output: {3} <nil>
}

// A handler can set a timer with its own handle.
func ExampleHandle_After() {
	countdown, done := node.Declare[int, struct{}](Poll, "countdown"), make(chan struct{})

	n, stop := startPolls(countdown.On(func(t *node.Turn, p *poll, left int) (struct{}, error) {
		if left == 0 {
			close(done)

			return struct{}{}, nil
		}

		fmt.Println(left)

		return struct{}{}, countdown.After(t, p, "countdown", time.Millisecond, left-1)
	}))
	defer stop()

	if _, err := countdown.Call(context.Background(), n, "lunch", 3); err != nil {
		panic(err)
	}

	<-done
	// Output:
	// 3
	// 2
	// 1
}

func ExampleQueryHandle_Watch() {
	n, stop := startPolls()
	defer stop()

	ctx := context.Background()

	for c, err := range Count.Watch(ctx, n, "lunch", struct{}{}) {
		fmt.Println(c, errors.Is(err, segue.ErrNotFound))

		if c.Points == 2 {
			break
		}

		if _, err := Vote.Call(ctx, n, "lunch", ballot{1}); err != nil {
			panic(err)
		}
	}
	// Output:
	// {0} true
	// {1} false
	// {2} false
}

func ExampleHandle_Method() {
	n, stop := startPolls()
	defer stop()

	c, err := client.New(client.Config{Gateways: []string{n.Addrs().Gateway}})
	if err != nil {
		panic(err)
	}
	defer c.Close()

	fmt.Println(Vote.Method().Call(context.Background(), c, "lunch", ballot{3}))
	// Output: {3} <nil>
}

// Without a handle, the address names the kind, and the message's type selects the handler.
func ExampleCall() {
	n, stop := startPolls()
	defer stop()

	fmt.Println(node.Call[pollCount](context.Background(), n, "poll/lunch", ballot{3}))
	// Output: {3} <nil>
}

func ExampleErrors() {
	n, stop := startPolls(node.Errors(segue.DeclareError("no_points", http.StatusBadRequest, errNoPoints)))
	defer stop()

	_, err := Vote.Call(context.Background(), n, "lunch", ballot{0})
	fmt.Println(errors.Is(err, errNoPoints))
	// Output: true
}

func ExampleNode_Keys() {
	n, stop := startPolls()
	defer stop()

	ctx := context.Background()

	for _, key := range []string{"team-a/lunch", "team-b/lunch"} {
		if _, err := Vote.Call(ctx, n, key, ballot{1}); err != nil {
			panic(err)
		}
	}

	for key, err := range n.Keys(ctx, "poll", "team-a/") {
		fmt.Println(key, err)
	}
	// Output: team-a/lunch <nil>
}

func ExampleNode_Serve() {
	n, err := node.New(node.Config{
		App: "polls", Release: "1.0.0", Cookie: rand.Text(), Bind: "127.0.0.1:0", Shards: 8, Volatile: true,
		Kinds: []node.Kind{node.NewKind(Poll, Vote.On(onVote))},
	})
	if err != nil {
		panic(err)
	}

	ctx, stop := context.WithCancel(context.Background()) // a service uses node.Signals
	defer stop()

	server := &http.Server{Addr: "127.0.0.1:0", Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c, err := Vote.Call(r.Context(), n, "lunch", ballot{3})
		fmt.Fprintln(w, c, err)
	})}
	server.BaseContext = func(ln net.Listener) context.Context { // called once the server listens
		go func() {
			defer stop()

			printResponse(ctx, "http://"+ln.Addr().String())
		}()

		return context.Background()
	}

	fmt.Println(n.Serve(ctx, server))
	// Output:
	// {3} <nil>
	// <nil>
}

func printResponse(ctx context.Context, url string) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, nil)
	if err != nil {
		panic(err)
	}

	request.Close = true // an idle connection would delay the shutdown

	response, err := http.DefaultClient.Do(request)
	if err != nil {
		panic(err)
	}
	defer response.Body.Close()

	io.Copy(os.Stdout, response.Body)
}
