//go:build scenarios

package service_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

type (
	counter struct {
		N int64 `msgpack:"n"`
	}
	none struct{}
	tick struct{}
)

// action is a handler that replies with the state.
func action(name string, f func(*node.Turn, *counter) error, options ...node.MessageOption) node.KindOption {
	return node.On(name, func(t *node.Turn, s *counter, _ none) (counter, error) {
		err := f(t, s)

		return *s, err
	}, options...)
}

func release(name string, options ...node.KindOption) node.Config {
	options = append(options,
		node.On("add", func(_ *node.Turn, s *counter, _ tick) (counter, error) { s.N++; return *s, nil }),
		node.Query("get", func(_ *node.Turn, s *counter, _ none) (counter, error) { return *s, nil }),
		action("end", func(t *node.Turn, _ *counter) error { t.End(); return nil }),
		action("panic", func(*node.Turn, *counter) error { panic("write") }))

	return node.Config{Release: name, Kinds: []node.Kind{node.NewKind(schema.MustDefine[counter]("c", 1), options...)}}
}

func ask(t *testing.T, n *seguetest.Node, key, message string) error {
	t.Helper()

	_, err := node.Ask[counter](t.Context(), n.Node, "c/"+key, message, none{})

	return err
}

func expect(t *testing.T, n *seguetest.Node, key, message string, want int64) {
	t.Helper()

	if got, err := node.Ask[counter](t.Context(), n.Node, "c/"+key, message, none{}); err != nil || got.N != want {
		t.Fatalf("%s of %s = %d, %v; want %d", message, key, got.N, err, want)
	}
}

// problem sends a gateway request that must fail.
func problem(t *testing.T, n *seguetest.Node, method, path string) (p admin.Problem) {
	t.Helper()

	req, _ := http.NewRequestWithContext(t.Context(), method, "http://"+n.Addrs().Gateway+"/v1/call/c/"+path, strings.NewReader(""))
	req.Header.Set("Accept", "text/event-stream, */*")

	resp, err := n.HTTPClient().Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	if err := json.NewDecoder(resp.Body).Decode(&p); err != nil || p.Status != resp.StatusCode {
		t.Fatalf("%s: status %d, problem %+v, %v", path, resp.StatusCode, p, err)
	}

	return p
}
