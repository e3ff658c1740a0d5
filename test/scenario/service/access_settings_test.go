//go:build scenarios

package service_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/node"
)

func file(t *testing.T, text string) string {
	t.Helper()

	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	return name
}

// load returns the configuration of an environment, and its errors and warnings.
func load(environ ...string) (cfg node.Config, messages string) {
	var output bytes.Buffer

	cfg, err := node.LoadConfig([]string{"--cookie-file", "/cookie", "--log-format", "text"}, environ, &output)
	if err != nil {
		fmt.Fprintln(&output, err)
	}

	return cfg, output.String()
}

func TestLimitedTokensAreLoaded(t *testing.T) {
	t.Parallel()

	cfg, messages := load("SEGUE_ADMIN_TOKEN=a", "SEGUE_ADMIN_READ_TOKEN_FILE="+file(t, "r\n"), "SEGUE_GATEWAY_TOKEN=g",
		"SEGUE_GATEWAY_KIND_TOKENS_FILE="+file(t, "\ufeff# shop\r\n\r\n  t#1\tcart, order # web\r\nt2== cart\nt2== vault"))

	want := map[string][]string{"t#1": {"cart", "order"}, "t2==": {"cart", "vault"}}
	if diff := cmp.Diff(want, cfg.GatewayKindTokens); diff != "" || messages != "" || cfg.AdminReadToken != "r" {
		t.Errorf("read token %q, messages %q, kind tokens (-want +got):\n%s", cfg.AdminReadToken, messages, diff)
	}
}

func TestSettingsThatWouldNotWorkAreNamed(t *testing.T) {
	t.Parallel()

	const kinds, gateway = "SEGUE_GATEWAY_KIND_TOKENS_FILE=", "SEGUE_GATEWAY_TOKEN=s3cret"

	for _, tt := range []struct {
		want    string
		environ []string
	}{
		{"requires admin-token-file", []string{"SEGUE_ADMIN_READ_TOKEN=s3cret"}},
		{"equals the admin token", []string{"SEGUE_ADMIN_READ_TOKEN=s3cret", "SEGUE_ADMIN_TOKEN=s3cret"}},
		{"requires gateway-token-file", []string{kinds + file(t, "# none yet")}},
		{"equals the gateway token", []string{gateway, kinds + file(t, "s3cret cart")}},
		{"line 2: want a token", []string{gateway, kinds + file(t, "\ns3cret2")}},
		{"line 1: want a token", []string{gateway, kinds + file(t, "cart,order s3cret2")}},
		{"line 1: want a token", []string{gateway, kinds + file(t, "s3cret2 *")}},
		{"path of a readable file", []string{gateway, kinds + "s3cret2"}},
		{"webhook: want a URL", []string{"SEGUE_WEBHOOK=example.com/s3cret"}},
		{"put them in the file of webhook-token-file", []string{"SEGUE_WEBHOOK=https://u:s3cret@example.com"}},
		{"webhook-token-file: no such file", []string{"SEGUE_WEBHOOK=https://example.com", "SEGUE_WEBHOOK_TOKEN_FILE=s3cret"}},
		{"webhook-token-file requires webhook", []string{"SEGUE_WEBHOOK_TOKEN_FILE=" + file(t, "s3cret")}},
		{"variable=SEGUE_DURABLE similar=SEGUE_DURABILITY", []string{"SEGUE_DURABLE=true"}},
		{"variable=SEGUE_TLS_CERT similar=SEGUE_TLS_CERT_FILE", []string{"SEGUE_TLS_CERT=s3cret"}},
		{"variable=SEGUE_HOOK_TOKEN similar=SEGUE_HOOK_TOKEN_FILE", []string{"SEGUE_HOOK_TOKEN=s3cret"}},
		{"variable=SEGUE_SEEDS\n", []string{"SEGUE_SEEDS=a"}},
		{"variable=SEGUE_PORT\n", []string{"SEGUE_PORT=8080"}},
		{"setting=data-dir", []string{"SEGUE_CONFIG=" + file(t, "data-dir: $HOME/s3cret")}},
		{"setting=name", []string{"SEGUE_NAME=${HOSTNAME}"}},
	} {
		if _, messages := load(tt.environ...); !strings.Contains(messages, tt.want) || strings.Contains(messages, "s3cret") {
			t.Errorf("%q: got %q, want %q and no secret", tt.environ, messages, tt.want)
		}
	}
}

func TestVariablesOfKubernetesAndTheCLIAreAccepted(t *testing.T) {
	t.Parallel()

	_, messages := load("SEGUE_PORT=tcp://10.0.0.1:80", "SEGUE_SERVICE_HOST=10.0.0.1", "SEGUE_SERVICE_PORT_HTTP=80", "SEGUE_PORT_7946_UDP_ADDR=10.0.0.1",
		"SEGUE_SHOP_SERVICE_PORT=80", "SEGUE_SHOP_PORT_80_TCP=tcp://10.0.0.1:80", "SEGUE_ADDR=127.0.0.1:7950", "SEGUE_TOKEN_FILE=/token", "SEGUE_EMPTY=")
	if messages != "" {
		t.Errorf("got %q, want no message", messages)
	}
}
