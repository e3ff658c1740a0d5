//go:build postgres

package pgstore_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/pgtest"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/pgstore"
	"github.com/segue-cluster/segue/store/storetest"
)

// A relay forwards connections to a server that can change, as a DNS name or a proxy does.
type relay struct {
	addr   string
	target atomic.Pointer[string]
	epoch  atomic.Int64 // connections of an earlier one stay open and carry nothing
	hangs  atomic.Bool  // so do all connections, as with a stopped server whose kernel accepts them
	delay  atomic.Int64 // before a new connection carries anything, in nanoseconds
}

func newRelay(t *testing.T, target string) *relay {
	t.Helper()

	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	check(t, err)
	t.Cleanup(func() { l.Close() })

	r := &relay{addr: l.Addr().String()}
	r.target.Store(&target)

	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go r.carry(t.Context(), client)
		}
	}()

	return r
}

func (r *relay) carry(ctx context.Context, client net.Conn) {
	defer client.Close()

	epoch := r.epoch.Load()

	if !clock.Pause(ctx, time.Duration(r.delay.Load())) {
		return
	}

	upstream, err := new(net.Dialer).DialContext(ctx, "tcp", *r.target.Load())
	if err != nil {
		return
	}
	defer upstream.Close()

	go func() {
		io.Copy(client, upstream)
		client.Close()
	}()

	for buf := make([]byte, 1<<16); ; {
		n, err := client.Read(buf)
		if err != nil {
			return
		}

		if r.epoch.Load() == epoch && !r.hangs.Load() {
			upstream.Write(buf[:n])
		}
	}
}

// writeMany writes to several shards at once, which fills the pool.
func writeMany(t *testing.T, s store.Store, value string) {
	t.Helper()

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	var group sync.WaitGroup

	for shard := range segue.ShardID(8) {
		group.Go(func() {
			if err := s.Write(ctx, []store.Batch{{Shard: shard, Ops: []store.Op{store.Put([]byte("k"), []byte(value))}}}); err != nil {
				t.Errorf("Write of %q = %v", value, err)
			}
		})
	}

	group.Wait()
}

// No write fails once a primary is reachable again.
func TestSwitchover(t *testing.T) {
	primary := pgtest.Start(t)
	standby := primary.Standby()
	name := newRelay(t, primary.Addr)

	stores := map[string]*pgstore.Store{
		"one name":  open(t, strings.Replace(primary.DSN, primary.Addr, name.addr, 1)),
		"two hosts": open(t, strings.Replace(primary.DSN, primary.Addr, primary.Addr+","+standby.Addr, 1)),
	}

	for _, s := range stores {
		check(t, s.Bind(t.Context(), shop))
		writeMany(t, s, "before")
	}

	primary.SwitchOver(standby)

	if err := set(t.Context(), stores["one name"], "refused"); !errors.Is(err, store.ErrUnavailable) {
		t.Errorf("Write to a standby = %v, want %v", err, store.ErrUnavailable)
	}

	name.target.Store(&standby.Addr)
	holds(t, stores["one name"], 7, "before")

	for value, s := range stores {
		writeMany(t, s, value)
		holds(t, s, 7, value)
	}
}

func TestConnectionsThatTurnReadOnly(t *testing.T) {
	first := pgtest.Start(t)
	second := first.Standby()
	name := newRelay(t, first.Addr)

	s := open(t, strings.Replace(first.DSN, first.Addr, name.addr, 1))
	check(t, s.Bind(t.Context(), shop))
	writeMany(t, s, "before")

	first.Promote(second)
	first.Exec(first.DSN, "ALTER SYSTEM SET default_transaction_read_only = on")
	first.Exec(first.DSN, "SELECT pg_reload_conf()")
	first.Await("SHOW default_transaction_read_only", "on")
	name.target.Store(&second.Addr)

	writeMany(t, s, "after")
	holds(t, open(t, second.DSN), 7, "after")
}

func TestSilentConnections(t *testing.T) {
	server := pgtest.Start(t)
	name := newRelay(t, server.Addr)

	s := open(t, strings.Replace(server.DSN, server.Addr, name.addr, 1))
	check(t, s.Bind(t.Context(), shop))
	writeMany(t, s, "before")

	name.epoch.Add(1)
	writeMany(t, s, "after")

	name.epoch.Add(1)
	holds(t, s, 7, "after")
}

// Callers with short deadlines keep asking, so some are always waiting for a connection.
func TestPrimaryThatHangs(t *testing.T) {
	primary := pgtest.Start(t)
	standby := primary.Standby()
	front := newRelay(t, primary.Addr)

	s := open(t, strings.Replace(primary.DSN, primary.Addr, front.addr+","+standby.Addr, 1))
	check(t, s.Bind(t.Context(), shop))
	writeMany(t, s, "before")

	front.hangs.Store(true)
	primary.Promote(standby)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	var group sync.WaitGroup

	for i := range 8 {
		group.Go(func() {
			for ctx.Err() == nil {
				call, stop := context.WithTimeout(ctx, 3*time.Second+time.Duration(i)*300*time.Millisecond)
				err := set(call, s, "after")

				stop()

				if err == nil {
					return
				}
			}

			t.Errorf("writer %d never reached the promoted standby", i)
		})
	}

	group.Wait()
	holds(t, open(t, standby.DSN), 0, "after")
}

// The first host is not skipped for good if it is the only writable one.
func TestPrimaryThatIsSlowToConnect(t *testing.T) {
	primary := pgtest.Start(t)
	standby := primary.Standby()
	front := newRelay(t, primary.Addr)
	front.delay.Store(int64(2 * time.Second))

	s := open(t, strings.Replace(primary.DSN, primary.Addr, front.addr+","+standby.Addr, 1))
	check(t, s.Bind(t.Context(), shop))
	check(t, set(t.Context(), s, "slow"))
	holds(t, s, 0, "slow")
}

// A write that takes longer than the first limit for a stall still succeeds.
func TestSlowServer(t *testing.T) {
	server := pgtest.Start(t)

	s := open(t, server.DSN)
	check(t, s.Bind(t.Context(), shop))
	server.Exec(server.DSN, `
		CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(2.2); RETURN NULL; END $$;
		CREATE TRIGGER slow BEFORE INSERT ON segue_records EXECUTE FUNCTION slow()`)

	check(t, set(t.Context(), s, "slow"))
	holds(t, s, 0, "slow")
}

func TestPasswordRotationAndConnectionLimit(t *testing.T) {
	server := pgtest.Start(t)
	server.Exec(server.DSN, "CREATE ROLE app LOGIN PASSWORD 'first' CONNECTION LIMIT 3; GRANT ALL ON SCHEMA public TO app")

	var password atomic.Pointer[string]

	file := filepath.Join(t.TempDir(), "pgpass")
	dsn := fmt.Sprintf("postgres://app@%s/postgres?sslmode=disable", server.Addr)

	fromFunc, err := pgstore.OpenWithPassword(dsn, func(context.Context) (string, error) { return *password.Load(), nil })
	check(t, err)

	defer fromFunc.Close()

	for _, s := range []*pgstore.Store{open(t, dsn+"&passfile="+file), fromFunc} {
		for _, next := range []string{"second", "third"} {
			password.Store(&next)
			check(t, os.WriteFile(file, []byte("*:*:*:app:"+next+"\n"), 0o600))
			server.Exec(server.DSN, "ALTER ROLE app PASSWORD '"+next+"'")
			server.Exec(server.DSN, "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'app'")

			check(t, s.Bind(t.Context(), shop))
			writeMany(t, s, next)
			holds(t, s, 7, next)
		}
	}
}

func TestPgBouncerInTransactionMode(t *testing.T) {
	server := pgtest.Start(t)
	server.Exec(server.DSN, "ALTER ROLE segue SET default_transaction_isolation = 'repeatable read'")

	pooler := server.PgBouncer()

	storetest.Run(t, func(*testing.T) storetest.Backend {
		return backend(server, strings.Replace(server.NewDatabase(), server.Addr, pooler, 1))
	})
}
