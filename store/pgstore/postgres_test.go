//go:build postgres

package pgstore_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/pgtest"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/pgstore"
	"github.com/segue-cluster/segue/store/storetest"
)

var shop = store.Cluster{Name: "shop", ID: [16]byte{2}, Shards: 8}

func check(t *testing.T, err error) {
	t.Helper()

	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, dsn string) *pgstore.Store {
	t.Helper()

	s, err := pgstore.Open(dsn)
	check(t, err)
	t.Cleanup(func() { s.Close() })

	return s
}

func set(ctx context.Context, s store.Store, value string) error {
	return s.Write(ctx, []store.Batch{{Ops: []store.Op{store.Put([]byte("k"), []byte(value))}}})
}

func holds(t *testing.T, s store.Store, shard segue.ShardID, want string) {
	t.Helper()

	if got, err := s.Get(t.Context(), shard, []byte("k")); err != nil || string(got) != want {
		t.Errorf("Get = %q, %v, want %q", got, err, want)
	}
}

func TestConformance(t *testing.T) {
	server := pgtest.Start(t)

	// The store must not depend on these defaults.
	server.Exec(server.DSN, "ALTER ROLE segue SET default_transaction_isolation = 'repeatable read'")

	storetest.Run(t, func(*testing.T) storetest.Backend { return backend(server, server.NewDatabase()) })
}

func backend(server *pgtest.Server, dsn string) storetest.Backend {
	return storetest.Backend{
		Open: func() (store.Store, error) { return pgstore.Open(dsn) },
		Damage: func(shard segue.ShardID, r store.Record) {
			server.Exec(dsn, fmt.Sprintf(`UPDATE segue_records SET value = set_byte(value, 0, 0) WHERE shard = %d AND key = '\x%x'`, shard, r.Key))
		},
	}
}

func TestServer(t *testing.T) {
	server := pgtest.Start(t)

	for name, test := range map[string]func(*testing.T, *pgtest.Server){
		"first use by many nodes": testFirstUse, "crash": testCrash, "formats": testFormats, "errors": testErrors, "late write": testLateWrite,
	} {
		t.Run(name, func(t *testing.T) { test(t, server) })
	}
}

func testFirstUse(t *testing.T, server *pgtest.Server) {
	t.Helper()

	var group sync.WaitGroup

	dsn := server.NewDatabase()

	for range 6 {
		s := open(t, dsn)

		group.Go(func() {
			if err := errors.Join(s.Bind(t.Context(), shop), set(t.Context(), s, "1")); err != nil {
				t.Error(err)
			}
		})
	}

	group.Wait()
}

func testCrash(t *testing.T, server *pgtest.Server) {
	t.Helper()

	// With these settings a commit that is not synchronous stays in the server's memory.
	server.Exec(server.DSN, "ALTER SYSTEM SET wal_writer_delay = '10s'")
	server.Restart()

	s := open(t, server.NewDatabase()+"&synchronous_commit=off")
	check(t, errors.Join(s.Bind(t.Context(), shop), set(t.Context(), s, "1"), set(t.Context(), s, "2")))
	server.Crash()

	if err := set(t.Context(), s, "3"); !errors.Is(err, store.ErrUnavailable) {
		t.Errorf("Write without a server = %v, want %v", err, store.ErrUnavailable)
	}

	server.Restart()
	holds(t, s, 0, "2")
	check(t, set(t.Context(), s, "4"))
}

// The fixture is a dump of format 1, and must never be regenerated.
func testFormats(t *testing.T, server *pgtest.Server) {
	t.Helper()

	dump, err := os.ReadFile("testdata/format1.sql")
	check(t, err)

	dsn := server.NewDatabase()
	server.Exec(dsn, string(dump))

	s := open(t, dsn)
	holds(t, s, 3, "stored")
	check(t, s.Bind(t.Context(), shop))

	want := segue.Token{Generation: 1, Epoch: 2, Session: 3}
	if stale, ok := errors.AsType[*store.StaleError](store.Claim(t.Context(), s, 3, segue.Token{})); !ok || stale.Current[3] != want {
		t.Errorf("Claim = %v, want the stored token %v", stale, want)
	}

	server.Exec(dsn, "UPDATE segue_store SET format = format + 1")

	if err := open(t, dsn).Bind(t.Context(), shop); !errors.Is(err, store.ErrFormat) {
		t.Errorf("Bind to a later format = %v, want %v", err, store.ErrFormat)
	}
}

func testErrors(t *testing.T, server *pgtest.Server) {
	t.Helper()

	dsn := server.NewDatabase()

	err := open(t, strings.Replace(dsn, server.Password, "hunter2", 1)).Bind(t.Context(), shop)
	if !errors.Is(err, store.ErrUnavailable) || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("Bind with a wrong password = %v, want %v without the password", err, store.ErrUnavailable)
	}

	s := open(t, dsn)
	check(t, errors.Join(s.Bind(t.Context(), shop), set(t.Context(), s, "1")))
	server.Exec(dsn, `
		CREATE FUNCTION no_space() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE disk_full; END $$;
		CREATE TRIGGER no_space BEFORE INSERT ON segue_records EXECUTE FUNCTION no_space()`)

	if err := set(t.Context(), s, "2"); !errors.Is(err, store.ErrFull) {
		t.Errorf("Write that meets disk_full = %v, want %v", err, store.ErrFull)
	}

	holds(t, s, 0, "1")
}

// The network delivers a write after its client has given up and written a newer value.
func testLateWrite(t *testing.T, server *pgtest.Server) {
	t.Helper()

	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	check(t, err)

	defer l.Close()

	var (
		delay             atomic.Bool
		deliver, answered = make(chan struct{}), make(chan struct{})
		impatient, giveUp = context.WithCancel(t.Context())
	)
	defer giveUp()

	relay := func(client net.Conn) {
		defer client.Close()

		upstream, err := new(net.Dialer).DialContext(t.Context(), "tcp", server.Addr)
		if err != nil {
			return
		}
		defer upstream.Close()

		closed := make(chan struct{})

		go func() {
			defer close(closed)

			io.Copy(client, upstream)
			io.Copy(io.Discard, upstream)
		}()

		for buf := make([]byte, 1<<16); ; {
			n, err := client.Read(buf)
			if err != nil {
				return
			}

			if strings.Contains(string(buf[:n]), "outdated") && delay.CompareAndSwap(true, false) {
				giveUp()
				<-deliver
				upstream.Write(buf[:n])
				upstream.(*net.TCPConn).CloseWrite()
				<-closed
				close(answered)

				return
			}

			upstream.Write(buf[:n])
		}
	}

	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go relay(client)
		}
	}()

	s := open(t, strings.Replace(server.NewDatabase(), server.Addr, l.Addr().String(), 1))
	check(t, s.Bind(t.Context(), shop))
	delay.Store(true)

	if err := set(impatient, s, "outdated"); !errors.Is(err, store.ErrUnavailable) {
		t.Fatalf("delayed Write = %v, want %v", err, store.ErrUnavailable)
	}

	check(t, set(t.Context(), s, "newer"))
	close(deliver)
	<-answered
	holds(t, s, 0, "newer")
}
