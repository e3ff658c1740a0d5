package node_test

import (
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A gift has a field of each form that JSON input or its description treats specially.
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

func TestGatewayInput(t *testing.T) {
	t.Parallel()

	cfg, err := node.LoadConfig([]string{
		"--cookie-file", testcluster.NewCookieFile(t), "--bind", "127.0.0.1:0", "--shards", "1", "--gateway-max-body", "2 MiB", "--gateway-origins", "http://localhost:3000/",
	}, nil, io.Discard)
	if err != nil {
		t.Fatal(err)
	}

	cfg.Kinds = []node.Kind{newWallKind(), node.NewKind(schema.MustDefine[wall]("fund", 1),
		node.On("open", func(*node.Turn, *wall, struct{}) (struct{}, error) { return struct{}{}, nil }),
		node.Query("echo", func(_ *node.Turn, _ *wall, g gift) (gift, error) { return g, nil }))}
	n := newLoopbackNodes(t, cfg).Node(0)
	send(t.Context(), t, n, "fund/a/open", "open", "")

	for _, tt := range []struct {
		body   string
		status int
		want   string
	}{
		{`{"cents":5.0}`, 200, `"cents":5,`},
		{"\ufeff" + `{"CENTS":9007199254740993.0,"Rate":2.50}`, 200, `"cents":9007199254740993,"Rate":2.5,`},
		{`{"Parts":[{"cents":-1.5e3}],"Counts":{"1":2E0}}`, 200, `"cents":-1500,`},
		{`{"Cells":[{"key":{"X":1.0},"value":20e-1}]}`, 200, `{"key":{"X":1,"Y":0},"value":2}`},
		{`{"Parts":[{},{"cents":5.5}]}`, 400, "Parts[1].cents: decode: expected a whole number"},
		{`{"cents":1e30}`, 400, "cents"},
		{`{"cents":1e999999999}`, 400, "cents: decode: the number is out of range"},
		{`{"cents":5,"cents":500}`, 400, `\"cents\" appears twice`},
		{`{"cents":5,"\u0043ents":500}`, 400, `\"cents\" appears twice`},
		{`{"Counts":{"1":1,"01":2}}`, 400, "Counts: decode: the name"},
		{"{\"Donor\":\"J\xfcrgen\"}", 400, "Donor: decode: the string at byte 9 is not valid UTF-8"},
		{`{"Donor":"\ud83d"}`, 400, "Donor: decode: unpaired"},
		{`{"Donor":"\ud83d\ude00 \\ud83d \""}`, 200, `"Donor":"😀 \\ud83d \""`},
		{`{"At":"2026-03-04 10:00:00Z"}`, 200, `"At":"2026-03-04T10:00:00Z"`},
		{`{"At":"2026-03-04 10:00:00.5+00"}`, 200, `"At":"2026-03-04T10:00:00.5Z"`},
		{`{"At":"2026-03-04t10:00 UTC"}`, 200, `"At":"2026-03-04T10:00:00Z"`},
		{`{"At":"2026-03-04 10:00:00"}`, 400, "At: decode: expected an RFC 3339 time with a zone"},
		{`{"At":1772618400}`, 400, "At: decode: expected an RFC 3339 time"},
		{`{"Parts":[{"From":"nowhere"}]}`, 400, "Parts[0].From"},
		{`{"Photo":"?"}`, 400, "Photo: decode: expected a base64 string"},
		{`{"cents":7}` + strings.Repeat(" ", 1<<20), 200, `"cents":7,`},
		{`{"cents":7}` + strings.Repeat(" ", 2<<20), 413, "gateway-max-body"},
	} {
		if status, got := send(t.Context(), t, n, "fund/a/echo", "", tt.body); status != tt.status || !strings.Contains(got, tt.want) {
			t.Errorf("%.60s = %d %s, want %d with %s", tt.body, status, got, tt.status, tt.want)
		}
	}

	resp, err := n.Request(t.Context(), http.MethodGet, n.Addrs().Gateway+"/v1/openapi.json", "", "Origin", "http://localhost:3000")
	if err != nil {
		t.Fatal(err)
	}

	if resp.Header.Get("Access-Control-Allow-Origin") != "http://localhost:3000" {
		t.Errorf("gateway-origins has no effect: %v", resp.Header)
	}
}

func TestGatewaySettingsAreChecked(t *testing.T) {
	t.Parallel()

	_, _, err := typed(t, "gateway-max-body: 1G\ngateway-origins: [app.example.com]", nil)
	says(t, err, "must be at most 8388608 bytes", `"app.example.com" is not an origin`)
}
