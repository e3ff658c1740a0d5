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
