//go:build scenarios

package archive_test

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

type (
	accountV1 struct {
		Cents, Limit int64
		PIN          string `segue:"mask"`
	}
	account struct {
		Balance, Limit int64
		PIN            string `segue:"mask"`
	}
	// A change leaves the fields alone whose values are zero.
	change struct {
		Deposit, Limit int64
		PIN            string
		End            bool
		Pay            []string // these accounts get a deposit of 1
	}
	hang struct{}
	get  struct{}
	view struct {
		Balance, Limit int64
		PIN            string
	}
)

// A site is a cluster whose nodes each have their own data directory.
type site struct {
	*seguetest.Cluster

	t       *testing.T
	policy  node.BackupPolicy
	nodes   []*seguetest.Node // of the latest release
	dirs    map[*seguetest.Node]string
	configs map[*seguetest.Node]node.Config
	started int
	hung    chan struct{} // closed at the end
}

func simulate(t *testing.T, policy node.BackupPolicy, test func(*site)) {
	t.Helper()
	t.Parallel()

	synctest.Test(t, func(t *testing.T) { test(open(t, policy)) })
}

func open(t *testing.T, policy node.BackupPolicy) *site {
	t.Helper()

	s := &site{Cluster: testcluster.Volatile(seguetest.New(t)), t: t, policy: policy, dirs: map[*seguetest.Node]string{}, hung: make(chan struct{})}
	s.configs = map[*seguetest.Node]node.Config{}

	t.Cleanup(func() { close(s.hung) })

	s.nodes = s.launch("1.0.0", 3)

	return s
}

// accounts returns the kind. The function of gives its handlers access to the fields of either version.
func accounts[S any](s *site, state *schema.Kind[S], of func(*S) (balance, limit *int64, pin *string)) node.Kind {
	return node.NewKind(state, node.Mirrors(1),
		node.On("change", func(t *node.Turn, held *S, m change) (struct{}, error) {
			balance, limit, pin := of(held)
			*balance += m.Deposit
			*limit, *pin = cmp.Or(m.Limit, *limit), cmp.Or(m.PIN, *pin)

			for _, to := range m.Pay {
				if err := t.Send(to, change{Deposit: 1}); err != nil {
					return struct{}{}, err
				}
			}

			if m.End {
				t.End()
			}

			return struct{}{}, nil
		}),
		node.On("hang", func(*node.Turn, *S, hang) (struct{}, error) { <-s.hung; return struct{}{}, nil }),
		node.Query("get", func(_ *node.Turn, held *S, _ get) (view, error) {
			balance, limit, pin := of(held)

			return view{*balance, *limit, *pin}, nil
		}))
}

// launch starts three nodes with empty data directories. All releases after 1.0.0 have renamed a field.
func (s *site) launch(release string, expect int) (nodes []*seguetest.Node) {
	kind := accounts(s, schema.MustDefine[account]("account", 2, schema.Lens(1, "Rename Cents.", schema.Rename("Cents", "Balance"))),
		func(a *account) (*int64, *int64, *string) { return &a.Balance, &a.Limit, &a.PIN })

	if release == "1.0.0" {
		kind = accounts(s, schema.MustDefine[accountV1]("account", 1),
			func(a *accountV1) (*int64, *int64, *string) { return &a.Cents, &a.Limit, &a.PIN })
	}

	for range 3 {
		s.started++

		cfg := node.Config{
			Name: fmt.Sprint("node", s.started), Release: release, Kinds: []node.Kind{kind}, Expect: expect, Backups: s.policy,
			DataDir: s.t.TempDir(), Logger: slog.New(slog.DiscardHandler),
		}
		if expect > 0 {
			cfg.Join = []string{s.Addr("node1")}
		}

		n := s.Launch(cfg)
		nodes, s.dirs[n] = append(nodes, n), cfg.DataDir
		s.configs[n] = cfg
	}

	s.WaitReady(nodes...)

	return nodes
}

// deploy replaces all nodes by a rollout.
func (s *site) deploy(release string) {
	old := s.nodes
	s.nodes = s.launch(release, 0)
	s.Rollout(release)
	must(s.t, s.Stop(old...))
}

func must(t *testing.T, err error) {
	t.Helper()

	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err, condition error, text string) {
	t.Helper()

	if !errors.Is(err, condition) || !strings.Contains(err.Error(), text) {
		t.Fatalf("got error %v, want %q with %q", err, condition, text)
	}
}

func address(key int) string { return fmt.Sprint("account/", key) }

func (s *site) admin() *admin.Client { return s.nodes[0].Admin() }

// change changes the accounts from first to before end.
func (s *site) change(first, end int, m change) {
	s.t.Helper()

	for key := first; key < end; key++ {
		_, err := node.Call[struct{}](s.t.Context(), s.nodes[0].Node, address(key), m)
		must(s.t, err)
	}
}

// want checks the accounts from first to before end. The zero value stands for none.
func (s *site) want(first, end int, want view) {
	s.t.Helper()

	for key := first; key < end; key++ {
		got, err := node.Call[view](s.t.Context(), s.nodes[0].Node, address(key), get{})
		if got != want || (err == nil) == (want == view{}) {
			s.t.Fatalf("%s = %+v, %v; want %+v", address(key), got, err, want)
		}
	}
}

// list returns the backups once their copies have settled.
func (s *site) list() []admin.KeptBackup {
	s.t.Helper()
	s.Advance(5 * time.Second)

	all, err := s.admin().Backups(s.t.Context())
	must(s.t, err)

	return all.Backups
}

func (s *site) status() *admin.BackupStatus {
	s.t.Helper()

	status, err := s.admin().Status(s.t.Context())
	must(s.t, err)

	return status.Backups
}

// files returns the files of backups in the data directories of some nodes.
func (s *site) files(nodes ...*seguetest.Node) (paths []string) {
	for _, n := range nodes {
		found, _ := filepath.Glob(filepath.Join(s.Dir(s.dirs[n]), "backups", "*", "*"))
		paths = append(paths, found...)
	}

	return paths
}

func (s *site) restore(r admin.KeptRestoreRequest) *admin.PartialRestore {
	s.t.Helper()

	result, err := s.admin().RestoreKept(s.t.Context(), r, nil)
	must(s.t, err)

	return result.Partial
}

func wantText(t *testing.T, got string, parts ...string) {
	t.Helper()

	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("got %q, want it to contain %q", got, part)
		}
	}
}
