//go:build scenarios

package rollout_test

import (
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

func declares(route, why string) change {
	return func(cfg *node.Config, _ *http.Server) { cfg.ChangedRoutes = map[string]string{route: why} }
}

func TestADeclaredChangePasses(t *testing.T) {
	t.Parallel()

	earlier := declares("POST /login", "Passwords need eight letters.")
	present := declares("POST /login", "Logins have moved to another service.")

	for name, tt := range map[string]struct {
		declaration change
		status      int
		why         string
	}{
		"a new declaration":    {present, http.StatusGone, ""},
		"an old declaration":   {earlier, http.StatusGone, "/login rejected"},
		"another route's":      {declares("POST /logout", "Removed."), http.StatusGone, "/login rejected"},
		"it covers no failure": {present, http.StatusInternalServerError, "/login failed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			simulate(t, func(s *site) {
				v := s.logins(200 * time.Millisecond)
				s.deploy(v, login(tt.status), tt.declaration)
				s.expectVerdict(s.visitUntil(v, ended), tt.why)
			}, login(http.StatusOK), earlier)
		})
	}
}

func TestAnAcceptedChangePasses(t *testing.T) {
	t.Parallel()

	for _, status := range []int{http.StatusGone, http.StatusNotImplemented} {
		simulate(t, func(s *site) {
			v := s.logins(200 * time.Millisecond)
			s.deploy(v, login(status))
			s.expectVerdict(s.visitUntil(v, ended), "if that is intended: segue rollout accept 1")

			accept := func(name string) (admin.Rollout, error) {
				return s.old[1].Admin().AcceptAnswers(s.t.Context(), 0, admin.AcceptAnswersRequest{Only: []string{name}})
			}

			if _, err := accept("POST /logout"); !errors.Is(err, segue.ErrBadRequest) {
				s.t.Errorf("accepting another route: %v", err)
			}

			s.settle(accept("POST /login"))

			ro := s.visitUntil(v, ended)
			s.expectVerdict(ro, "")

			if first := ro.Measurements.EntryPoints[0]; first.Name != "route POST /login" || first.Status != admin.EntryIntended {
				s.t.Errorf("the first entry point is %+v", first)
			}
		}, login(http.StatusOK))
	}
}

func TestAPanicCannotBeAccepted(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		v := &visitor{pause: 200 * time.Millisecond, visit: func(client int) {
			s.old[0].Request(s.t.Context(), http.MethodPost, target(s.old[0], "/login"), "", "X-Forwarded-For", addressOf(client))
		}}
		s.deploy(v, only(handlers{"POST /login": func(http.ResponseWriter, *http.Request) { panic("a bug") }}), declares("POST /login", "Changed."),
			func(_ *node.Config, server *http.Server) {
				server.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
			})

		ro := s.visitUntil(v, ended)
		s.expectVerdict(ro, "panic")

		_, err := s.old[0].Admin().AcceptAnswers(s.t.Context(), 0, admin.AcceptAnswersRequest{})
		if !errors.Is(err, segue.ErrRefused) || strings.Contains(ro.Message, "accept") {
			s.t.Errorf("the message is %q, and accepting gives %v", ro.Message, err)
		}
	}, login(http.StatusOK))
}
