package node

import "testing"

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
