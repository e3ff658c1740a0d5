package openapi_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node"
)

// A gift has a field of each form that the description treats specially.
type gift struct {
	Cents  int64 `json:"cents"`
	Rate   float64
	Donor  string
	At     time.Time
	From   netip.Addr
	Page   *url.URL
	Photo  []byte
	Parts  []gift
	Counts map[int]uint8
	Cells  map[struct{ X, Y int }]int
}

type (
	wall struct{ Posts int64 }
	post struct{ Body, Lang string }
)

func TestMain(m *testing.M) { fleettest.Main(m, serve) }

func serve() error {
	cfg, err := node.LoadConfig(os.Args[1:], os.Environ(), os.Stderr)
	if err != nil {
		return err
	}

	step := schema.Lens(1, "A text is a body, in a language.", schema.Rename("Text", "Body"), schema.Add("Lang", "en"))

	cfg.App, cfg.Release = "described", "1.0.0"
	cfg.Kinds = []node.Kind{
		node.NewKind(schema.MustDefine[wall]("wall", 1),
			node.On("post", func(_ *node.Turn, _ *wall, p post) (post, error) { return p, nil }, node.MessageSteps(step), node.ReplySteps(step))),
		node.NewKind(schema.MustDefine[wall]("fund", 1),
			node.On("open", func(*node.Turn, *wall, struct{}) (struct{}, error) { return struct{}{}, nil }),
			node.Query("echo", func(_ *node.Turn, _ *wall, g gift) (gift, error) { return g, nil })),
	}

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	return n.Run(context.Background())
}

// startNode returns a ready node with the process fund/a.
func startNode(t *testing.T) *fleet.Node {
	t.Helper()

	n := fleettest.New(t).NewNode("node")
	fleettest.Must(t, n.Start(fleettest.Self(nil, "--shards", "1")))
	fleettest.Eventually(t, "the node is ready", func() error { return n.Probe(t.Context(), "/readyz") })

	if status, _, body := fetch(t, http.MethodPost, n.Addrs.Gateway+"/v1/call/fund/a/open", ""); status != http.StatusOK {
		t.Fatalf("open = %d %s", status, body)
	}

	return n
}

func fetch(t *testing.T, method, target, body string) (int, http.Header, []byte) {
	t.Helper()

	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+target, strings.NewReader(body))
	fleettest.Must(t, err)
	req.Header.Set("Content-Type", "application/json")

	resp, err := http.DefaultClient.Do(req)
	fleettest.Must(t, err)

	defer resp.Body.Close()

	reply, err := io.ReadAll(resp.Body)
	fleettest.Must(t, err)

	return resp.StatusCode, resp.Header, reply
}

func TestGatewayMatchesItsDescription(t *testing.T) {
	t.Parallel()

	gateway := startNode(t).Addrs.Gateway
	_, _, description := fetch(t, http.MethodGet, gateway+"/v1/openapi.json", "")
	doc := load(t, description)

	for path, body := range map[string]string{
		"fund/{key}/open": "", "wall/{key}/post": `{"Body":"b","Lang":"de"}`, "{kind}/{key}/{message}": "{}",
		"fund/{key}/echo": `{"cents":1,"Page":"https://example.com","From":"::1","Photo":"AA==","Parts":[{}],"Counts":{"1":2},"Cells":[{"key":{"X":1},"value":1}]}`,
	} {
		op := doc.Paths.Value("/v1/call/" + path).Post

		var message any
		if json.Unmarshal([]byte(body), &message) == nil {
			if err := op.RequestBody.Value.Content["application/json"].Schema.Value.VisitJSON(message); err != nil {
				t.Errorf("%s: %v", path, err)
			}
		}

		target := strings.NewReplacer("{key}", "a", "{kind}", "fund", "{message}", "echo").Replace(path)
		status, header, reply := fetch(t, http.MethodPost, gateway+"/v1/call/"+target, body)
		checkResponse(t, op, status, header, reply)
	}

	item := doc.Paths.Value("/v1/call/wall/{key}/post")
	if version := item.Post.Parameters.GetByInAndName("header", "Segue-Message-Version").Schema.Value.Default; version != 2.0 || item.Get != nil {
		t.Errorf("post has version %v and the watch %v, want 2 and none", version, item.Get)
	}
}

// Unlike those of the example cluster, the lists of a new node are mostly empty.
func TestAdminOfANewNodeMatchesItsDescription(t *testing.T) {
	t.Parallel()

	addr := startNode(t).Addrs.Admin
	_, _, description := fetch(t, http.MethodGet, addr+"/v1/openapi.json", "")

	for path, item := range load(t, description).Paths.Map() {
		if item.Get == nil || item.Get.Responses.Status(http.StatusOK).Value.Content["application/json"] == nil {
			continue
		}

		target := strings.NewReplacer("{kind}", "fund", "{key}", "a", "{revision}", "current").Replace(path)
		status, header, body := fetch(t, http.MethodGet, addr+target, "")
		checkResponse(t, item.Get, status, header, body)
	}
}
