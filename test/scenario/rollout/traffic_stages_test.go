//go:build scenarios

package rollout_test

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// expect checks that all nodes give the same clients to the new release, and returns them.
func (s *site) expect(when string, least, most int) []int {
	s.t.Helper()

	onNew := s.served(s.old[0])
	if len(onNew) < least || len(onNew) > most {
		s.t.Errorf("%s, the new release serves %d of %d clients, want %d to %d", when, len(onNew), clients, least, most)
	}

	for _, n := range s.Nodes()[1:] {
		if got := s.served(n); !slices.Equal(got, onNew) {
			s.t.Errorf("%s, %s gives the clients %v to the new release, want %v", when, n.Name(), got, onNew)
		}
	}

	return onNew
}

func TestClientsFollowTheStagesThroughEveryNode(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		s.start(newRelease)
		s.start(newRelease)
		s.rollOut(10, 50, 100)
		first := s.expect("at 10%", 4, 16)

		s.resume()
		second := s.expect("at 50%", 38, 62)

		if slices.ContainsFunc(first, func(client int) bool { return !slices.Contains(second, client) }) {
			s.t.Errorf("the second stage has the clients %v, which lack some of %v", second, first)
		}

		s.resume()
		s.expect("in the bake", clients, clients)

		for path, want := range map[string]string{"/healthz": oldRelease, "/health/ready": oldRelease, "/debug/vars": oldRelease, "/healthy-food": newRelease} {
			if got := s.get(s.old[0], path, 0); got != want {
				s.t.Errorf("%s is served by %s, want %s", path, got, want)
			}
		}

		s.settle(s.old[0].Admin().FinalizeRollout(s.t.Context(), 1))
		s.expect("after the rollout", clients, clients)

		if got := s.served(s.start(oldRelease)); len(got) > 0 {
			s.t.Errorf("a new deployment of the old release passes the clients %v", got)
		}

		s.settle(s.old[0].Admin().UndoRollout(s.t.Context(), admin.UndoRequest{}))
		s.expect("after an undo", 0, 0)
	})
}

func TestOnlyClientsThatChangeTheirReleaseReconnect(t *testing.T) {
	t.Parallel()

	for _, path := range []string{"/socket/attentive", "/socket/oblivious", "/events"} {
		simulate(t, func(s *site) {
			next := s.start(newRelease)
			onOld := s.connect(s.old[1], path)

			s.rollOut(10, 50, 100)
			first := s.served(next)
			onNext := s.connect(next, path)

			s.resume()
			second := s.served(next)

			s.abort()
			s.expect("after a rollback", 0, 0)

			for _, a := range []*audience{onOld, onNext} {
				a.locked(func() {
					for client, got := range a.history {
						want := []string{oldRelease, newRelease, oldRelease}
						if !slices.Contains(second, client) {
							want = want[:1]
						} else if a == onNext && slices.Contains(first, client) {
							want = want[1:]
						}

						if !slices.Equal(got, want) {
							s.t.Fatalf("%s: client %d was connected to %v, want %v", path, client, got, want)
						}
					}

					if path == "/socket/attentive" && a.unclean > 0 {
						s.t.Errorf("%d sockets were cut, want their handlers to close them", a.unclean)
					}
				})
			}
		})
	}
}

func TestStopsAndRollbackFailNoRequest(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		leaving := s.start(newRelease)
		s.start(newRelease)
		s.rollOut(100)

		sockets := s.connect(s.old[2], "/socket/attentive")

		for _, event := range []func(){func() { s.MustStop(leaving) }, func() { s.MustStop(s.old[2]) }, s.abort} {
			var requests sync.WaitGroup

			for client := range clients {
				requests.Go(func() {
					time.Sleep(time.Duration(client) * time.Millisecond / 2)
					s.get(s.old[1], "/slow", client)
				})
			}

			s.Advance(20 * time.Millisecond)
			event()
			requests.Wait()
		}

		sockets.locked(func() {
			if sockets.unclean > 0 {
				s.t.Errorf("%d sockets were cut, want their handlers to close them", sockets.unclean)
			}
		})
	})
}

func TestOldReleaseServesWhenTheNewOneIsGone(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		next := s.start(newRelease)
		s.rollOut(50, 100)
		s.expect("at 50%", 38, 62)
		s.Kill(next)
		s.Advance(10 * time.Millisecond)
		s.expect("after a crash", 0, 0)
	})
}

func TestReleaseThatTakesNoClients(t *testing.T) {
	t.Parallel()

	for reason, change := range map[string]func(*node.Config, *http.Server){
		"without --rollout-traffic": func(cfg *node.Config, _ *http.Server) { cfg.Rollout.Traffic = false },
		"has a ConnContext": func(_ *node.Config, server *http.Server) {
			server.ConnContext = func(ctx context.Context, _ net.Conn) context.Context { return ctx }
		},
	} {
		simulate(t, func(s *site) {
			s.start(newRelease, change)
			s.rollOut(100)

			if got := s.served(s.old[0]); len(got) > 0 || !s.old[0].Log.Has(reason) {
				s.t.Errorf("the clients %v were passed, want none and the reason %q in the log", got, reason)
			}
		})
	}
}

func TestCanaryStageTakesNoClients(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		s.start(newRelease)
		s.settle(s.old[0].Admin().StartRollout(s.t.Context(), admin.StartRequest{To: newRelease, Canary: []string{"counter/staff"}}))
		s.expect("in the canary's stage", 0, 0)
	})
}
