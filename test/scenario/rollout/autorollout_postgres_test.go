//go:build postgres

package rollout_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/testkit/pgtest"
	"github.com/segue-cluster/segue/node"
)

// The migration renames the column total to amount. A trigger keeps both equal in between.
const (
	expand = `
		ALTER TABLE writes ADD COLUMN amount bigint;
		CREATE FUNCTION sync() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			NEW.amount := coalesce(NEW.amount, NEW.total); NEW.total := NEW.amount; RETURN NEW;
		END $$;
		CREATE TRIGGER sync BEFORE INSERT ON writes FOR EACH ROW EXECUTE FUNCTION sync();
		UPDATE writes SET amount = total`
	contract = `DROP FUNCTION sync CASCADE; ALTER TABLE writes DROP COLUMN total`
	revert   = `DROP FUNCTION sync CASCADE; ALTER TABLE writes DROP COLUMN amount`

	hookToken = "token-5ecret"
	hookPath  = "/path-5ecret"
)

// migrate returns a hook that runs SQL once for each idempotency key.
func migrate(db *pgxpool.Pool, sql string) func(context.Context, admin.HookCall) error {
	return func(ctx context.Context, call admin.HookCall) error {
		return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
			tag, err := tx.Exec(ctx, "INSERT INTO migrations VALUES ($1) ON CONFLICT DO NOTHING", call.Key)
			if err == nil && tag.RowsAffected() > 0 {
				_, err = tx.Exec(ctx, sql)
			}

			return err
		})
	}
}

// migrationService serves a hook over HTTP. It reports a failure after its first success, as if
// the response had been lost.
func migrationService(t *testing.T, hook func(context.Context, admin.HookCall) error) string {
	t.Helper()

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call admin.HookCall

		switch err := json.NewDecoder(r.Body).Decode(&call); {
		case err != nil || r.URL.Path != hookPath || r.Header.Get("Authorization") != "Bearer "+hookToken:
			w.WriteHeader(http.StatusForbidden)
		case hook(r.Context(), call) != nil || r.Header.Get(admin.HookAttemptHeader) == "1":
			w.WriteHeader(http.StatusBadGateway)
		}
	}))
	t.Cleanup(server.Close)

	return server.URL + hookPath
}

// A process is a node on real sockets.
type process struct {
	*node.Node

	operator *admin.Client
	stop     func() error
}

func startProcess(t *testing.T, cfg node.Config) *process {
	t.Helper()

	cfg.App = "shop"
	cfg.Name = "host"
	cfg.Bind = "127.0.0.1:0"
	cfg.Admin = "127.0.0.1:0"
	cfg.Ops = "127.0.0.1:0"
	cfg.Rollout = node.RolloutPolicy{Stages: []int{50, 100}, StageTime: 3 * time.Second, Bake: time.Second, Gates: []string{"errors"}}
	cfg.Logger = slog.New(slog.NewTextHandler(t.Output(), nil)).With("release", cfg.Release)

	n, err := node.New(cfg)
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan error, 1)

	go func() { done <- n.Run(ctx) }()

	p := &process{Node: n, stop: sync.OnceValue(func() error { cancel(); return <-done })}
	t.Cleanup(func() { p.stop() })

	p.operator, err = admin.NewClient(admin.ClientConfig{Addr: n.Addrs().Admin})
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(p.operator.Close)

	return p
}

func (p *process) ready(t *testing.T) bool {
	t.Helper()

	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+p.Addrs().Ops+"/readyz", nil)

	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()

	return resp.StatusCode == http.StatusOK
}

// A counterShop writes to its counters, whose handlers insert a row for each write.
type counterShop struct {
	t        *testing.T
	db       *pgxpool.Pool
	cookie   string
	front    *process
	attempts int
	rows     int64
}

func (s *counterShop) release(name, column string, broken bool) node.Config {
	cfg := releaseOf(name, schema.MustDefine[meter]("counter", 1), func(turn *node.Turn, c *meter, m none) (meter, error) {
		if broken {
			return *c, errBug
		}

		if _, err := s.db.Exec(s.t.Context(), "INSERT INTO writes ("+column+") VALUES (1)"); err != nil {
			return *c, err
		}

		return add(turn, c, m)
	})

	cfg.CookieFile, cfg.DataDir = s.cookie, s.t.TempDir()
	if s.front != nil {
		cfg.Join = []string{s.front.Addr()}
	}

	return cfg
}

// writeUntil writes until done. Only a broken release may fail a write; an SQL error may not.
func (s *counterShop) writeUntil(what string, done func() bool) {
	s.t.Helper()

	for deadline := time.Now().Add(patience); !done(); {
		if time.Now().After(deadline) {
			list, _ := s.front.operator.Rollouts(s.t.Context())
			s.t.Fatalf("timed out waiting until %s: %+v", what, list)
		}

		for range counterCount {
			s.attempts++

			if _, err := node.Ask[meter](s.t.Context(), s.front.Node, address(s.attempts), "add", none{}); err == nil {
				s.rows++
			} else if !strings.Contains(err.Error(), errBug.Error()) {
				s.t.Fatalf("write while waiting until %s: %v", what, err)
			}
		}

		time.Sleep(20 * time.Millisecond)
	}
}

func (s *counterShop) awaitRollout(to string, phase admin.Phase, hooks string) (ro admin.Rollout) {
	s.t.Helper()

	s.writeUntil(fmt.Sprint(to, " is ", phase, " with ", hooks), func() bool {
		ro, _ = s.front.operator.Rollout(s.t.Context(), 0)

		return ro.To == to && ro.Phase == phase && hookStates(ro) == hooks
	})

	if strings.Contains(fmt.Sprint(ro), "5ecret") {
		s.t.Errorf("the ledger contains a secret: %+v", ro)
	}

	return ro
}

func (s *counterShop) checkColumns(want ...string) {
	s.t.Helper()

	var got string

	err := s.db.QueryRow(s.t.Context(),
		"SELECT string_agg(column_name, ' ' ORDER BY column_name) FROM information_schema.columns WHERE table_name = 'writes'").Scan(&got)
	if err != nil || got != strings.Join(want, " ") {
		s.t.Fatalf("columns = %q, %v; want %q", got, err, want)
	}

	for _, column := range want {
		var sum int64
		if err := s.db.QueryRow(s.t.Context(), "SELECT sum("+column+") FROM writes").Scan(&sum); err != nil || sum != s.rows {
			s.t.Errorf("sum of %s = %d, %v; want %d", column, sum, err, s.rows)
		}
	}
}

func TestPostgresExpandAndContract(t *testing.T) {
	db, err := pgxpool.New(t.Context(), pgtest.Start(t).DSN)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(db.Close)

	s := &counterShop{t: t, db: db, cookie: filepath.Join(t.TempDir(), "cookie")}
	hooks := node.RolloutHooks{
		BeforeMove: node.RolloutHook{Func: migrate(db, expand)}, AfterRollback: node.RolloutHook{Func: migrate(db, revert)},
		AfterFinalize: node.RolloutHook{URL: migrationService(t, migrate(db, contract))}, TokenFile: filepath.Join(t.TempDir(), "token"),
	}

	_, cookieErr := identity.WriteCookieFile(s.cookie)
	_, err = db.Exec(t.Context(), "CREATE TABLE writes (total bigint); CREATE TABLE migrations (key text PRIMARY KEY)")

	err = errors.Join(err, cookieErr, os.WriteFile(hooks.TokenFile, []byte(hookToken+"\n"), 0o600))
	if err != nil {
		t.Fatal(err)
	}

	old := startProcess(t, s.release("1.0.0", "total", false))
	s.front = old
	s.writeUntil("the first release has written", func() bool { return s.rows > 0 })

	deploy := func(release string, broken bool, hooks node.RolloutHooks) *process {
		cfg := s.release(release, "amount", broken)
		cfg.RolloutHooks = hooks

		return startProcess(t, cfg)
	}
	withdraw := func(p *process) {
		if ready, err := p.ready(t), p.stop(); ready || err != nil {
			t.Fatalf("%s was ready: %v; exit: %v", p.Name(), ready, err)
		}
	}

	// A migration that fails moves nothing.
	typo := hooks
	typo.BeforeMove.Func = migrate(db, expand+" WHERE missing")
	p := deploy("1.1.0", false, typo)

	if ro := s.awaitRollout("1.1.0", admin.RolledBack, "before_move failed 5"); ro.Ledger.Shards > 0 || !strings.Contains(ro.Message, "42703") {
		t.Errorf("rollout = %+v, want no move and the SQL error", ro)
	}

	withdraw(p)
	s.checkColumns("total")

	// A release that fails its gate takes its column with it.
	p = deploy("1.1.1", true, hooks)
	s.awaitRollout("1.1.1", admin.RolledBack, "before_move succeeded 1, after_rollback succeeded 1")
	withdraw(p)
	s.checkColumns("total")

	// The old column stays for as long as a node of the old release runs.
	p = deploy("1.1.2", false, hooks)
	s.awaitRollout("1.1.2", admin.Completed, "before_move succeeded 1, after_finalize pending 0")
	s.writeUntil("the new node is ready", func() bool { return p.ready(t) })
	s.checkColumns("amount", "total")

	s.front = p

	if err := old.stop(); err != nil {
		t.Fatal(err)
	}

	s.awaitRollout("1.1.2", admin.Completed, "before_move succeeded 1, after_finalize succeeded 2")
	s.checkColumns("amount")
}
