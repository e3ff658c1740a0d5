//go:build scenarios

package service_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

const (
	adminToken   = "s3cret-admin"
	readToken    = "s3cret-read"
	gatewayToken = "s3cret-gateway"
	cartToken    = "s3cret-cart"

	private = "private-state" // the content of every process
)

type (
	memo struct {
		Text string `json:"text" msgpack:"t"`
	}
)

func config(release string) node.Config {
	cfg := node.Config{
		Release: release, AdminToken: adminToken, AdminReadToken: readToken,
		GatewayToken: gatewayToken, GatewayKindTokens: map[string][]string{cartToken: {"cart"}},
	}

	for _, kind := range []string{"cart", "vault"} {
		cfg.Kinds = append(cfg.Kinds, node.NewKind(schema.MustDefine[memo](kind, 1),
			node.On("set", func(_ *node.Turn, m *memo, next memo) (none, error) {
				*m = next

				return none{}, nil
			}),
			node.Query("get", func(_ *node.Turn, m *memo, _ none) (memo, error) { return *m, nil })))
	}

	return cfg
}

// fillMemos creates the processes KIND/0 to KIND/count-1.
func fillMemos(t *testing.T, n *seguetest.Node, kind string, count int) {
	t.Helper()

	for i := range count {
		if _, err := node.Ask[none](t.Context(), n.Node, fmt.Sprint(kind, "/", i), "set", memo{private}); err != nil {
			t.Fatal(err)
		}
	}
}

// request returns the status of a response and what arrives of its body within 30 seconds.
func request(t *testing.T, n *seguetest.Node, token, method, target, body string) (status int, text string) {
	t.Helper()

	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+target, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}

	req.Header.Set("Authorization", "Bearer "+token)

	if method == http.MethodGet && strings.Contains(target, "/v1/call/") {
		req.Header.Set("Accept", "text/event-stream")
	}

	resp, err := n.HTTPClient().Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	defer time.AfterFunc(30*time.Second, func() { resp.Body.Close() }).Stop()

	content, _ := io.ReadAll(resp.Body) // a watch has no end

	return resp.StatusCode, string(content)
}

func events(t *testing.T, n *seguetest.Node, types ...string) (list []admin.Event) {
	t.Helper()

	err := n.Admin().Events(t.Context(), admin.EventFilter{Types: types}, func(e admin.Event) error {
		list = append(list, e)

		return nil
	})
	if err != nil {
		t.Fatal(err)
	}

	return list
}
