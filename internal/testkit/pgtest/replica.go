//go:build unix

package pgtest

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/testkit/ports"
)

// Standby starts a streaming replica of the server.
func (s *Server) Standby() *Server {
	s.tb.Helper()

	standby := newServer(s.tb, s.Password)
	standby.run("pg_basebackup", "--pgdata=data", "--dbname="+s.DSN, "--write-recovery-conf", "--checkpoint=fast", "--no-sync")
	standby.Restart()

	return standby
}

// Promote makes a standby a primary once it has replayed all that the server wrote.
func (s *Server) Promote(standby *Server) {
	s.tb.Helper()

	end := strings.TrimSpace(s.Exec(s.DSN, "SELECT pg_current_wal_flush_lsn()"))
	standby.Await("SELECT pg_last_wal_replay_lsn() >= '"+end+"'", "t")
	standby.Exec(standby.DSN, "SELECT pg_promote()")
}

// SwitchOver promotes a standby and restarts the server as a read-only one.
func (s *Server) SwitchOver(standby *Server) {
	s.tb.Helper()

	s.Promote(standby)
	//nolint:gosec // an empty file; the server may run as another user
	s.check(os.WriteFile(filepath.Join(s.dir, "data", "standby.signal"), nil, 0o666))
	s.Restart()
}

// Await repeats a query until it returns want.
func (s *Server) Await(sql, want string) {
	s.tb.Helper()
	s.await(sql+" to return "+want, func() bool { return strings.TrimSpace(s.Exec(s.DSN, sql)) == want })
}

func (s *Server) await(what string, done func() bool) {
	s.tb.Helper()

	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.tb.Context()), startTimeout)
	defer cancel()

	for !done() {
		if !clock.Pause(ctx, 50*time.Millisecond) {
			text, _ := os.ReadFile(filepath.Join(s.dir, "log"))
			s.tb.Fatalf("timed out waiting for %s:\n%s", what, text)
		}
	}
}

// PgBouncer starts a pooler in transaction mode for all databases of the server, and returns its address.
// Its clients take turns on two sessions per database.
func (s *Server) PgBouncer() string {
	s.tb.Helper()

	addrs, err := ports.Free(1)
	s.check(err)

	host, port, _ := net.SplitHostPort(addrs[0])
	_, serverPort, _ := net.SplitHostPort(s.Addr)

	s.write("users", fmt.Sprintf("%q %q\n", "segue", s.Password))
	s.write("pgbouncer.ini", fmt.Sprintf(`[databases]
* = host=%[1]s port=%[2]s
[pgbouncer]
listen_addr = %[1]s
listen_port = %[3]s
unix_socket_dir =
auth_type = scram-sha-256
auth_file = users
pool_mode = transaction
default_pool_size = 2
server_round_robin = 1
server_idle_timeout = 1
`, host, serverPort, port))

	const program = "/usr/sbin/pgbouncer"
	if _, err := os.Stat(program); err != nil {
		s.tb.Fatalf("PgBouncer is not installed (on Debian: apt-get install pgbouncer): %v", err)
	}

	cmd := s.command("/bin/sh", "-c", supervise, "TERM", program, "pgbouncer.ini")

	stdin, err := cmd.StdinPipe()
	s.check(err)
	s.check(cmd.Start())

	s.tb.Cleanup(func() {
		_ = stdin.Close()
		_ = cmd.Wait() // it exits on a signal
	})

	s.await("PgBouncer", func() bool { return s.accepts(host, port) })

	return addrs[0]
}
