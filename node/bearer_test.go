package node_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

func TestTokenSources(t *testing.T) {
	t.Parallel()

	path := file(t, "filed\n")

	for _, tt := range []struct {
		args, env     []string
		want, message string
	}{
		{env: []string{"SEGUE_GATEWAY_TOKEN=s3cret\n"}, want: "s3cret"},
		{args: []string{"--config", file(t, "gateway-token-file: "+path)}, env: []string{"SEGUE_GATEWAY_TOKEN=s3cret"}, want: "s3cret"},
		{args: []string{"--gateway-token-file", path}, env: []string{"SEGUE_GATEWAY_TOKEN=s3cret"}, want: "filed", message: "overridden"},
		{env: []string{"SEGUE_GATEWAY_TOKEN=s3cret", "SEGUE_GATEWAY_TOKEN_FILE=" + path}, want: "filed", message: "overridden"},
		{env: []string{"SEGUE_GATEWAY_TOKEN="}, message: "has no token"},
		{env: []string{"SEGUE_GATEWAY_TOKEN= "}, message: "only white space"},
		{env: []string{"SEGUE_GATWAY_TOKEN=s3cret"}, message: "did you mean SEGUE_GATEWAY_TOKEN?"},
		{env: []string{"SEGUE_GATEWAY_TOKEN_FILE=s3cret"}, message: "gateway-token-file: no such file"},
		{args: []string{"--gateway-token", "s3cret"}, message: "use --gateway-token-file or the variable SEGUE_GATEWAY_TOKEN"},
		{args: []string{"-h"}, env: []string{"SEGUE_GATEWAY_TOKEN=s3cret"}, message: "SEGUE_GATEWAY_TOKEN"},
	} {
		var output bytes.Buffer

		cfg, err := node.LoadConfig(tt.args, append(tt.env, "SEGUE_COOKIE_FILE=cookie"), &output)

		text := fmt.Sprint(&output, err)
		if cfg.GatewayToken != tt.want || (tt.want != "" && err != nil) || !strings.Contains(text, tt.message) || strings.Contains(text, "s3cret") {
			t.Errorf("LoadConfig(%q, %q) = token %q, %s; want %q, %q and no secret", tt.args, tt.env, cfg.GatewayToken, text, tt.want, tt.message)
		}
	}
}

func TestTokenVariablesAreEnforced(t *testing.T) {
	t.Parallel()

	cfg, err := node.LoadConfig([]string{"--cookie-file", testcluster.NewCookieFile(t), "--bind", "127.0.0.1:0", "--shards", "1"},
		[]string{"SEGUE_ADMIN_TOKEN=s3cret-a", "SEGUE_GATEWAY_TOKEN=s3cret-g"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}

	cfg.Kinds, cfg.Logger = []node.Kind{counterKind()}, nil
	n := newLoopbackNodes(t, cfg).Node(0)

	for addr, right := range map[string]string{n.Addrs().Admin: "s3cret-a", n.Addrs().Gateway: "s3cret-g"} {
		for _, token := range []string{"", "s3cret-a", "s3cret-g"} {
			resp, err := n.Request(t.Context(), http.MethodGet, addr+"/v1/status", "", "Authorization", "Bearer "+token)
			if err != nil {
				t.Fatal(err)
			}

			if (resp.Status == http.StatusUnauthorized) == (token == right) {
				t.Errorf("listener with token %q answers %q with %d", right, token, resp.Status)
			}
		}
	}

	if n.Log.Has("s3cret") {
		t.Error("a token was logged")
	}
}
