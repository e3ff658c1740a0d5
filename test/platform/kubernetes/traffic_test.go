//go:build kubernetes && linux

package kubernetes_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/fleet/workload"
)

// There are few processes, because a rehearsal on a busy host pauses for half a second in each shard that holds a process.
const (
	campaignCount = 32

	pageCount  = 16
	visitPause = 250 * time.Millisecond

	// A connection to a machine without power fails after connectTimeout. A node answers within callTimeout.
	connectTimeout = 10 * time.Second
	callTimeout    = 30 * time.Second
	visitTimeout   = callTimeout + 10*time.Second
)

// A traffic is two clients of an installation's client Service. The workload repeats each write until its outcome is
// known, to prove that no acknowledged write is lost or doubled. The visitor sends writes at a fixed rate, each once and
// on a new connection, to count failed requests.
type traffic struct {
	*workload.Workload

	i           *installation
	campaigns   []*workload.Campaign
	addr, token string
	pause       time.Duration // the pause between two writes to a campaign
	stop        func()        // ends both clients, and waits for their requests

	mu     sync.Mutex // guards the field below
	visits []visit
}

// A visit is a request of the visitor.
type visit struct {
	sent, ended time.Time
	podIP       string // for a failed request, the address that kube-proxy chose, if known
	connected   bool   // a pod accepted the connection
	status      int    // 0 without a response
	err         error  // nil if it succeeded
}

func (v visit) took() time.Duration { return v.ended.Sub(v.sent).Round(time.Millisecond) }

func (v visit) String() string {
	return fmt.Sprintf("sent at %s to %q, took %v, connected=%t: %v", v.sent.UTC().Format("15:04:05.000"), v.podIP, v.took(), v.connected, v.err)
}

// write opens the campaigns and starts both clients. The test fails as soon as the workload finds a lost write.
func (i *installation) write() *traffic {
	i.t.Helper()

	tr := i.openCampaigns(func(err error) { i.t.Error(err) })
	tr.start()

	return tr
}

// openCampaigns opens the campaigns, and returns a traffic that has not started. It passes onFailure to [workload.Config].
func (i *installation) openCampaigns(onFailure func(error)) *traffic {
	i.t.Helper()

	ip, token := i.clientService()
	tr := &traffic{
		i: i, pause: 4 * time.Second, campaigns: workload.Campaigns(campaignCount),
		addr: net.JoinHostPort(ip, "80"), token: token,
	}

	// The keys are unique, so that an installation can have several traffics.
	run := nameCount.Add(1)
	for _, c := range tr.campaigns {
		c.Key = fmt.Sprint(c.Key, "-", run)
	}

	tr.Workload = workload.New(workload.Config{
		Gateways:       func() []string { return []string{tr.addr} },
		Token:          tr.token,
		Retry:          func(*workload.CallError) bool { return true },
		Timeout:        patience,
		AttemptTimeout: connectTimeout,
		OnFailure:      onFailure,
	})
	i.t.Cleanup(tr.Close)
	fleettest.Must(i.t, tr.Open(i.t.Context(), tr.campaigns))

	return tr
}

// clientService returns the address of the client Service, and the gateway's token.
func (i *installation) clientService() (ip, token string) {
	i.t.Helper()

	service, err := get[struct{ Spec struct{ ClusterIP string } }](i.t.Context(), i.path("services/"+app))
	fleettest.Must(i.t, err)

	secret, err := get[struct{ Data map[string][]byte }](i.t.Context(), i.path("secrets/"+app))
	fleettest.Must(i.t, err)

	return service.Spec.ClusterIP, strings.TrimSpace(string(secret.Data["gateway-token"]))
}

// start starts both clients, and waits until the workload has written. It may be called again after stop.
func (tr *traffic) start() {
	t := tr.i.t
	t.Helper()

	before := tr.Stats().Acknowledged

	stopWrites := tr.Start(t.Context(), workload.Traffic{
		Writers:  workload.RoundRobin(tr.campaigns, len(tr.campaigns)),
		Pause:    tr.pause,
		Tolerate: func(_ *workload.Campaign, err error) bool { return workload.Rejected(err) },
	})

	var visiting sync.WaitGroup

	active, stopVisits := context.WithCancel(t.Context())

	visiting.Go(func() {
		for n := 0; clock.Pause(active, visitPause); n++ {
			visiting.Go(func() { tr.visit(n % pageCount) })
		}
	})

	tr.stop = func() {
		stopVisits()
		stopWrites()
		visiting.Wait()
	}
	t.Cleanup(tr.stop)

	tr.i.await("the writes have begun", func() error { return tr.acknowledged(before + campaignCount/2) })
}

// acknowledged checks that at least want writes of the workload have been acknowledged.
func (tr *traffic) acknowledged(want int64) error {
	if n := tr.Stats().Acknowledged; n < want {
		return fmt.Errorf("%d of %d writes are acknowledged", n, want)
	}

	return nil
}

func (tr *traffic) visit(page int) {
	var (
		connected atomic.Bool
		port      atomic.Int64
	)

	dialer := net.Dialer{Timeout: connectTimeout, Control: bindAndReport(&port)}
	client := &http.Client{Timeout: visitTimeout, Transport: &http.Transport{DisableKeepAlives: true, DialContext: dialer.DialContext}}
	ctx := httptrace.WithClientTrace(context.Background(), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	sent := time.Now()

	r, err := fleet.Post(ctx, client, fmt.Sprintf("http://%s/v1/call/page/p%d/visit", tr.addr, page), "{}",
		"Content-Type", "application/json", "Authorization", "Bearer "+tr.token)

	v := visit{sent: sent, ended: time.Now(), connected: connected.Load(), status: r.Status, err: err}
	if err != nil {
		v.podIP = translatedAddress(tr.addr, port.Load())
	}

	tr.mu.Lock()
	defer tr.mu.Unlock()

	tr.visits = append(tr.visits, v)
}

// visited returns the requests that have ended and that match, in the order in which they were sent.
func (tr *traffic) visited(match func(visit) bool) []visit {
	tr.mu.Lock()
	defer tr.mu.Unlock()

	visits := slices.DeleteFunc(slices.Clone(tr.visits), func(v visit) bool { return !match(v) })
	slices.SortFunc(visits, func(a, b visit) int { return a.sent.Compare(b.sent) })

	return visits
}

// failed returns the failed requests so far.
func (tr *traffic) failed() []visit { return tr.visited(func(v visit) bool { return v.err != nil }) }

// verify ends the traffic. It requires that every acknowledged write took effect once, and that the cluster reports no loss.
func (tr *traffic) verify() {
	t := tr.i.t
	t.Helper()

	tr.stop()
	tr.i.logf("%v; without retries, %d of %d requests failed", tr.Stats(), len(tr.failed()), len(tr.visits))
	fleettest.Must(t, tr.Check(t.Context()))

	s, err := tr.i.status()
	fleettest.Must(t, err)

	if s.Losses != (admin.LossCounts{}) {
		t.Errorf("the cluster reports the losses %+v", s.Losses)
	}
}

// verifyFlawless is verify, and also requires that no request has failed.
func (tr *traffic) verifyFlawless() {
	t := tr.i.t
	t.Helper()

	tr.verify()

	if n := tr.Stats().Rejected; n > 0 {
		t.Errorf("a handler failed %d writes", n)
	}

	tr.requireNoFailureSince(time.Time{})
}

// requireNoFailureSince requires that no request failed that was sent after a time.
func (tr *traffic) requireNoFailureSince(since time.Time) {
	tr.i.t.Helper()

	for _, f := range tr.failed() {
		if f.sent.After(since) {
			tr.i.t.Errorf("a request failed: %v", f)
		}
	}
}
