//go:build e2e && linux

package memorycap_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node"
)

const capMiB = 256

type (
	row   struct{ ID, Quantity int }
	sheet struct {
		Rows   []row
		Blocks []struct{ Cells [512]int }
		Index  map[string]int
		Any    any
	}
	grow struct{ Rows int }
)

func TestMain(m *testing.M) { fleettest.Main(m, serve) }

func serve() error {
	node.Main(node.Service{App: "sheets", Release: "1.0.0", Kinds: []node.Kind{node.NewKind(schema.MustDefine[sheet]("sheet", 1),
		node.On("grow", func(_ *node.Turn, s *sheet, m grow) (grow, error) {
			s.Rows = make([]row, m.Rows)

			return m, nil
		}),
		node.On("count", func(_ *node.Turn, _ *sheet, m sheet) (grow, error) { return grow{len(m.Rows)}, nil }))}})

	return nil
}

type target struct {
	*fleet.Node

	t *testing.T
}

// start returns a node whose peak memory is checked at the end of the test.
func start(t *testing.T) target {
	t.Helper()

	n := target{fleettest.New(t).NewNode("a"), t}
	fleettest.Must(t, n.Start(fleettest.Self([]string{fmt.Sprintf("GOMEMLIMIT=%dMiB", capMiB*9/10)}, "--shards", "4")))
	fleettest.Eventually(t, "the node is ready", func() error { return n.Probe(t.Context(), "/readyz") })

	t.Cleanup(func() {
		var kib int

		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
		_, peak, _ := strings.Cut(string(status), "VmHWM:")

		if _, err := fmt.Sscan(peak, &kib); err != nil || kib>>10 > capMiB {
			t.Errorf("the node has exited or exceeded %d MiB: %v", capMiB, err)
		}

		t.Logf("peak: %d MiB", kib>>10)
	})

	return n
}

// send makes a GET request without a body, and else a POST. The status is 0 if the connection broke.
func (n target) send(url string, body io.Reader) (status int, answer string) {
	ctx, cancel := context.WithTimeout(n.t.Context(), fleettest.Timeout)
	defer cancel()

	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+url, body)
	if body != nil {
		req.Method = http.MethodPost
	}

	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()

	b, _ := io.ReadAll(resp.Body)

	return resp.StatusCode, string(b)
}

func (n target) want(url string, body io.Reader, statuses ...int) string {
	n.t.Helper()

	status, answer := n.send(url, body)
	if !slices.Contains(statuses, status) {
		n.t.Errorf("%s: status %d, want %v: %.300s", url, status, statuses, answer)
	}

	return answer
}

func listOf(item string, count int) string {
	return "[" + strings.Repeat(item+",", count-1) + item + "]"
}

func concurrently(count int, f func(i int)) {
	var group sync.WaitGroup
	for i := range count {
		group.Go(func() { f(i) })
	}

	group.Wait()
}

func TestLargeStateIsRead(t *testing.T) {
	n := start(t)
	n.want(n.Addrs.Gateway+"/v1/call/sheet/a/grow", strings.NewReader(`{"Rows": 650000}`), 200)

	if got := strings.Count(n.want(n.Addrs.Admin+"/v1/states/sheet/a", nil, 200), "Quantity"); got != 650000 {
		t.Errorf("the state has %d rows", got)
	}

	concurrently(9, func(i int) {
		n.want(n.Addrs.Admin+[]string{"/v1/states/sheet/a", "/?process=sheet/a", "/v1/captures/sheet/a"}[i%3], nil, 200, 503, 504)
	})
}

func TestValuesLargerThanTheirJSON(t *testing.T) {
	n, blocks := start(t), `{"Blocks":`+listOf("{}", 300_000)+"}"
	put := func(state string, status int) {
		t.Helper()
		n.want(n.Addrs.Admin+"/v1/processes/put", strings.NewReader(`{"process":"sheet/a","force":true,"state":`+state+"}"), status)
	}

	var names strings.Builder
	for i := range 1_000_000 {
		fmt.Fprintf(&names, `"%x":0,`, i)
	}

	put(`{"Any":`+strings.Repeat(`{"`+strings.Repeat("n", 3000)+`":`, 300)+"0"+strings.Repeat("}", 301), 200)
	put(`{"Rows":`+listOf(`{"ID":1,"Quantity":2}`, 200_000)+"}", 200)
	put(blocks, 503)
	put(`{"Any":`+listOf(`{"":0}`, 1_000_000)+"}", 503)
	put(`{"Index":{`+names.String()+`"":0}}`, 503)
	n.want(n.Addrs.Admin+"/v1/processes/patch", strings.NewReader(`{"process":"sheet/a","patch":`+blocks+"}"), 503)
	n.want(n.Addrs.Admin+"/v1/processes/call", strings.NewReader(`{"process":"sheet/a","message":"count","body":`+blocks+"}"), 503)
	n.want(n.Addrs.Gateway+"/v1/call/sheet/a/count", strings.NewReader(blocks), 503)
}

func TestManyLargeCalls(t *testing.T) {
	n, body := start(t), `{"Any":"`+strings.Repeat("x", 1_000_000)+`"}`

	concurrently(400, func(i int) {
		n.want(fmt.Sprint(n.Addrs.Gateway, "/v1/call/sheet/", i, "/count"), strings.NewReader(body), 200, 503)
	})
	n.want(n.Addrs.Gateway+"/v1/call/sheet/a/count", strings.NewReader(body), 200)
}

func TestEveryRouteRefusesAHugeBody(t *testing.T) {
	var description struct {
		Paths map[string]json.RawMessage `json:"paths"`
	}

	n, body := start(t), listOf("0", 30<<20)
	fill := strings.NewReplacer("{revision}", "1", "{", "", "}", "")

	for _, addr := range []string{n.Addrs.Admin, n.Addrs.Gateway} {
		clear(description.Paths)
		fleettest.Must(t, json.Unmarshal([]byte(n.want(addr+"/v1/openapi.json", nil, 200)), &description))

		for path := range description.Paths {
			for _, r := range []io.Reader{strings.NewReader(body), io.MultiReader(strings.NewReader(body))} { // the second has no length
				n.want(addr+fill.Replace(path), r, 0, 400, 404, 405, 413, 503)
			}
		}
	}
}

func TestDamagedLengthInABackup(t *testing.T) {
	var file bytes.Buffer

	w, err := backupfile.NewWriter(&file, backupfile.Header{ID: "a"})
	fleettest.Must(t, err)
	fleettest.Must(t, w.Fail(nil))

	const lastFrame = 9 // bytes

	n, rest := start(t), make([]byte, 300<<20)

	for _, head := range []string{"SEGUEBAK\x00\x01H", file.String()[:file.Len()-lastFrame] + "P"} {
		n.want(n.Addrs.Admin+"/v1/restores", io.MultiReader(strings.NewReader(head+"\x40\x00\x00\x00"), bytes.NewReader(rest)), 503)
	}
}
