package node

import (
	"errors"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

func TestMainServesAdminOnlyAtTheDefaultBind(t *testing.T) {
	t.Parallel()

	for flags, want := range map[string]string{
		"--log-level=info":       "127.0.0.1:7950",
		"--admin=127.0.0.1:9000": "127.0.0.1:9000",
		"--bind=127.0.0.1:7956":  "",
		"--bind=0.0.0.0:7946":    "",
	} {
		s := Service{App: "pages"}

		cfg, err := s.config([]string{flags, "--cookie-file=cookie"}, nil)
		if err != nil || cfg.Admin != want || cfg.Release != BuildRelease() {
			t.Errorf("%s: admin %q, release %q, error %v; want admin %q and the build's release", flags, cfg.Admin, cfg.Release, err, want)
		}
	}
}

func TestRoutesMoveOnlyIfTheGatewayHasTheirAddress(t *testing.T) {
	t.Parallel()

	for gateway, want := range map[string]string{
		"":               "127.0.0.1:8080",
		"0.0.0.0:8081":   "127.0.0.1:8080",
		"10.0.0.1:8080":  "127.0.0.1:8080",
		"[::1]:8080":     "127.0.0.1:8080",
		"0.0.0.0:8080":   "0.0.0.0:7952",
		":8080":          ":7952",
		"[::]:8080":      "[::]:7952",
		"127.0.0.1:8080": "127.0.0.1:7952",
		"localhost:8080": "localhost:7952",
	} {
		if got := defaultRoutesAddr(gateway); got != want {
			t.Errorf("beside the gateway %q, the routes are at %s, want %s", gateway, got, want)
		}
	}
}

func TestConfigureHasTheLastWord(t *testing.T) {
	t.Parallel()

	db := memstore.New(memstore.Config{}).Open()
	s := Service{App: "pages", Configure: func(c *Config) error {
		if c.App != "pages" || c.Mirrors != 1 {
			t.Errorf("Configure got the app %q and %d mirrors, want pages and 1", c.App, c.Mirrors)
		}

		c.Store, c.Mirrors = db, 2

		return nil
	}}

	if err := s.run([]string{"--cookie-file=cookie", "--mirrors=1"}); err == nil || !strings.Contains(err.Error(), "mirrors 2") {
		t.Errorf("got %v, want a refusal of the changed setting", err)
	}

	if _, err := db.Cluster(t.Context()); !errors.Is(err, store.ErrUnavailable) {
		t.Errorf("the store answers with %v, want it closed", err)
	}
}

func TestConfigureFails(t *testing.T) {
	t.Parallel()

	failure := errors.New("no database")
	s := Service{App: "pages", Configure: func(*Config) error { return failure }}

	for flag, called := range map[string]bool{"--mirrors=1": true, "--mirrors=many": false} {
		if err := s.run([]string{"--cookie-file=cookie", flag}); err == nil || errors.Is(err, failure) != called {
			t.Errorf("%s: got %v; want the error of Configure: %t", flag, err, called)
		}
	}
}
