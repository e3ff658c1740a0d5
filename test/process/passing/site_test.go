//go:build e2e

package passing_test

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const (
	service    = "./test/process/passing/service"
	oldRelease = "1.0.0"
	newRelease = "1.0.1"
)

func TestMain(m *testing.M) { fleettest.Main(m, nil) }

// current returns the service as built from the working tree.
func current(tb testing.TB) string {
	tb.Helper()

	return filepath.Join(fleettest.Shared(tb, "current", func(dir string) { fleettest.Run(tb, fleet.Build(fleettest.Root(tb), dir, service)) }), "service")
}

// released returns the service of the previous release.
func released(tb testing.TB) string {
	tb.Helper()

	return fleettest.Previous(tb, service)
}

// A pair is one node of each release.
type pair struct {
	admin     *admin.Client
	old, next string // the addresses of their servers
}

// startPair starts two programs, and a rollout that holds at its first stage.
func startPair(tb testing.TB, f *fleettest.Fleet, old, next string, stages ...int) *pair {
	tb.Helper()

	return startPairWith(tb, f, "--rollout-traffic", old, next, stages...)
}

func startPairWith(tb testing.TB, f *fleettest.Fleet, traffic, old, next string, stages ...int) *pair {
	tb.Helper()

	p := &pair{old: fleettest.Addr(tb), next: fleettest.Addr(tb)}
	first, second := f.NewNode("old"), f.NewNode("new")
	p.admin = first.Admin

	fleettest.Must(tb, first.Start(fleet.Command{
		Args: []string{old, "--shards", "8", traffic}, Env: []string{"RELEASE=" + oldRelease, "HTTP_ADDR=" + p.old},
	}))
	fleettest.Eventually(tb, "the old node is ready", func() error { return first.Probe(tb.Context(), "/readyz") })
	fleettest.Must(tb, second.Start(fleet.Command{
		Args: []string{next, "--join", first.Addrs.Gossip, traffic}, Env: []string{"RELEASE=" + newRelease, "HTTP_ADDR=" + p.next},
	}))
	fleettest.Eventually(tb, "the new node is ready", func() error { return second.Probe(tb.Context(), "/readyz") })
	fleettest.Eventually(tb, "the rollout starts", func() error {
		_, err := p.admin.StartRollout(tb.Context(), admin.StartRequest{To: newRelease, Stages: stages, StageMS: admin.StageHold, BakeMS: 3_600_000})

		return err
	})

	return p
}

var client = &http.Client{
	Timeout:   fleettest.Timeout,
	Transport: &http.Transport{MaxIdleConnsPerHost: 100, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
}

// headerOf returns the header of a browser's request behind a proxy.
func headerOf(user int) http.Header {
	return http.Header{
		"X-Forwarded-For": {fmt.Sprint("192.0.2.", user)},
		"User-Agent":      {"Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36"},
		"Accept":          {"application/json"},
		"Accept-Language": {"en-US,en;q=0.9"},
		"Cookie":          {"session=0123456789abcdef0123456789abcdef"},
	}
}

// ask sends a request, a POST if it has a body, and returns the release that has received all of it.
func ask(tb testing.TB, addr string, user int, body []byte) (release string, err error) {
	tb.Helper()

	method := http.MethodGet
	if body != nil {
		method = http.MethodPost
	}

	r, err := http.NewRequestWithContext(tb.Context(), method, "http://"+addr+"/release", bytes.NewReader(body))
	if err != nil {
		return "", err
	}

	r.Header = headerOf(user)

	resp, err := client.Do(r)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()

	var size int

	text, err := io.ReadAll(resp.Body)
	if _, invalid := fmt.Sscan(string(text), &release, &size); err == nil && (invalid != nil || size != len(body)) {
		err = fmt.Errorf("%d bytes got the response %s: %q", len(body), resp.Status, text)
	}

	return release, err
}

// awaitRelease waits until a release serves a user.
func awaitRelease(tb testing.TB, addr string, user int, want string) {
	tb.Helper()

	fleettest.Eventually(tb, "release "+want+" serves", func() error {
		got, err := ask(tb, addr, user, nil)
		if err == nil && got != want {
			err = fmt.Errorf("release %s does", got)
		}

		return err
	})
}
