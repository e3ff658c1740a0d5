//go:build scenarios

package service_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

var errUnreachable = fmt.Errorf("%w: connection refused", store.ErrUnavailable)

func cookieFile(t *testing.T) string {
	t.Helper()

	path := filepath.Join(t.TempDir(), "cookie")
	if _, err := identity.WriteCookieFile(path); err != nil {
		t.Fatal(err)
	}

	return path
}

func wantStatus(s *site, text string) {
	s.t.Helper()
	s.Eventually(func() error {
		if status, err := s.Admin().Status(s.t.Context()); !strings.Contains(fmt.Sprint(status), text) {
			return errors.Join(fmt.Errorf("the status lacks %q: %+v", text, status), err)
		}

		return nil
	})
}

func TestFailingStore(t *testing.T) {
	for name, faults := range map[string]memstore.Faults{
		"full":        {Write: store.ErrFull},
		"unreachable": {Write: errUnreachable, Read: errUnreachable},
		"lost ack":    {Ack: errUnreachable},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, name != "full", func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				n := s.start(release("1.0.0"))
				add(t, n, "k", 1)
				add(t, n, "other", 1)
				s.disk(n).Inject(faults)

				for range 2 { // the retry finds the turn in the table
					if got, err := addOnce(t, n, "id", "k"); !errors.Is(err, segue.ErrStorage) {
						t.Fatalf("a write returned %d, %v", got, err)
					}
				}

				wantError(t, n, "k", "get", segue.ErrStorage)
				wantError(t, n, "other", "end", segue.ErrStorage)
				expect(t, n, "other", "get", 1)

				if body := probe(t, n, "/readyz/handoff"); !strings.Contains(body, errors.Join(faults.Write, faults.Ack).Error()) {
					t.Errorf("readiness for handoffs: %q", body)
				}

				if body := probe(t, n, "/readyz"); (body != "") != (name == "full") { // an outage of the database affects all nodes
					t.Errorf("readiness: %q", body)
				}

				for key, err := range n.Keys(t.Context(), "c", "") {
					if err == nil {
						t.Errorf("a listing showed %s while writes were not stored", key)
					}
				}

				wantStatus(s, "storage failing")
				s.disk(n).Inject(memstore.Faults{})
				s.Eventually(func() error {
					if body := probe(t, n, "/readyz/handoff"); body != "" {
						return errors.New(body)
					}

					return nil
				})

				if got, err := addOnce(t, n, "id", "k"); got != 2 || err != nil {
					t.Fatalf("the retry returned %d, %v", got, err)
				}

				n = s.reboot(n)
				add(t, n, "k", 3)
				add(t, n, "other", 2)
			})
		})
	}
}

func TestShardsLeaveAFailingDisk(t *testing.T) {
	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		a, b := s.start(release("1.0.0")), s.start(release("2.0.0"))
		eachKey(func(key string) { add(t, a, key, 1) })

		s.disk(b).Inject(memstore.Faults{Write: store.ErrFull})

		ro, err := s.Admin().StartRollout(t.Context(), admin.StartRequest{To: "2.0.0"})
		if err != nil {
			t.Fatal(err)
		}

		s.Advance(5 * time.Second)
		eachKey(func(key string) { add(t, a, key, 2) })

		s.disk(b).Inject(memstore.Faults{})
		s.disk(a).Inject(memstore.Faults{Write: store.ErrFull})

		ro = s.WaitRollout(ro.Revision)
		if ro.Phase != admin.Completed {
			t.Fatalf("the rollout is %s: %s", ro.Phase, ro.Message)
		}

		eachKey(func(key string) { add(t, b, key, 3) })
		s.disk(a).Inject(memstore.Faults{})
	})
}

func TestDamagedRecord(t *testing.T) {
	onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		n := s.start(release("1.0.0"))
		eachKey(func(key string) { add(t, n, key, 1) })

		addr := segue.Address{Kind: "c", Key: "k0"}
		if !s.disk(n).Damage(segue.ShardOf(addr, 8), []byte("pc/k0\x00")) {
			t.Fatal("the process is not stored under its key")
		}

		n = s.reboot(n)
		wantError(t, n, "k0", "end", segue.ErrProcessLost)
		s.wantLoss("c/k0")

		if body := probe(t, n, "/readyz/handoff"); !strings.Contains(body, "damaged") {
			t.Errorf("readiness for handoffs: %q", body)
		}

		eachKey(func(key string) {
			if key != "k0" {
				add(t, n, key, 2)
			}
		})
	})
}

func TestUnreadableShardStartsNothingEmpty(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		a, b := s.start(release("1.0.0")), s.start(release("2.0.0"))
		s.Rollout("2.0.0")
		add(t, a, "k", 1)

		s.database.Inject(memstore.Faults{Read: store.ErrDamaged})
		s.Kill(b)
		s.Advance(time.Minute)
		wantError(t, a, "k", "end", segue.ErrStorage)

		s.database.Inject(memstore.Faults{})
		s.WaitReady(a)
		s.Advance(2 * time.Second)
		add(t, a, "k", 2)
	})
}

// A seal refuses to be encoded while it is broken.
type seal struct{ broken bool }

func (s *seal) MarshalBinary() ([]byte, error) {
	if s.broken {
		return nil, errors.New("broken seal")
	}

	return []byte{1}, nil
}

func (*seal) UnmarshalBinary([]byte) error { return nil }

func TestUnencodableTurnIsNotAcknowledged(t *testing.T) {
	type (
		sealed struct {
			N    int64
			Seal seal
		}
		set struct{ Broken bool }
	)

	onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		n := s.start(node.Config{Kinds: []node.Kind{node.NewKind(schema.MustDefine[sealed]("c", 1),
			node.On("set", func(_ *node.Turn, s *sealed, m set) (none, error) {
				s.N, s.Seal.broken = s.N+1, m.Broken

				return none{}, nil
			}),
			node.Query("get", func(_ *node.Turn, s *sealed, _ none) (counter, error) { return counter{s.N}, nil }))}})

		for _, broken := range []bool{false, true, false, true} {
			if _, err := node.Call[none](t.Context(), n.Node, "c/k", set{broken}); (err != nil) != broken {
				t.Fatalf("set(%v): %v", broken, err)
			}
		}

		expect(t, n, "k", "get", 2)
		expect(t, s.reboot(n), "k", "get", 2)
	})
}
