//go:build e2e

package redeploy_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// An office is a deployment of the program testdata/office.
type office struct {
	*deployment

	next   string // the program with the current version
	client *http.Client
}

// An order is the message of that name in the program.
type order struct {
	To, Message string
	From, Count int
	Bytes       int
	DelayMS     int
	Periodic    bool
}

// A clerk is the state of that name in the program.
type clerk struct {
	Done []int  `json:"Done"`
	Last int    `json:"Last"`
	By   string `json:"By"`
}

// openOffice starts release 1.0.0 with the previous version.
func openOffice(t *testing.T, flags ...string) *office {
	t.Helper()

	dir := fleettest.Shared(t, "previous-office", func(dir string) { // the previous release's sources lack the program
		main := filepath.Join(fleettest.Root(t), testdata, "office", "main.go")
		fleettest.Run(t, fleet.Build(fleettest.PreviousSource(t), dir, main))
	})

	o := &office{
		deployment: &deployment{t: t, fleet: fleettest.New(t), flags: flags, env: []string{"RELEASE=1.0.0"}},
		next:       current.path(t, "office"),
		client:     &http.Client{Timeout: fleettest.Timeout, Transport: &http.Transport{}},
	}
	t.Cleanup(o.client.CloseIdleConnections)
	o.start(filepath.Join(dir, "main"), o.allocate(replicas))

	return o
}

// post calls a process through a pod. The path is kind/key/message.
func (o *office) post(p *pod, path string, message any) (fleet.Response, error) {
	body, err := json.Marshal(message)
	if err != nil {
		return fleet.Response{}, err
	}

	return fleet.Post(o.t.Context(), o.client, "http://"+p.Addrs.Gateway+"/v1/call/"+path, string(body), "Content-Type", "application/json")
}

// call is like post, through the oldest pod, and must succeed.
func (o *office) call(path string, message any) []byte {
	o.t.Helper()

	r, err := o.post(o.pods()[0], path, message)
	fleettest.Must(o.t, err)

	return r.Body
}

func (o *office) setClosed(closed bool, keys ...string) {
	for _, key := range keys {
		o.call("clerk/"+key+"/close", struct{ Closed bool }{closed})
	}
}

func (o *office) read(key string) (c clerk) {
	fleettest.Must(o.t, json.Unmarshal(o.call("clerk/"+key+"/read", struct{}{}), &c))

	return c
}

// repeat calls f with 0, 1, 2 and so on, and with each pod in turn. Stop returns the number of calls, all of which must succeed.
func (o *office) repeat(period time.Duration, f func(p *pod, i int) error) (stop func() int) {
	done, calls := make(chan struct{}), make(chan int)

	go func() {
		tick := time.NewTicker(period)
		defer tick.Stop()

		for i := 0; ; i++ {
			select {
			case <-done:
				calls <- i

				return
			case <-tick.C:
			}

			pods := o.pods()
			if err := f(pods[i%len(pods)], i); err != nil && o.t.Context().Err() == nil {
				o.t.Errorf("call %d: %v", i, err)
			}
		}
	}()

	stop = sync.OnceValue(func() int {
		close(done)

		return <-calls
	})
	o.t.Cleanup(func() { stop() })

	return stop
}

// awaitJobs waits until some clerks together have done the jobs 0 to n-1, each once.
func (o *office) awaitJobs(n int, keys ...string) {
	o.t.Helper()

	var done []int

	o.eventually(fmt.Sprint(keys, " have done their jobs"), func() error {
		done = nil
		for _, key := range keys {
			done = append(done, o.read(key).Done...)
		}

		return atLeast(len(done), n)
	})

	for i, id := range slices.Sorted(slices.Values(done)) {
		if id != i || i >= n {
			o.t.Fatalf("%v have done job %d in place of %d, and %d jobs of %d", keys, id, i, len(done), n)
		}
	}
}

// awaitWork waits until a process has a number of timers, undelivered messages and dead letters.
func (o *office) awaitWork(process string, timers, outbox, letters int) {
	o.t.Helper()

	o.eventually(process+" has its work", func() error {
		p, err := o.inspect(process)
		if got, want := [3]int{p.TimerCount, p.OutboxCount, p.DeadLetters}, [3]int{timers, outbox, letters}; err == nil && got != want {
			err = fmt.Errorf("it has %v timers, messages and dead letters, want %v", got, want)
		}

		return err
	})
}

func (o *office) inspect(process string) (admin.ProcessDetail, error) {
	addr, err := segue.ParseAddress(process)
	fleettest.Must(o.t, err)

	return o.admin().GetProcess(o.t.Context(), addr)
}

// deskOn returns the key of a desk whose shard is on a release.
func (o *office) deskOn(release string) string {
	for i := range 100 {
		place, err := o.admin().Place(o.t.Context(), segue.Address{Kind: "desk", Key: fmt.Sprint(i)})
		fleettest.Must(o.t, err)

		if place.Release == release {
			return fmt.Sprint(i)
		}
	}

	o.t.Fatalf("release %s has no desk", release)

	return ""
}

func (o *office) eventually(condition string, check func() error) {
	o.t.Helper()
	fleettest.Until(o.t, fleet.Poller{Timeout: fleettest.Timeout, Interval: 250 * time.Millisecond}, condition, check)
}

func atLeast(got, want int) error {
	if got < want {
		return fmt.Errorf("got %d, want %d", got, want)
	}

	return nil
}

func numbered(prefix string, n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprint(prefix, i))
	}

	return keys
}
